import { overlaps } from "@arctic/core/match";
import { type Cidr, formatCidr, outermost, parseCidr } from "../../addresses/cidr.ts";
import type { Site } from "../../contract/gateway-report.ts";
import { realRules } from "../../contract/mapped-addresses.ts";
import type { ExitPolicy } from "../../contract/plan.ts";
import type { RouteTable } from "../../contract/route-table.ts";
import { AddressSets, AS_ANSWERED, AS_BEGUN, TO_CLIENT, TO_SERVER } from "../../nftables/access-chains.ts";
import { allowedHostMatches } from "../../nftables/exit-chains.ts";
import type { TableParts } from "../../nftables/nft.ts";
import { addressIn, IS_FIRST, intervalSet } from "../../nftables/nft-objects.ts";
import { HOST_MARK, HOST_MARK_MASK, LABEL, markText } from "../../planning/mark.ts";
import { DEVICE_NAME, keepSource, linkSet, setMark, VETH_NAME } from "./expressions.ts";
import { step } from "./stages.ts";

/**
 * Traffic between a device and its own site never takes the veth, so these chains apply the rules to it. Only a packet that this
 * table has marked finds a route to a device, or passes the interface's reverse path filter. So that traffic stops while another
 * program has flushed the table.
 */

const cidrsOf = (texts: readonly string[] = []): Cidr[] => texts.flatMap((text) => parseCidr(text) ?? []);

/** The kernel's counterpart of `decide` for traffic between a device and its own site. */
export function deviceParts(
  table: RouteTable,
  site: Pick<Site, "links" | "lans" | "port_forwards">,
  exitPolicy: ExitPolicy,
): TableParts {
  const { has_internet = false, masqueraded = [] } = table.access?.devices ?? {};
  const own = outermost(table.networks.map(({ real }) => real));
  const isHere = (side: readonly Cidr[]) => side.some((one) => own.some((network) => overlaps(network, one)));
  const rules = realRules(table).filter(
    ({ sources, destinations }) => isHere(sources) && (has_internet || isHere(destinations)),
  );
  const sets = new AddressSets();
  const ipv4 = (side: "saddr" | "daddr", texts: readonly string[]) =>
    addressIn(
      side,
      cidrsOf(texts).filter(({ family }) => family === 4),
    );
  const onlyIn = (side: "saddr" | "daddr", texts: readonly string[]): string[] => {
    if (texts.length === 0) return [];
    const allowed = outermost(cidrsOf(texts).filter(({ family }) => family === 4)).map(formatCidr);
    return [allowed.length === 0 ? "return" : `ip ${side} != { ${allowed.join(", ")} } return`];
  };
  const uplinks = site.links.filter(({ is_uplink }) => is_uplink).map(({ name }) => name);
  const masquerade = `ct label set ${LABEL.masqueraded}`;
  const refuse = ["meta l4proto tcp reject with tcp reset", "reject with icmpx type admin-prohibited"];
  const ownAddresses = site.port_forwards.map((address) => `${address}/32`);
  const forwarded = ipv4("daddr", ownAddresses).map(
    (match) => `ct status dnat ct original ip saddr @devices4 ct original ${match}`,
  );
  const chains = [
    step("device_marks", [
      `iifname ${VETH_NAME} return`,
      `meta mark & ${markText(HOST_MARK_MASK)} == ${markText(HOST_MARK.veth)} return`,
      `iifname ${DEVICE_NAME} ${setMark(HOST_MARK.device)}`,
      `ip daddr @devices4 ${setMark(HOST_MARK.device)}`,
    ]),
    {
      name: "device_request",
      rules: [
        "ip saddr != @own4 return",
        ...(uplinks.length === 0 ? [] : [`iifname ${linkSet(uplinks)} return`]),
        ...onlyIn("saddr", exitPolicy.sources),
        ...onlyIn("daddr", exitPolicy.allow),
        "fib daddr type local accept",
        ...ipv4("daddr", masqueraded).map((match) => `${IS_FIRST} iifname ${DEVICE_NAME} ${match} ${masquerade}`),
        "ip daddr @own4 accept",
        ...forwarded.map((match) => `${match} accept`),
        ...ipv4("daddr", site.lans).map((match) => `${match} return`),
        // NAT skips a packet without a conntrack entry, so it would leave with the device's private address.
        ...(has_internet ? ["ct state invalid,untracked return", `${IS_FIRST} ${masquerade}`, "accept"] : []),
      ],
    },
    {
      // This chain sees every packet, so deleting a rule ends its open flows. The chain returns if no rule allows the packet.
      name: "device_rules",
      rules: [
        "ct state related accept",
        ...forwarded.map((match) => `${match} goto device_port_forward`),
        ...sets.conditionsOf(rules, TO_CLIENT).map((condition) => `ct direction reply ${condition} accept`),
        ...sets.conditionsOf(rules, TO_SERVER).map((condition) => `${condition} goto device_request`),
      ],
    },
    {
      // The internet contains the uplink's port forwards, so the rules apply to the address that the device has dialled.
      name: "device_port_forward",
      rules: sets
        .conditionsOf(has_internet && forwarded.length > 0 ? rules : [], AS_BEGUN)
        .flatMap((condition) => [`ct direction reply ${condition} accept`, `${condition} goto device_request`]),
    },
    step("device_forward", [
      `iifname != ${DEVICE_NAME} oifname != ${DEVICE_NAME} return`,
      `iifname ${VETH_NAME} return`,
      `oifname ${VETH_NAME} return`,
      "jump device_rules",
      ...refuse,
    ]),
    step("device_input", [
      `iifname != ${DEVICE_NAME} return`,
      "ct direction reply ct state related accept",
      // The gateway's own programs get their address from `own_source`.
      ...sets.conditionsOf(rules, AS_ANSWERED).map((condition) => `ct direction reply ${condition} accept`),
      ...allowedHostMatches(exitPolicy).map((match) => `${match} jump device_rules`),
      ...refuse,
    ]),
    step("device_own_source", [
      `oifname != ${DEVICE_NAME} return`,
      "fib saddr type local jump own_source",
      // A device answers by its gateway in any case, and has no route to the address that a masquerade would choose.
      `iifname ${VETH_NAME} ${keepSource(4)}`,
      `ip saddr @own4 ${keepSource(4)}`,
    ]),
    // The second safeguard beside the routes to devices. The label lets `outdated_flows` stop a flow once its device is deleted.
    step("device_routed", [
      `iifname ${DEVICE_NAME} ${IS_FIRST} ct label set ${LABEL.device}`,
      `oifname ${DEVICE_NAME} ${IS_FIRST} ct label set ${LABEL.device}`,
      `oifname != { ${DEVICE_NAME}, ${VETH_NAME}, "lo" } ip daddr @devices4 drop`,
    ]),
    step("device_own", [
      `oifname != ${DEVICE_NAME} return`,
      "iif != 0 return",
      "fib saddr type != local return",
      "jump device_rules",
      "drop",
    ]),
  ];
  return { sets: [intervalSet("devices", 4, table.devices), ...sets.all], chains };
}
