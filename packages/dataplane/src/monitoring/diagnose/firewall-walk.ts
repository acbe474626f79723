import { contains } from "@arctic/core/match";
import { type Cidr, networkOf } from "../../base/addresses/cidr.ts";
import type { Expression, ForeignChain } from "./foreign-chain.ts";

/**
 * Predicts what other programs' firewall rules do with packets. An unknown condition may or may not match, and an
 * unknown statement may do anything. The result may therefore be `unknown`, but a definite result is reliable.
 */

/** Describes the packets to evaluate. */
export interface Probe {
  /** Undefined if the host itself sends the packets. */
  readonly inLink?: string | undefined;
  /** Undefined if the packets are delivered to the host itself. */
  readonly outLink?: string | undefined;
  readonly source: Cidr;
  readonly destination: Cidr;
  readonly protocol: "tcp" | "udp" | "icmp";
  /** The destination port. Undefined for all ports. */
  readonly port?: number | undefined;
  readonly state: "new" | "established";
  /** Whether Arctic has changed the destination by NAT. */
  readonly isRedirected?: boolean;
}

export type Passage =
  | { readonly type: "passes" }
  /** The chain drops all of the packets. */
  | { readonly type: "dropped"; readonly chain: ForeignChain }
  /** The chain may drop or change some of the packets. */
  | { readonly type: "unknown"; readonly chain: ForeignChain };

type Answer = "yes" | "no" | "unknown";
/** `translated`: source NAT has changed the packet. `changed`: nothing is known about the packet any more. */
type Outcome = "accepted" | "dropped" | "continues" | "translated" | "changed";

/** The maximum depth of jumps. nft itself rejects loops, which would go deeper. */
const MAX_DEPTH = 16;

const HOOKS = ["prerouting", "input", "forward", "output", "postrouting"];
const CONNTRACK_PRIORITY = -200;

/** Follows the packets through all chains on their path. */
export function passageOf(chains: readonly ForeignChain[], probe: Probe): Passage {
  const { inLink, outLink } = probe;
  const middle = inLink === undefined ? "output" : outLink === undefined ? "input" : "forward";
  const hooks = [inLink && "prerouting", middle, outLink && "postrouting"];
  const families = ["inet", probe.source.family === 4 ? "ip" : "ip6"];
  // Give up if there are bridge or netdev chains: they see the packets before IP does, under other interface names.
  const below = chains.find(
    ({ family, hook, rules, dropsByPolicy }) =>
      hook !== undefined &&
      (["bridge", "netdev"].includes(family) || !HOOKS.includes(hook)) &&
      (rules.length > 0 || dropsByPolicy),
  );
  if (below !== undefined) return { type: "unknown", chain: below };
  const placeOf = ({ hook = "", priority = 0 }: ForeignChain): number => hooks.indexOf(hook) * 2 ** 33 + priority;
  const steps = chains
    .filter(({ hook, family }) => hook !== undefined && hooks.includes(hook) && families.includes(family))
    .filter(
      ({ isNat, rules, dropsByPolicy }) => (rules.length > 0 || dropsByPolicy) && (!isNat || probe.state === "new"),
    )
    .map((chain) => ({ chain, place: placeOf(chain), outcomes: outcomesOfBase(chain, chains, probe) }))
    .sort((a, b) => a.place - b.place);
  const changes = steps.find(
    ({ outcomes, place }) =>
      outcomes.has("changed") ||
      (outcomes.has("translated") && steps.some((one) => one.place >= place && !one.chain.isNat)),
  );
  const drops = steps.find(({ outcomes }) => outcomes.has("dropped") && outcomes.size === 1);
  if (drops !== undefined && (changes === undefined || drops.place < changes.place))
    return { type: "dropped", chain: drops.chain };
  const unsure = changes ?? steps.find(({ outcomes }) => outcomes.has("dropped"));
  return unsure === undefined ? { type: "passes" } : { type: "unknown", chain: unsure.chain };
}

function outcomesOfBase(chain: ForeignChain, chains: readonly ForeignChain[], probe: Probe): ReadonlySet<Outcome> {
  const { hook, priority = 0, dropsByPolicy } = chain;
  const isEarly = (hook === "prerouting" || hook === "output") && priority <= CONNTRACK_PRIORITY;
  const packets = { ...probe, isEarly, isLocal: probe.outLink === undefined };
  const seen = hook === "prerouting" ? { ...packets, outLink: undefined } : packets;
  const outcomes = [...outcomesIn(chain, { chains, probe: seen, known: new Map() }, 0)];
  return new Set(outcomes.map((one) => (one === "continues" && dropsByPolicy ? "dropped" : one)));
}

