/**
 * Decides which rules this host's kernel allows, and leaves the others out. nft refuses a whole table for one such rule.
 *
 * In a user namespace, recent kernels refuse the payload statement, which writes a field of a packet's header
 * (`nft_payload_set_init`). They still allow NAT, marks, labels and the MSS option. A rule with a payload statement is
 * therefore optional: traffic must pass, and must stay protected, without it.
 *
 * The decision does not probe the kernel, because the host may load the saved table after a boot into a newer kernel.
 */

import type { HostConfig } from "../desired/host-info.ts";
import type { TableParts } from "../nftables/nft.ts";
import { type Chain, targetsOf } from "../nftables/nft-objects.ts";

export type Privileges = Pick<HostConfig, "isInUserNamespace">;

const HEADERS = "ether|vlan|arp|ip|ip6|icmp|icmpv6|igmp|th|tcp|udp|udplite|sctp|dccp|ah|esp|comp|gre";
/** A named field or a raw range of bits, followed by `set`. */
const PAYLOAD_STATEMENT = new RegExp(`(^| )((${HEADERS}) \\S+|@\\w+,\\d+,\\d+) set `);

/** Whether rules may write header fields. Only code that relies on the effect of such a rule needs to ask. */
export const allowsHeaderWrites = ({ isInUserNamespace }: Privileges): boolean => isInUserNamespace !== true;

/** Returns the rules that the kernel allows. */
export function allowedRules(rules: readonly string[], privileges: Privileges): readonly string[] {
  return allowsHeaderWrites(privileges) ? rules : rules.filter((rule) => !PAYLOAD_STATEMENT.test(rule));
}

/** Returns the table without the rules that the kernel refuses, and without the chains that only serve those rules. */
export function allowedTable(table: TableParts, privileges: Privileges): TableParts {
  if (allowsHeaderWrites(privileges)) return table;
  return { ...table, chains: pruned(table.chains, (rules) => allowedRules(rules, privileges)) };
}

/** Keeps the selected rules. If a chain thereby loses its effect, removes the chain and the rules that lead to it. */
function pruned(chains: readonly Chain[], select: (rules: readonly string[]) => readonly string[]): Chain[] {
  const kept: Chain[] = [];
  const removed = new Set<string>();
  for (const chain of chains) {
    const rules = select(chain.rules);
    if (rules.length < chain.rules.length && rules.every(onlyReturns)) removed.add(chain.name);
    else kept.push({ ...chain, rules });
  }
  if (removed.size === 0) return kept;
  return pruned(kept, (rules) => rules.filter((rule) => !targetsOf(rule).some((name) => removed.has(name))));
}

const onlyReturns = (rule: string): boolean => rule.endsWith(" return") && !/\b(set|update|add|delete|log) /.test(rule);
