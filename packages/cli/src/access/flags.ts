/** The flags that describe networks and rules. */
import { type NetworkInput, networkInputSchema, type Peer, type RuleInput } from "@arctic/client";
import { localMomentReader } from "@arctic/client/portable";
import { ALL, readName, readPortList, readSelector } from "@arctic/core/access";
import { nameLike } from "@arctic/core/internal";
import { listReader, type Reader, readNetwork } from "@arctic/core/readers";
import * as Flags from "@oclif/core/flags";
import { usageFailure, valueFrom } from "../host/failure.ts";
import { flagReadBy } from "../oclif/read-flags.ts";
import { pickPeer } from "../session/pick.ts";

/** A flag that can be repeated and accepts comma-separated values. */
export const listFlag = (helpValue: string, summary: string, more: { required?: boolean; dependsOn?: string[] } = {}) =>
  Flags.string({ helpValue, summary, multiple: true, multipleNonGreedy: true, ...more });

export const nameFlag = flagReadBy(readName);
/** A flag for the name of a peer, which can be any text of 1 to 128 characters. */
export const peerNameFlag = flagReadBy<string>((given) =>
  /^.{1,128}$/s.test(String(given))
    ? { ok: true, value: String(given) }
    : { ok: false, problem: "must have 1 to 128 characters" },
);
export const cidrFlag = flagReadBy(readNetwork);

export const descriptionFlag = Flags.string({
  helpValue: "TEXT",
  summary: "Free-form description of up to 200 characters. An empty value removes it.",
});

/** Returns the field that `--description` sets. An empty text sets the field to `undefined`. */
export function descriptionFrom(text: string | undefined): Pick<NetworkInput, "description"> {
  if (text === undefined) return {};
  const parsed = networkInputSchema.shape.description.safeParse(text);
  if (parsed.success) return { description: parsed.data };
  throw usageFailure(`--description ${parsed.error.issues[0]?.message}.`);
}

/** The flag that names a network's gateways. It overrides the global `--peer` flag. */
export const gatewayFlag = (required: boolean) =>
  listFlag("PEER", "Name or id of its gateway. With several gateways, the first one that is up is used.", {
    required,
  });

/** @param dependsOn the flag that names the network, for commands in which the network is optional */
export const networkFlags = (...dependsOn: string[]) => ({
  group: listFlag("NAME", "Groups of the network, separated by commas. Rules can refer to a group.", { dependsOn }),
  as: cidrFlag({
    helpValue: "CIDR",
    dependsOn,
    summary: "The addresses by which other sites know it, if its own overlap another network. Mapped one to one.",
  }),
  masquerade: Flags.boolean({
    allowNo: true,
    dependsOn,
    summary:
      "Its servers see the gateway's address instead of the client's. Needed if the gateway is not their router.",
  }),
});

/** Flags for commands that add a peer together with its LAN. */
export const siteFlags = {
  network: cidrFlag({ helpValue: "CIDR", summary: "The LAN behind the host. It becomes a network of the cluster." }),
  "network-name": nameFlag({ helpValue: "NAME", summary: "Name of that network.", dependsOn: ["network"] }),
  ...networkFlags("network"),
};

export const ruleFlags = (required: boolean) => ({
  from: listFlag("NETWORKS", "The clients: networks, groups, named servers, CIDRs inside networks, or all.", {
    required,
  }),
  to: listFlag(
    "NETWORKS",
    "The servers: networks, groups, named servers, PEER.gateway, CIDRs inside networks, or all.",
    {
      required,
    },
  ),
  except: listFlag(
    "NETWORKS",
    "What to leave out of both --from and --to: networks, groups, devices, named servers or CIDRs. In an update, an empty value removes the exceptions.",
  ),
  ports: listFlag("PORTS", "Such as tcp/80,443,udp/5000-5100,ssh,ping,gre, or all. Default: all."),
  proxy: Flags.boolean({
    allowNo: true,
    summary:
      "With --no-proxy, its TCP passes through the tunnel unchanged, even if other rules also allow it. Slower, but preserves TCP urgent data.",
  }),
  "open-gateways": Flags.boolean({
    allowNo: true,
    summary:
      "Whether a gateway's own address in --to allows access to the gateway itself. Default: yes for an address that is new in the rule.",
  }),
  expires: Flags.string({
    helpValue: "TIME",
    summary: "When it ends: after a duration such as 8h, after a day such as 2027-03-31, at a local time, or never.",
  }),
  description: descriptionFlag,
});

