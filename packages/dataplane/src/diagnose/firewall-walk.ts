import { contains } from "@arctic/core/match";
import { type Cidr, networkOf } from "../addresses/cidr.ts";
import type { Expression, ForeignChain } from "./foreign-chain.ts";

/** Decides what other programs' firewall rules do with packets. A condition that it cannot decide may or may not match. */

/** The packets that are meant. */
export interface Probe {
  /** Undefined if the host itself sends them. */
  readonly inLink?: string | undefined;
  /** Undefined if they are delivered to the host itself. */
  readonly outLink?: string | undefined;
  readonly source: Cidr;
  readonly destination: Cidr;
  readonly protocol: "tcp" | "udp" | "icmp";
  /** The destination port. Undefined for all ports. */
  readonly port?: number | undefined;
  readonly state: "new" | "established";
}

export type Passage =
  | { readonly type: "passes" }
  /** The chain drops all of the packets. */
  | { readonly type: "dropped"; readonly chain: ForeignChain }
  /** The chain may drop some. */
  | { readonly type: "unknown"; readonly chain: ForeignChain };

type Answer = "yes" | "no" | "unknown";
type Outcome = "accepted" | "dropped" | "continues";

/** nft itself rejects loops, which would be deeper. */
const MAX_DEPTH = 16;

/** Follows the packets through all filter chains on their way. */
export function passageOf(chains: readonly ForeignChain[], probe: Probe): Passage {
  const { inLink, outLink } = probe;
  const middle = inLink === undefined ? "output" : outLink === undefined ? "input" : "forward";
  const hooks = [
    ...(inLink === undefined ? [] : ["prerouting"]),
    middle,
    ...(outLink === undefined ? [] : ["postrouting"]),
  ];
  const families = ["inet", probe.source.family === 4 ? "ip" : "ip6"];
  let passage: Passage = { type: "passes" };
  for (const chain of chains) {
    if (!hooks.includes(chain.hook ?? "") || !families.includes(chain.family)) continue;
    const seen = chain.hook === "prerouting" ? { ...probe, outLink: undefined } : probe;
    const outcomes = [...outcomesIn(chain, { chains, probe: seen, known: new Map() }, 0)];
    const drops = outcomes.filter((one) => one === "dropped" || (one === "continues" && chain.dropsByPolicy));
    if (drops.length === outcomes.length) return { type: "dropped", chain };
    if (drops.length > 0) passage = { type: "unknown", chain };
  }
  return passage;
}

interface Walk {
  readonly chains: readonly ForeignChain[];
  readonly probe: Probe;
  readonly known: Map<ForeignChain, ReadonlySet<Outcome>>;
}

/** All that may happen to the packets in the chain. */
function outcomesIn(chain: ForeignChain, walk: Walk, depth: number): ReadonlySet<Outcome> {
  const known = walk.known.get(chain);
  if (known !== undefined) return known;
  const outcomes = new Set<Outcome>();
  walk.known.set(chain, outcomes);
  for (const rule of chain.rules) {
    const answer = answerOf(rule, walk.probe);
    if (answer === "no") continue;
    const { ends, mayGoOn } = verdictOf(rule, chain, walk, depth);
    for (const outcome of ends) outcomes.add(outcome);
    if (answer === "yes" && !mayGoOn) return outcomes;
  }
  return outcomes.add("continues");
}

