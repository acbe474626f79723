import type { Expression, ForeignChain } from "./foreign-chain.ts";

/**
 * Converts the rules that `iptables-save` prints to nft's JSON expressions, so that one function evaluates both. Unknown
 * options may or may not match.
 */

const HOOKS = ["PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING"];
const PRIORITIES: Readonly<Record<string, number>> = { raw: -300, mangle: -150, filter: 0, security: 50 };

/** The kernel runs all NAT chains of a hook at one priority. */
export const natPriority = (hook: string): number => (hook === "prerouting" || hook === "output" ? -100 : 100);

const ECHO_TYPES: ReadonlyMap<string, string> = new Map([
  ["8", "echo-request"],
  ["128", "echo-request"],
  ["0", "echo-reply"],
  ["129", "echo-reply"],
]);

/** Returns the chains of one table. */
export function chainsFromSave(text: string, family: "ip" | "ip6", tool: ForeignChain["tool"]): ForeignChain[] {
  const table = /^\*(\S+)/m.exec(text)?.[1] ?? "";
  const rules = [...text.matchAll(/^-A (\S+)(.*)$/gm)];
  const rulesByChain = Map.groupBy(rules, ([, name]) => name);
  return [...text.matchAll(/^:(\S+) (\S+)/gm)].map(([, name = "", policy]) => {
    const hook = policy !== "-" && HOOKS.includes(name) ? name.toLowerCase() : undefined;
    return {
      tool,
      family,
      table,
      name,
      hook,
      isNat: table === "nat",
      dropsByPolicy: policy === "DROP",
      priority: PRIORITIES[table] ?? natPriority(hook ?? ""),
      rules: (rulesByChain.get(name) ?? []).map(([, , rule = ""]) => expressionsFrom(rule, family)),
    };
  });
}

/** Splits a rule into options. Quoted text is one word. The target comes last, with options of its own. */
function expressionsFrom(rule: string, family: string): Expression[] {
  const words = rule.match(/"(?:\\.|[^"\\])*"|\S+/g) ?? [];
  const expressions: Expression[] = [];
  // Remember the protocol for the port options, which follow it.
  let protocol = "";
  for (let at = 0; at < words.length; at += 1) {
    const [option = "", value = "", ...rest] = words.slice(at);
    if (option === "-j") return [...expressions, targetOf(value, rest)];
    if (option === "-p") protocol = PROTOCOL_NAMES[value] ?? value;
    const op = words[at - 1] === "!" ? "!=" : "==";
    if (option === "--comment") at += 1;
    else if (option.startsWith("-")) expressions.push(...expressionOf(option, value, op, { family, protocol }));
  }
  return expressions;
}

const PROTOCOL_NAMES: Readonly<Record<string, string>> = { 6: "tcp", 17: "udp" };
/** Match modules that test nothing beyond their options. */
const PLAIN_MODULES = ["tcp", "udp", "icmp", "icmp6", "multiport", "conntrack", "state", "comment", "addrtype"];

function expressionOf(
  option: string,
  value: string,
  op: "==" | "!=",
  { family, protocol }: { family: string; protocol: string },
): Expression[] {
  const match = (left: unknown, right: unknown): Expression[] => [{ match: { op, left, right } }];
  const unknown = [{ unknown: option }];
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
      return match({ payload: { protocol, field: "dport" } }, { set: portsFrom(value) });
    case "--icmp-type":
    case "--icmpv6-type":
      return /^\d+$/.test(value) && value !== "255"
        ? match({ payload: { protocol: option.slice(2, -5), field: "type" } }, ECHO_TYPES.get(value) ?? value)
        : unknown;
    case "--ctstate":
    case "--state":
      return value.includes("SNAT")
        ? unknown
        : match({ ct: { key: "state" } }, { set: value.toLowerCase().split(",") });
    case "--dst-type":
      // Docker forwards its published ports only for the host's own addresses.
      return value === "LOCAL" ? match({ destination: "type" }, "local") : unknown;
    case "-m":
      return PLAIN_MODULES.includes(value) ? [] : unknown;
    case "-g":
      return [{ goto: { target: value } }];
  }
  return unknown;
}

const VERDICTS = ["ACCEPT", "DROP", "REJECT", "RETURN", "SNAT", "MASQUERADE"];
/** Targets that do not affect any known option. */
const HARMLESS = ["LOG", "NFLOG", "MARK", "CONNMARK", "TCPMSS", "CHECKSUM"];

function targetOf(target: string, options: readonly string[]): Expression {
  if (VERDICTS.includes(target)) return { [target.toLowerCase()]: null };
  const isHelper = target === "CT" && options.length === 2 && options[0] === "--helper";
  return isHelper || HARMLESS.includes(target) ? { counter: null } : { jump: { target } };
}

const linkPattern = (value: string): string => value.replace(/\+$/, "*");

function portsFrom(value: string): unknown[] {
  return value.split(",").map((part) => {
    const [low = "", high] = part.split(":");
    return high === undefined ? Number(low) : { range: [Number(low), Number(high)] };
  });
}