/** The packets, as one hook sees them. */
interface Seen extends Probe {
  /** Whether the hook runs before connection tracking. */
  readonly isEarly: boolean;
  /** Whether the packets are addressed to the host. */
  readonly isLocal: boolean;
}

interface Walk {
  readonly chains: readonly ForeignChain[];
  readonly probe: Seen;
  readonly known: Map<ForeignChain, ReadonlySet<Outcome>>;
}

/** Returns every possible outcome for the packets in the chain. */
function outcomesIn(chain: ForeignChain, walk: Walk, depth: number): ReadonlySet<Outcome> {
  const known = walk.known.get(chain);
  if (known !== undefined) return known;
  const outcomes = new Set<Outcome>();
  walk.known.set(chain, outcomes);
  for (const rule of chain.rules) {
    let isCertain = true;
    for (const expression of rule) {
      const answer = answerOf(expression, walk.probe);
      if (answer === "no") break;
      isCertain &&= answer !== "unknown";
      if (answer !== undefined) continue;
      const { ends, mayGoOn } = effectOf(expression, chain, walk, depth);
      for (const outcome of ends) outcomes.add(outcome);
      if (isCertain && !mayGoOn) return outcomes;
    }
  }
  return outcomes.add("continues");
}

const VERDICTS: Readonly<Record<string, Outcome>> = {
  accept: "accepted",
  drop: "dropped",
  reject: "dropped",
  return: "continues",
  snat: "translated",
  masquerade: "translated",
};

/** Returns how a statement can end the chain, and whether evaluation may continue with the next rule instead. */
function effectOf(
  statement: Expression,
  chain: ForeignChain,
  walk: Walk,
  depth: number,
): { readonly ends: readonly Outcome[]; readonly mayGoOn: boolean } {
  const verdict = VERDICTS[Object.keys(statement)[0] ?? ""];
  if (verdict !== undefined) return { ends: [verdict], mayGoOn: false };
  const target = field(statement.jump ?? statement.goto, "target");
  const next = walk.chains.find(
    ({ tool, family, table, name }) =>
      name === target && tool === chain.tool && family === chain.family && table === chain.table,
  );
  if (next === undefined || depth >= MAX_DEPTH) return { ends: ["changed"], mayGoOn: false };
  const inner = outcomesIn(next, walk, depth + 1);
  if ("goto" in statement) return { ends: [...inner], mayGoOn: false };
  return { ends: [...inner].filter((outcome) => outcome !== "continues"), mayGoOn: inner.has("continues") };
}

/** Statements that do not affect any known condition. */
const HARMLESS = ["counter", "log", "flow", "ct helper"];
const CONDITIONS = ["unknown", "limit", "quota", "meter", "set", "ct count"];

/** Whether the rule continues after the expression. Undefined if the expression acts on the packet. */
function answerOf(expression: Expression, probe: Seen): Answer | undefined {
  if ("match" in expression) return matchAnswer(expression.match, probe);
  const [kind = ""] = Object.keys(expression);
  const written = field(expression.mangle, "key");
  const isMark = field(field(written, "meta") ?? field(written, "ct"), "key") === "mark";
  if (HARMLESS.includes(kind)) return "yes";
  // These statements end the rule if the packet lacks the field that they read.
  const mayEnd = isMark || field(written, "tcp option") !== undefined;
  return mayEnd || CONDITIONS.includes(kind) || field(expression.xt, "type") === "match" ? "unknown" : undefined;
}

/** The packets' value for the left side of a match. */
type Value = string | number | Cidr | typeof UNKNOWN | typeof OTHER_PROTOCOL;
const UNKNOWN = Symbol("unknown");
/** The packets have no such header, so the rule does not match, even with `!=`. */
const OTHER_PROTOCOL = Symbol("other protocol");

function matchAnswer(match: unknown, probe: Seen): Answer {
  const op = field(match, "op");
  const right = field(match, "right");
  const left = valueIn(field(match, "left"), right, probe);
  if (left === OTHER_PROTOCOL) return "no";
  // A list of flags counts as a single value, unless the rule matches any one of the flags.
  const isKnown = op === "in" || ((op === "==" || op === "!=") && !Array.isArray(right));
  if (typeof left === "symbol" || !isKnown) return "unknown";
  const isIn = isAmong(left, right);
  if (isIn === "unknown") return "unknown";
  return (isIn === "yes") === (op === "!=") ? "no" : "yes";
}

