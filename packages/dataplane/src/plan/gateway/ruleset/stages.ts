import { type Chain, type Hook, PRIORITY, targetsOf } from "../../nftables/nft-objects.ts";
import type { ShortCut, ShortCuts } from "./short-cuts.ts";

/**
 * The base chains of the host's tables. Each base chain is a stage, which runs its steps in the order given here. A step
 * is what one feature contributes. docs/reference/host-ruleset.md explains them.
 *
 * Every packet of the host pays for each stage of its hooks, and for each rule that it meets there. So stages are few, a step
 * names the packets that it concerns, and a short cut ends the stage for packets that no later step concerns.
 *
 * Only the last step of a stage may `accept`, because accepting skips the later steps.
 */

/** Before the chains of all other programs. */
const FIRST = -450;
/** After the chains of all other programs. */
const LAST = 450;

export interface Stage extends Hook {
  readonly name: string;
  /** Steps and short cuts. */
  readonly steps: readonly string[];
}

const stage = <const Step extends string>(
  name: `${Hook["hook"]}_${string}`,
  type: Hook["type"],
  priority: number,
  steps: readonly Step[],
) => ({ name, hook: name.slice(0, name.indexOf("_")) as Hook["hook"], type, priority, steps });

/** The stages of the table `arctic`, in the order in which packets pass them. */
export const STAGES = [
  stage("prerouting_first", "filter", FIRST, ["veth_arrived", "tunnel_fragments"]),
  stage("prerouting_zone", "filter", PRIORITY.conntrack - 1, ["udp_tracked", "veth_zone", "bridge_zone"]),
  stage("prerouting_tracked", "filter", PRIORITY.mangle, ["masqueraded_too_big", "former_workers"]),
  stage("prerouting_nat", "nat", PRIORITY.dstnat + 10, ["not_routed", "udp_answered", "resolver_queries"]),
  stage("prerouting_last", "filter", LAST, [
    "not_routed",
    "device_marks",
    "not_ours",
    "device_ipv6",
    "tcp_answers",
    "veth_return",
    "router_return",
    "own_source_forged",
    "outside",
    "veth_request",
    "untracked_return",
    "router_request",
  ]),
  stage("input_first", "filter", FIRST, [
    "clear_marks",
    "router_seen",
    "resolver_guard",
    "port_forwards",
    "device_input",
  ]),
  stage("input_filtered", "filter", PRIORITY.filter + 50, ["stun_in"]),
  stage("input_nat", "nat", PRIORITY.srcnat + 10, ["veth_to_host"]),
  stage("forward_first", "filter", FIRST, [
    "clear_marks",
    "not_routed",
    "forwarded",
    "leaving",
    "internet_ipv6",
    "not_ours",
    "routing_loops",
    "lan_answered",
    "reply_guard",
    "outdated_connections",
    "datagrams",
    "device_forward",
  ]),
  stage("output_raw", "filter", PRIORITY.raw, ["stun_out"]),
  // NAT reroutes a reply, and drops it if the host has no route to the client.
  stage("output_tracked", "route", PRIORITY.dstnat - 10, ["not_routed", "service_own_return"]),
  stage("output_nat", "nat", PRIORITY.dstnat + 10, ["resolver_own_queries"]),
  stage("output_last", "route", LAST, [
    "not_routed",
    "veth_own_return",
    "tunnel_sent",
    "trace_sent",
    "device_shared_address",
    "own_outside",
    "own_sent",
    "own_untracked_return",
    "own_errors",
  ]),
  // The kernel reroutes a packet at the end of the previous stage.
  stage("output_routed", "filter", LAST + 1, ["clear_marks"]),
  // The first matching NAT rule wins. This stage therefore overrides the host's own source NAT, and the next yields to it.
  stage("postrouting_nat_before", "nat", PRIORITY.srcnat - 11, [
    "network_source",
    "device_own_source",
    "keep_source",
    "container_source",
  ]),
  stage("postrouting_nat_after", "nat", PRIORITY.srcnat + 9, ["lan_masquerade", "veth_masquerade", "device_tunnels"]),
  stage("postrouting_last", "filter", LAST, [
    "not_ours",
    "veth_routed",
    "tunnel_sent",
    "not_routed",
    "trace_answered",
    "own_leaving",
    "outdated_flows",
    "network_transit",
    "answered",
    "untracked_routed",
    "device_routed",
    "entering_veth",
    "udp_asked",
    "lan_asked",
    "udp_timeout",
    "error_sources",
    "device_own",
  ]),
] as const satisfies readonly Stage[];

