/** The flags that describe a device. */
import { type DeviceInput, type DeviceSettings, deviceInputSchema, type Peer } from "@arctic/client";
import { readDomain } from "@arctic/core/access";
import * as Flags from "@oclif/core/flags";
import { descriptionFlag, futureTime, networkFieldsFrom } from "../access/flags.ts";
import { usageFailure } from "../host/failure.ts";
import { pickGateways } from "./failover.ts";

/** Flags for the settings in a WireGuard file. They apply to the cluster's defaults and to single devices. */
export const settingsFlags = {
  routes: Flags.string({
    helpValue: "CIDRS",
    summary:
      "Destinations to route into the tunnel, separated by commas. 0.0.0.0/0 is everything, and auto follows networks and rules.",
  }),
  dns: Flags.string({
    helpValue: "ADDRESSES",
    summary: "Resolvers separated by commas, or none. Search domains may follow.",
  }),
  "search-domains": Flags.string({
    helpValue: "DOMAINS",
    summary: "DNS search domains separated by commas, or none.",
  }),
  endpoint: Flags.string({
    helpValue: "HOST:PORT",
    summary: "Where a device reaches the gateway. Default: the gateway's announced name or address.",
  }),
  mtu: Flags.string({ helpValue: "BYTES", summary: "MTU of the tunnel, from 576 to 1420. Default: 1280." }),
};

/** Flags for a device. `--peer` overrides the global flag. */
export const deviceFlags = (required: boolean) => ({
  peer: Flags.string({
    required,
    helpValue: "PEER",
    summary:
      "Name or id of the gateway that it connects to. Several, such as hq,spare, share a key as in arctic devices failover.",
  }),
  group: Flags.string({
    multiple: true,
    multipleNonGreedy: true,
    helpValue: "GROUPS",
    summary: "Its groups, separated by commas. Rules can refer to a group.",
  }),
  network: Flags.string({
    helpValue: "CIDR",
    summary: "The IPv4 LAN behind it, if it is a router. Separate several by commas.",
  }),
  expires: Flags.string({
    helpValue: "TIME",
    summary:
      "When it is locked out: after a duration such as 30d, after a day such as 2027-03-31, at a local time, or never.",
  }),
  "public-key": Flags.string({ helpValue: "KEY", summary: "The public key of a device that has made its own key." }),
  reinstate: Flags.boolean({
    summary: "Admit a revoked key again, or take over the rules that name a deleted device with this name.",
  }),
  description: descriptionFlag,
  ...settingsFlags,
  address: Flags.string({
    helpValue: "ADDRESS",
    summary: "Its IPv4 address. Default: a free address in the device range.",
  }),
  out: Flags.string({
    helpValue: "FILE",
    summary: "Write its WireGuard file to this path. Default: stdout, with a QR code.",
  }),
});

type SettingsFlags = Partial<Record<keyof typeof settingsFlags, string | undefined>>;
type TextFlag = keyof SettingsFlags | "peer" | "network" | "expires" | "public-key" | "address" | "description";
export type DeviceFlags = Partial<Record<TextFlag, string | undefined>> & { readonly group?: string[] | undefined };

/** Returns the device fields that the flags set. An empty string or `never` sets a field to `undefined`. */
export function deviceFieldsFrom(flags: DeviceFlags, peers: readonly Peer[]): Partial<DeviceInput> {
  return {
    ...networkFieldsFrom({ group: flags.group, description: flags.description }, []),
    ...fieldFrom(flags, "peer_id", "peer", (text) => pickGateways(peers, text)[0]),
    ...fieldFrom(flags, "network", "network", (text) => text.split(",")[0]),
    ...fieldFrom(flags, "more_networks", "network", (text) =>
      text.includes(",") ? text.split(",").slice(1) : undefined,
    ),
    ...fieldFrom(flags, "expires_at", "expires", (text) =>
      futureTime(text, "lock the device out with arctic devices delete"),
    ),
    ...fieldFrom(flags, "public_key", "public-key"),
    ...fieldFrom(flags, "address", "address"),
    ...settingsFrom(flags),
  };
}

/**
 * Returns the file settings that the flags set. Like WireGuard's `DNS` line, `--dns` may mix search domains with
 * addresses.
 */
export function settingsFrom(flags: SettingsFlags): DeviceSettings {
  const items = itemsOf(flags.dns ?? "");
  const resolvers = items.filter((item) => !readDomain(item).ok);
  // If there is no address, a name was probably meant as a resolver. Treat it as one, so that the schema rejects it.
  const domains = resolvers.length === 0 ? [] : items.filter((item) => readDomain(item).ok);
  const both = [...domains, ...itemsOf(flags["search-domains"] ?? "")];
  const split = domains.length === 0 ? flags : { dns: resolvers.join(), "search-domains": both.join() };
  return {
    ...fieldFrom(flags, "routes", "routes", listUnless("auto")),
    ...fieldFrom(split, "dns", "dns", listUnless("none")),
    ...fieldFrom(split, "search_domains", "search-domains", listUnless("none")),
    ...fieldFrom(flags, "endpoint", "endpoint"),
    ...fieldFrom(flags, "mtu", "mtu"),
  };
}

function fieldFrom(
  flags: DeviceFlags,
  field: keyof DeviceInput,
  flag: TextFlag,
  read: (text: string) => unknown = String,
): object {
  const text = flags[flag]?.trim();
  if (text === undefined) return {};
  const parsed = deviceInputSchema.shape[field].safeParse(
    text === "" || text.toLowerCase() === "never" ? undefined : read(text),
  );
  if (parsed.success) return { [field]: parsed.data };
  // The message omits the value, because it may be a private key.
  throw usageFailure(`--${flag} ${parsed.error.issues[0]?.message}.`);
}

function itemsOf(text: string): string[] {
  return text.split(/[,\s]+/).filter((item) => item !== "");
}

/** Returns a parser for a list, where `word` stands for the empty list. */
function listUnless(word: string): (text: string) => string[] {
  return (text) => (text.toLowerCase() === word ? [] : itemsOf(text));
}