interface NetworkFlags {
  readonly peer?: readonly string[] | undefined;
  readonly group?: readonly string[] | undefined;
  readonly as?: string | undefined;
  readonly masquerade?: boolean | undefined;
  readonly description?: string | undefined;
}

/** Returns the network fields that the flags set. `--group ""` sets an empty list. */
export function networkFieldsFrom(flags: NetworkFlags, peers: readonly Peer[]): Partial<NetworkInput> {
  const { peer, group, as, masquerade } = flags;
  const names = peer?.flatMap((text) => (peers.some(({ name }) => name === text) ? text : text.split(",")));
  return {
    ...(names === undefined ? {} : { peer_ids: names.map((text) => pickPeer(peers, text.trim()).id) }),
    ...(group === undefined ? {} : { groups: listFrom("--group", group, readName) }),
    ...(as === undefined ? {} : { as }),
    ...(masquerade === undefined ? {} : { masquerade }),
    ...descriptionFrom(flags.description),
  };
}

/**
 * Returns the rule fields that the flags set. `--ports all` sets `ports` to `undefined`, and `--proxy` sets `proxy` to
 * `undefined`. `--expires never` sets `expires_at` to `undefined`.
 */
export function ruleFieldsFrom(
  flags: Partial<Record<"from" | "to" | "except" | "ports", readonly string[] | undefined>> &
    Pick<RuleInput, "proxy" | "description"> & {
      readonly expires?: string | undefined;
      readonly "open-gateways"?: boolean | undefined;
    },
): Partial<RuleInput> {
  const filled = (name: string, texts: readonly string[]): string[] => {
    const values = listFrom(`--${name}`, texts, readSelector);
    if (values.length > 0) return values;
    throw usageFailure(`--${name} is empty.`, `To allow everything, write --${name} all.`);
  };
  const { from, to, except, ports, proxy, expires, "open-gateways": opens_gateways } = flags;
  return {
    ...(from === undefined ? {} : { from: filled("from", from) }),
    ...(to === undefined ? {} : { to: filled("to", to) }),
    ...(except === undefined ? {} : { except: listFrom("--except", except, readSelector) }),
    ...(ports === undefined ? {} : { ports: valueFrom("--ports", ports.join(), readPortList) }),
    ...(proxy === undefined ? {} : { proxy: proxy ? undefined : false }),
    ...(opens_gateways === undefined ? {} : { opens_gateways }),
    ...(expires === undefined ? {} : { expires_at: ruleExpiryFrom(expires.trim()) }),
    ...descriptionFrom(flags.description),
  };
}

function ruleExpiryFrom(text: string): string | undefined {
  return /^(never)?$/i.test(text) ? undefined : futureTime(text, "end the rule with arctic access delete");
}

/**
 * Parses an expiry, and rejects a time in the past as a typing mistake. The agent accepts a past expiry, because a
 * rollback or a compose file may restore it.
 * @param alternative completes "Give a later time, or …"
 */
export function futureTime(text: string, alternative: string): string {
  const time = valueFrom("--expires", text, localMomentReader("expiry"));
  if (Date.parse(time) > Date.now()) return time;
  throw usageFailure(`--expires ${text} has passed.`, `Give a later time, or ${alternative}.`);
}

export function listFrom(flag: string, texts: readonly string[], reader: Reader<string>): string[] {
  const readList = listReader(reader);
  return [...new Set(texts.flatMap((text) => valueFrom(flag, text, (given) => readList(String(given)))))];
}

/**
 * Converts any text to a valid network or rule name.
 * @param cidr names the network instead, if the text is in a script that names cannot have
 */
export function nameFrom(text: string, cidr: string = text): string {
  const name = nameLike(text);
  if (name !== undefined && name !== ALL) return name;
  return nameLike(`net ${/[^ -~]/.test(text) ? cidr : text}`) ?? "net";
}

/** Returns the name, with a numeric suffix if it is already taken. */
export function freeName(name: string, taken: readonly { readonly name: string }[]): string {
  const names = new Set(taken.map((one) => one.name));
  let free = name;
  for (let number = 2; names.has(free); number += 1) free = `${name}-${number}`;
  return free;
}