/** The stages of the table that survives a flush. */
export const KEPT_STAGES = [
  // Both tables remember exceptions to the zone, and both apply theirs before either sets the zone.
  stage("prerouting_zone", "filter", PRIORITY.conntrack - 2, ["veth_zone", "veth_arrived"]),
  // Only a flow's first packet passes a stage for NAT. This one precedes the host's own NAT, which would skip it.
  stage("prerouting_nat", "nat", PRIORITY.conntrack + 1, ["veth_first"]),
  stage("prerouting_last", "filter", LAST, ["not_ours", "veth_return", "veth_request"]),
  // This stage reads the mark that the other table clears.
  stage("input_first", "filter", FIRST - 1, ["device_unmarked", "clear_marks", "resolver_guard"]),
  stage("forward_first", "filter", FIRST, ["clear_marks", "not_routed", "internet_ipv6"]),
  stage("output_tracked", "route", PRIORITY.dstnat - 10, ["veth_own_return"]),
  // Only the other table knows the host's addresses, so it masquerades first.
  stage("postrouting_nat_after", "nat", PRIORITY.srcnat + 10, ["veth_masquerade"]),
  stage("postrouting_last", "filter", LAST, ["veth_routed", "answer_guard"]),
] as const satisfies readonly Stage[];

/**
 * The hook of the table `arctic_uplinks`. It runs before connection tracking, and before STUN packets get the tunnel's
 * port.
 */
export const STEERING_HOOK: Hook = { hook: "output", type: "route", priority: PRIORITY.raw - 10 };

/**
 * The hook of the table `arctic_repair`, which reroutes each duplicate. Connection tracking and NAT run later, and
 * treat a duplicate like its original.
 */
export const REPAIR_HOOK: Hook = { hook: "output", type: "route", priority: PRIORITY.raw - 5 };

export type StepName = Exclude<(typeof STAGES | typeof KEPT_STAGES)[number]["steps"][number], ShortCut>;

interface Step extends Chain {
  readonly when?: readonly string[];
}

/**
 * A step. Without rules it is left out.
 * @param when matches for the packets that the step concerns, which exclude each other. Default: all packets.
 */
export const step = (name: StepName, rules: readonly string[], ...when: string[]): Step => ({ name, rules, when });

/** A step needs a chain of its own if it has conditions, or ends early. */
const isInline = ({ when, rules }: Step): boolean =>
  when?.length === 0 && !rules.some((rule) => /\b(return|goto)\b/.test(rule));

function rulesInStage(one: Step): string[] {
  const { name, rules, when = [] } = one;
  if (rules.length === 0 || isInline(one)) return rules.map((rule) => `${rule} comment "${name}"`);
  return when.length === 0 ? [`jump ${name}`] : when.map((match) => `${match} jump ${name}`);
}

/** Returns the base chains for the steps among the given chains, and the chains that they use. Stages without a step are left out. */
export function withStages(stages: readonly Stage[], chains: readonly Step[], shortCuts: ShortCuts): Chain[] {
  const byName = new Map(chains.map((one) => [one.name, one]));
  const isUsed = (name: string): boolean => Boolean(byName.get(name)?.rules.length);
  const bases = stages.flatMap(({ name, steps, ...hook }): Chain[] => {
    const rules = steps.slice(0, steps.findLastIndex(isUsed) + 1).flatMap((one) => {
      const found = byName.get(one);
      return found === undefined ? (shortCuts[one as ShortCut]?.[hook.hook] ?? []) : rulesInStage(found);
    });
    return rules.length === 0 ? [] : [{ name, hook, rules }];
  });
  return reachedFrom(bases, byName);
}

/** The base chains, and every chain that their rules lead to. */
function reachedFrom(bases: readonly Chain[], byName: ReadonlyMap<string, Chain>): Chain[] {
  const reached = new Set(bases);
  for (const { rules } of reached) for (const name of rules.flatMap(targetsOf)) reached.add(byName.get(name) as Chain);
  return [...reached].map(({ name, hook, rules }) => ({ name, ...(hook && { hook }), rules }));
}