function valueIn(left: unknown, right: unknown, probe: Seen): Value {
  const ct = field(field(left, "ct"), "key");
  if (ct === "state") return probe.isEarly ? UNKNOWN : probe.state;
  // The walk ends at a port forward, so packets that get here have not passed destination NAT.
  if (ct === "status") return right === "dnat" && !probe.isEarly && !probe.isRedirected ? "" : UNKNOWN;
  if (field(left, "destination") !== undefined) return probe.isLocal ? UNKNOWN : "";
  const payload = field(left, "payload");
  return payload === undefined ? metaOf(field(field(left, "meta"), "key"), probe) : payloadOf(payload, probe);
}

/** Without /etc/protocols, the firewall tools print protocol numbers instead of names. */
const NUMBERS: Readonly<Record<string, number>> = { icmp: 1, tcp: 6, udp: 17, "ipv6-icmp": 58, icmpv6: 58 };
const HEADERS = ["ip", "ip6", "tcp", "udp", "icmp", "icmpv6", "sctp", "esp", "ah"];

const protocolOf = ({ protocol, source }: Probe): Value =>
  NUMBERS[protocol === "icmp" && source.family === 6 ? "icmpv6" : protocol] ?? UNKNOWN;

function metaOf(key: unknown, probe: Probe): Value {
  if (key === "iifname" || key === "iif") return probe.inLink ?? "";
  if (key === "oifname" || key === "oif") return probe.outLink ?? "";
  if (key === "l4proto") return protocolOf(probe);
  return key === "nfproto" ? `ipv${probe.source.family}` : UNKNOWN;
}

function payloadOf(payload: unknown, probe: Probe): Value {
  const header = String(field(payload, "protocol"));
  const name = field(payload, "field");
  const isV4 = probe.source.family === 4;
  const transport = probe.protocol === "icmp" ? [isV4 ? "icmp" : "icmpv6"] : [probe.protocol, "th"];
  if (![isV4 ? "ip" : "ip6", ...transport].includes(header)) return HEADERS.includes(header) ? OTHER_PROTOCOL : UNKNOWN;
  if (name === "protocol" || name === "nexthdr") return protocolOf(probe);
  if (name === "saddr") return probe.source;
  if (name === "daddr") return probe.destination;
  if (name === "type") return probe.state === "new" ? "echo-request" : "echo-reply";
  return (name === "dport" ? probe.port : undefined) ?? UNKNOWN;
}

function isAmong(value: string | number | Cidr, right: unknown): Answer {
  const list = Array.isArray(right) ? right : field(right, "set");
  if (list !== undefined) return anyOf([list].flat().map((one) => isAmong(value, one)));
  // The contents of a named set are unknown.
  if (typeof right === "string" && right.startsWith("@")) return "unknown";
  if (typeof value === "object") return isInNetwork(value, right);
  if (typeof right === "string" || typeof right === "number") return isEqual(value, right) ? "yes" : "no";
  const [low, high] = [field(right, "range")].flat();
  if (typeof value !== "number" || typeof low !== "number" || typeof high !== "number") return "unknown";
  return value >= low && value <= high ? "yes" : "no";
}

function isInNetwork(value: Cidr, right: unknown): Answer {
  const prefix = field(right, "prefix");
  const text = typeof right === "string" ? right : `${field(prefix, "addr")}/${field(prefix, "len")}`;
  const network = networkOf(text.includes("/") ? text : `${text}/${value.family === 4 ? 32 : 128}`);
  if (network === undefined) return "unknown";
  return contains(network, value) ? "yes" : contains(value, network) ? "unknown" : "no";
}

function anyOf(answers: readonly Answer[]): Answer {
  if (answers.includes("yes")) return "yes";
  return answers.includes("unknown") ? "unknown" : "no";
}

/** Compares two values. An interface name may end in a `*` wildcard. */
function isEqual(value: string | number, right: string | number): boolean {
  if (typeof right === "string" && right.endsWith("*")) return String(value).startsWith(right.slice(0, -1));
  return String(value) === String(typeof value === "number" ? (NUMBERS[right] ?? right) : right);
}

const field = (value: unknown, key: string): unknown =>
  typeof value === "object" && value !== null ? (value as Expression)[key] : undefined;
