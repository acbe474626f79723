import type { Expression, ForeignChain } from "./foreign-chain.ts";

/**
 * Converts the rules that `iptables-save` prints to nft's JSON expressions, so that one function evaluates both. Unknown
 * options may or may not match.
 */

const HOOKS: ReadonlyMap<string, string> = new Map([
  ["INPUT", "input"],
  ["FORWARD", "forward"],
  ["OUTPUT", "output"],
]);

const ECHO_TYPES: ReadonlyMap<string, string> = new Map([
  ["8", "echo-request"],
  ["128", "echo-request"],
  ["0", "echo-reply"],
  ["129", "echo-reply"],
]);

/** Returns the chains of the table `filter`. */
export function chainsFromSave(text: string, family: "ip" | "ip6", tool: ForeignChain["tool"]): ForeignChain[] {
  const policies = new Map<string, string>();
  const rulesByChain = new Map<string, Expression[][]>();
  let isFilter = false;
  for (const line of text.split("\n")) {
    if (line.startsWith("*")) isFilter = line === "*filter";
    if (!isFilter) continue;
    const [, chain, policy] = /^:(\S+) (\S+)/.exec(line) ?? [];
    if (chain !== undefined) policies.set(chain, policy ?? "-");
    const [, name, rest] = /^-A (\S+) (.*)$/.exec(line) ?? [];
    if (name === undefined) continue;
    const rules = rulesByChain.get(name) ?? [];
    rules.push(expressionsFrom(rest ?? "", family));
    rulesByChain.set(name, rules);
  }
  return [...policies].map(([name, policy]) => ({
    tool,
    family,
    table: "filter",
    name,
    hook: HOOKS.get(name),
    dropsByPolicy: policy === "DROP",
    rules: rulesByChain.get(name) ?? [],
  }));
}

/** Splits a rule into options. Quoted text is one word. */
function expressionsFrom(rule: string, family: string): Expression[] {
  const words = rule.match(/"(?:\\.|[^"\\])*"|\S+/g) ?? [];
  const expressions: Expression[] = [];
  // The protocol precedes the ports.
  let protocol = "";
  for (let at = 0; at < words.length; ) {
    const isNegated = words[at] === "!";
    if (isNegated) at += 1;
    const option = words[at] ?? "";
    const value = words[at + 1] ?? "";
    if (option === "-p") protocol = value;
    expressions.push(...expressionOf(option, value, isNegated ? "!=" : "==", { family, protocol }));
    at += 2;
    // An unknown option may have several values.
    while (at < words.length && words[at] !== "!" && !(words[at] ?? "").startsWith("-")) at += 1;
  }
  return expressions;
}

function expressionOf(
  option: string,
  value: string,
  op: "==" | "!=",
  { family, protocol }: { family: string; protocol: string },
): Expression[] {
  const match = (left: unknown, right: unknown): Expression[] => [{ match: { op, left, right } }];
  switch (option) {
    case "-i":
      return match({ meta: { key: "iifname" } }, linkPattern(value));
    case "-o":
      return match({ meta: { key: "oifname" } }, linkPattern(value));
    case "-s":
    case "-d":
      return match({ payload: { protocol: family, field: option === "-s" ? "saddr" : "daddr" } }, value);
    case "-p":
      return match({ meta: { key: "l4proto" } }, value);
    case "--dport":
    case "--dports":
      return match({ payload: { protocol, field: "dport" } }, portsFrom(value));
    case "--icmp-type":
    case "--icmpv6-type":
      return value === "any"
        ? []
        : match({ payload: { protocol: option.slice(2, -5), field: "type" } }, ECHO_TYPES.get(value) ?? value);
    case "--ctstate":
    case "--state":
      return match({ ct: { key: "state" } }, value.toLowerCase().split(","));
    case "-m":
      // Loads the module for the options that follow.
      return [];
    case "-j":
      return verdictOf(value);
    case "-g":
      return [{ goto: { target: value } }];
  }
  // The options of a verdict do not decide about the packet.
  return /^--(reject-with|log-|comment)/.test(option) ? [] : [{ unknown: option }];
}

function verdictOf(target: string): Expression[] {
  switch (target) {
    case "ACCEPT":
      return [{ accept: null }];
    case "DROP":
      return [{ drop: null }];
    case "REJECT":
      return [{ reject: null }];
    case "RETURN":
      return [{ return: null }];
    case "NFQUEUE":
      return [{ queue: null }];
    case "LOG":
    case "NFLOG":
      return [{ log: null }];
  }
  return [{ jump: { target } }];
}

const linkPattern = (value: string): string => value.replace(/\+$/, "*");

function portsFrom(value: string): unknown[] {
  return value.split(",").map((part) => {
    const [low = "", high] = part.split(":");
    return high === undefined ? Number(low) : { range: [Number(low), Number(high)] };
  });
}