/** How a matching rule ends the chain, and whether the next rule may follow instead. */
function verdictOf(
  rule: readonly Expression[],
  chain: ForeignChain,
  walk: Walk,
  depth: number,
): { readonly ends: readonly Outcome[]; readonly mayGoOn: boolean } {
  const has = (key: string): boolean => rule.some((expression) => key in expression);
  if (has("accept")) return { ends: ["accepted"], mayGoOn: false };
  if (has("drop") || has("reject")) return { ends: ["dropped"], mayGoOn: false };
  if (has("return")) return { ends: ["continues"], mayGoOn: false };
  const target = rule.map((expression) => field(expression.jump ?? expression.goto, "target")).find(Boolean);
  const next = walk.chains.find(
    ({ tool, family, table, name }) =>
      name === target && tool === chain.tool && family === chain.family && table === chain.table,
  );
  if (next !== undefined && depth < MAX_DEPTH) {
    const inner = outcomesIn(next, walk, depth + 1);
    if (has("goto")) return { ends: [...inner], mayGoOn: false };
    return { ends: [...inner].filter((outcome) => outcome !== "continues"), mayGoOn: inner.has("continues") };
  }
  // A program, a named map or a target of iptables decides.
  const isOpaque =
    has("queue") || has("vmap") || rule.some(({ xt }) => xt !== undefined && field(xt, "type") !== "match");
  return { ends: isOpaque ? ["accepted", "dropped"] : [], mayGoOn: true };
}

function answerOf(rule: readonly Expression[], probe: Probe): Answer {
  let answer: Answer = "yes";
  for (const expression of rule) {
    const one = "match" in expression ? matchAnswer(expression.match, probe) : plainAnswer(expression);
    if (one === "no") return "no";
    if (one === "unknown") answer = "unknown";
  }
  return answer;
}

/** Expressions that contain no condition. All others may or may not match. */
const PLAIN = new Set(["accept", "drop", "reject", "return", "jump", "goto", "queue", "counter", "log", "mangle"]);
const plainAnswer = (expression: Expression): Answer =>
  Object.keys(expression).every((key) => PLAIN.has(key)) ? "yes" : "unknown";

/** The packets' value for the left side of a match. */
type Value = string | number | Cidr | typeof UNKNOWN | typeof OTHER_PROTOCOL;
const UNKNOWN = Symbol("unknown");
/** The packets have no such header, so the rule does not match, not even by `!=`. */
const OTHER_PROTOCOL = Symbol("other protocol");

function matchAnswer(match: unknown, probe: Probe): Answer {
  const [left, op] = [valueIn(field(match, "left"), probe), field(match, "op")];
  if (left === OTHER_PROTOCOL) return "no";
  if (typeof left === "symbol" || (op !== "==" && op !== "in" && op !== "!=")) return "unknown";
  const isIn = isAmong(left, field(match, "right"));
  if (isIn === "unknown") return "unknown";
  return (isIn === "yes") === (op === "!=") ? "no" : "yes";
}

function valueIn(left: unknown, probe: Probe): Value {
  const ct = field(field(left, "ct"), "key");
  if (ct === "state") return probe.state;
  // No port forward leads here.
  if (ct === "status") return "";
  const payload = field(left, "payload");
  return payload === undefined ? metaOf(field(field(left, "meta"), "key"), probe) : payloadOf(payload, probe);
}

const protocolOf = ({ protocol, source }: Probe): string =>
  protocol === "icmp" && source.family === 6 ? "ipv6-icmp" : protocol;

function metaOf(key: unknown, probe: Probe): Value {
  if (key === "iifname" || key === "iif") return probe.inLink ?? "";
  if (key === "oifname" || key === "oif") return probe.outLink ?? "";
  if (key === "l4proto") return protocolOf(probe);
  return key === "nfproto" ? `ipv${probe.source.family}` : UNKNOWN;
}

function payloadOf(payload: unknown, probe: Probe): Value {
  const [header, name] = [field(payload, "protocol"), field(payload, "field")];
  const isV4 = probe.source.family === 4;
  const transport = probe.protocol === "icmp" ? [isV4 ? "icmp" : "icmpv6"] : [probe.protocol, "th"];
  if (typeof header !== "string" || header === "ether") return UNKNOWN;
  if (![isV4 ? "ip" : "ip6", ...transport].includes(header)) return OTHER_PROTOCOL;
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

/** The name of an interface may end in a star. */
function isEqual(value: string | number, right: string | number): boolean {
  if (typeof right === "string" && right.endsWith("*")) return String(value).startsWith(right.slice(0, -1));
  return String(value) === String(right);
}

const field = (value: unknown, key: string): unknown =>
  typeof value === "object" && value !== null ? (value as Expression)[key] : undefined;
