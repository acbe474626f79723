/** The flags that describe a device. */
import { type DeviceInput, deviceInputSchema, type Peer } from "@arctic/agent/client";
import { readTime } from "@arctic/core/readers";
import * as Flags from "@oclif/core/flags";
import { networkFieldsFrom } from "../access/flags.ts";
import { usageFailure, valueFrom } from "../host/failure.ts";
import { pickGateways } from "./failover.ts";

/** `--peer` replaces the global flag. */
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
    summary: "Its groups, with commas between them. Rules can name a group.",
  }),
  network: Flags.string({ helpValue: "CIDR", summary: "The IPv4 LAN behind it, if it is a router." }),
  dns: Flags.string({ helpValue: "ADDRESSES", summary: "Its resolvers, with commas between them." }),
  expires: Flags.string({ helpValue: "TIME", summary: "When it is locked out: a time, or a span such as 12h or 30d." }),
  "public-key": Flags.string({ helpValue: "KEY", summary: "The public key of a device that has made its own key." }),
  endpoint: Flags.string({
    helpValue: "HOST:PORT",
    summary: "Where it reaches the gateway. Default: the gateway's announced name or address.",
  }),
  address: Flags.string({ helpValue: "ADDRESS", summary: "Its IPv4 address. Default: a free one of the range." }),
  out: Flags.string({ helpValue: "FILE", summary: "Write its WireGuard file there. Default: stdout, with a QR code." }),
});

type Text = "peer" | "network" | "dns" | "expires" | "public-key" | "endpoint" | "address";
type DeviceFlags = Partial<Record<Text, string | undefined>> & { readonly group?: string[] | undefined };

/** The fields that the flags set. An empty text, or `never`, sets a field to `undefined`. */
export function deviceFieldsFrom(flags: DeviceFlags, peers: readonly Peer[]): Partial<DeviceInput> {
  const field = (name: keyof DeviceInput, flag: Text, read: (text: string) => unknown = String) => {
    const text = flags[flag]?.trim();
    if (text === undefined) return {};
    const parsed = deviceInputSchema.shape[name].safeParse(text === "" || text === "never" ? undefined : read(text));
    if (parsed.success) return { [name]: parsed.data };
    // The text is not repeated, because it may be a private key.
    throw usageFailure(`--${flag} ${parsed.error.issues[0]?.message}.`);
  };
  return {
    ...networkFieldsFrom({ group: flags.group }, []),
    ...field("peer_id", "peer", (text) => pickGateways(peers, text)[0]),
    ...field("network", "network"),
    ...field("dns", "dns", (text) => text.split(/[,\s]+/)),
    ...field("expires_at", "expires", futureTime),
    ...field("public_key", "public-key"),
    ...field("endpoint", "endpoint"),
    ...field("address", "address"),
  };
}

const UNIT_SECONDS: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600, d: 86_400, w: 604_800 };

/** A typed expiry in the past is a mistake. The agent accepts such an expiry, because a rollback or a compose file may restore it. */
function futureTime(text: string): string {
  const time = timeAfter(text);
  if (Date.parse(time) > Date.now()) return time;
  throw usageFailure(
    `--expires ${text} has passed.`,
    "Give a later time, or lock the device out with arctic devices delete.",
  );
}

function timeAfter(text: string): string {
  const [, count, unit = ""] = /^(\d{1,5}) ?([smhdw])$/i.exec(text) ?? [];
  if (count === undefined) return valueFrom("--expires", text, readTime);
  return new Date(Date.now() + Number(count) * (UNIT_SECONDS[unit.toLowerCase()] ?? 0) * 1000).toISOString();
}
