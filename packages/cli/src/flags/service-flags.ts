import { type CreateService, createServiceSchema } from "@arctic/client";
import { interfaceAddressReader, readRate } from "@arctic/core/readers";
import * as Flags from "@oclif/core/flags";
import type { InferredFlags } from "@oclif/core/interfaces";
import { usageFailure } from "../host/failure.ts";
import { flagReadBy } from "../oclif/read-flags.ts";
import { say } from "../view/output.ts";
import { KCP_NOTICE } from "../view/services.ts";

/** Flags of `services create` and `services update`. */
export const serviceFlags = {
  name: Flags.string({ helpValue: "NAME", summary: "Name of the service." }),
  transport: Flags.string({
    options: ["tcp", "kcp"],
    summary: "Transport for TCP between the peers. kcp is the same as tcp.",
  }),
  "requires-interface": Flags.boolean({
    allowNo: true,
    summary: "Give the service its own address in the source peer's LAN.",
  }),
  "desired-ipv4": flagReadBy(interfaceAddressReader(4))({
    helpValue: "CIDR",
    summary: "IPv4 address of that interface, such as 10.0.0.9/24. Default: from DHCP.",
  }),
  "desired-ipv6": flagReadBy(interfaceAddressReader(6))({
    helpValue: "CIDR",
    summary: "IPv6 address of that interface, such as fd00::9/64.",
  }),
  "interface-parent": Flags.string({
    helpValue: "INTERFACE",
    summary:
      "The parent interface on the source host. If omitted or empty: the interface in the address's network, or for DHCP the host's LAN interface, never a gateway's uplink.",
  }),
  "fully-transparent": Flags.boolean({
    allowNo: true,
    summary: "Keep the client's source address. Needs --requires-interface.",
  }),
  "follow-rules": Flags.boolean({
    allowNo: true,
    summary:
      "Between named networks, carry only what the rules allow. This is the default. --no-follow-rules opens all ports of the routes.",
  }),
  "bandwidth-limit": flagReadBy(readRate)({
    helpValue: "MBIT/S",
    summary: "Bandwidth limit for each direction, such as 100 or 2.5G. 0 means no limit.",
  }),
};

/** The API fields for the given flags. Throws a usage failure for a value that the API would refuse. */
export function serviceFieldsFrom(
  flags: Partial<InferredFlags<typeof serviceFlags>>,
): Omit<CreateService, "target_peer_id" | "source_peer_id" | "routes"> {
  if (flags.transport === "kcp") say(`Note: ${KCP_NOTICE}.`);
  const given = {
    name: flags.name,
    transport_type: flags.transport,
    requires_interface: flags["requires-interface"],
    desired_ipv4_cidr: flags["desired-ipv4"],
    desired_ipv6_cidr: flags["desired-ipv6"],
    interface_parent: flags["interface-parent"] || undefined,
    fully_transparent: flags["fully-transparent"],
    follows_rules: flags["follow-rules"],
    bandwidth_limit_mbps: flags["bandwidth-limit"],
  };
  const present = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined));
  const parsed = createServiceSchema
    .omit({ target_peer_id: true, source_peer_id: true, routes: true })
    .safeParse(present);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw usageFailure(`--${String(issue?.path[0]).replaceAll("_", "-")} is not valid: ${issue?.message}.`);
}
