import type { ForeignChain } from "./foreign-ruleset.ts";

/** Decides whether other programs' firewall rules would drop a packet. Unknown conditions count as passing. */

export interface Probe {
  readonly family: 4 | 6;
  readonly inLink: string;
  /** Undefined if the packet is delivered to the host itself. */
  readonly outLink?: string | undefined;
  readonly protocol: "tcp" | "udp" | "icmp";
  /** Undefined if the packet may have any port. A rule for one port then does not match. */
  readonly port?: number;
  readonly mark: number;
}

type Answer = "yes" | "no" | "unknown";
type Verdict = "accepted" | "dropped" | "continues";
type Expression = Readonly<Record<string, unknown>>;

/** nft itself rejects loops, which would be deeper. */
const MAX_DEPTH = 16;

/** Returns the first base chain of the hook that certainly drops the probe. Undefined if the probe may pass all chains. */
export function droppingChain(chains: readonly ForeignChain[], hook: string, probe: Probe): ForeignChain | undefined {
  return chains.find((chain) => {
    if (chain.hook !== hook || !isOfFamily(chain, probe)) return false;
    const verdict = verdictIn(chain, chains, probe, 0);
    return verdict === "dropped" || (verdict === "continues" && chain.dropsByPolicy);
  });
}

function isOfFamily({ family }: ForeignChain, probe: Probe): boolean {
  return family === "inet" || family === (probe.family === 4 ? "ip" : "ip6");
}

function verdictIn(chain: ForeignChain, chains: readonly ForeignChain[], probe: Probe, depth: number): Verdict {
  for (const rule of chain.rules) {
    const answer = answerOf(rule, probe);
    if (answer === "no") continue;
    for (const expression of rule) {
      if ("accept" in expression || "queue" in expression) return "accepted";
      if (("drop" in expression || "reject" in expression) && answer === "yes") return "dropped";
      if ("return" in expression && answer === "yes") return "continues";
      const target = targetOf(expression);
      const next = chains.find(
        ({ tool, family, table, name }) =>
          tool === chain.tool && family === chain.family && table === chain.table && name === target,
      );
      if (next === undefined || depth >= MAX_DEPTH) continue;
      const verdict = verdictIn(next, chains, probe, depth + 1);
      if (verdict === "accepted") return "accepted";
      if (verdict === "dropped" && answer === "yes") return "dropped";
      if ("goto" in expression && answer === "yes") return "continues";
    }
  }
  return "continues";
}

function targetOf(expression: Expression): unknown {
  const jump = expression.jump ?? expression.goto;
  return typeof jump === "object" && jump !== null && "target" in jump ? jump.target : undefined;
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

function matchAnswer(match: unknown, probe: Probe): Answer {
  if (typeof match !== "object" || match === null || !("left" in match) || !("right" in match)) return "unknown";
  const left = valueIn(match.left, probe);
  if (left === "unknown") return "unknown";
  const isIn = isAmong(left, match.right);
  if (isIn === "unknown") return "unknown";
  const isNegated = "op" in match && match.op === "!=";
  return (isIn === "yes") === isNegated ? "no" : "yes";
}

/** Returns the probe's value for the left side of a match. */
function valueIn(left: unknown, probe: Probe): string | number | undefined | "unknown" {
  if (typeof left !== "object" || left === null) return "unknown";
  if ("&" in left && Array.isArray(left["&"])) {
    const [inner, mask] = left["&"] as unknown[];
    const value = valueIn(inner, probe);
    return typeof value === "number" && typeof mask === "number" ? (value & mask) >>> 0 : "unknown";
  }
  if ("meta" in left) return metaOf(keyOf(left.meta), probe);
  if ("ct" in left) return keyOf(left.ct) === "state" ? "new" : keyOf(left.ct) === "status" ? undefined : "unknown";
  if ("payload" in left) return payloadOf(left.payload, probe);
  return "unknown";
}

function metaOf(key: unknown, probe: Probe): string | number | undefined | "unknown" {
  switch (key) {
    case "iifname":
    case "iif":
      return probe.inLink;
    case "oifname":
    case "oif":
      return probe.outLink;
    case "mark":
      return probe.mark;
    case "l4proto":
      return probe.protocol;
    case "nfproto":
      return probe.family === 4 ? "ipv4" : "ipv6";
  }
  return "unknown";
}

function payloadOf(payload: unknown, probe: Probe): string | number | undefined | "unknown" {
  if (typeof payload !== "object" || payload === null || !("protocol" in payload) || !("field" in payload))
    return "unknown";
  if (payload.field === "protocol" || payload.field === "nexthdr") return probe.protocol;
  if (payload.protocol === "tcp" || payload.protocol === "udp") {
    if (payload.protocol !== probe.protocol) return undefined;
    return payload.field === "dport" ? probe.port : "unknown";
  }
  return "unknown";
}

const keyOf = (value: unknown): unknown =>
  typeof value === "object" && value !== null && "key" in value ? value.key : undefined;

function isAmong(value: string | number | undefined, right: unknown): Answer {
  if (value === undefined) return "no";
  // The contents of a named set are unknown.
  if (typeof right === "string" && right.startsWith("@")) return "unknown";
  if (typeof right === "string" || typeof right === "number") return isEqual(value, right) ? "yes" : "no";
  if (Array.isArray(right)) return anyOf(right.map((one) => isAmong(value, one)));
  if (typeof right !== "object" || right === null) return "unknown";
  if ("set" in right) return Array.isArray(right.set) ? isAmong(value, right.set) : isAmong(value, [right.set]);
  if ("range" in right && Array.isArray(right.range)) {
    const [low, high] = right.range as unknown[];
    if (typeof value !== "number" || typeof low !== "number" || typeof high !== "number") return "unknown";
    return value >= low && value <= high ? "yes" : "no";
  }
  return "unknown";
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
