import { type Chain, type Hook, PRIORITY } from "../../nftables/nft-objects.ts";

/**
 * The base chains of the host's table. Each base chain is a stage, which only jumps to its steps in the order given
 * here. A step is a regular chain that one feature contributes. docs/host-ruleset.md explains each stage and step.
 *
 * A step drops a packet, translates it, or returns. Only the last step of a stage may `accept`, because accepting skips
 * the later steps.
 */

/** A marker in a stage's list of steps. Bridged frames and the packets of a VRF skip the steps that follow it. */
export const BYSTANDERS = "bystanders";

/** Before the chains of all other programs. */
const FIRST = -450;
/** After the chains of all other programs. */
const LAST = 450;

interface Stage extends Hook {
  readonly name: string;
  readonly steps: readonly string[];
}

/** The stages, in the order in which packets pass them. No two stages of a hook have the same priority. */
export const STAGES = [
  {
    name: "prerouting_first",
    hook: "prerouting",
    type: "filter",
    priority: FIRST,
    steps: ["veth_arrived", "tunnel_fragments"],
  },
  // Two tables have a return path. Separate stages make both tables' zone exceptions run before either table sets the
  // zone.
  {
    name: "prerouting_no_zone",
    hook: "prerouting",
    type: "filter",
    priority: PRIORITY.conntrack - 2,
    steps: ["veth_zoneless", "udp_tracked"],
  },
  {
    name: "prerouting_zone",
    hook: "prerouting",
    type: "filter",
    priority: PRIORITY.conntrack - 1,
    steps: ["veth_zone"],
  },
  {
    name: "prerouting_tracked",
    hook: "prerouting",
    type: "filter",
    priority: PRIORITY.conntrack + 10,
    steps: ["device_ipv6", "own_source_forged", "tcp_answers"],
  },
  {
    name: "prerouting_draining",
    hook: "prerouting",
    type: "filter",
    priority: PRIORITY.mangle,
    steps: ["former_workers"],
  },
  { name: "prerouting_nat", hook: "prerouting", type: "nat", priority: PRIORITY.dstnat + 10, steps: ["udp_answered"] },
  {
    name: "prerouting_last",
    hook: "prerouting",
    type: "filter",
    priority: LAST,
    steps: ["outside", "veth_return", "untracked_return", "device_marks"],
  },
  // This stage reads the mark that the next stage clears.
  { name: "input_marked", hook: "input", type: "filter", priority: FIRST - 1, steps: ["device_unmarked"] },
  {
    name: "input_first",
    hook: "input",
    type: "filter",
    priority: FIRST,
    steps: ["clear_marks", "port_forwards", "device_input"],
  },
  { name: "input_filtered", hook: "input", type: "filter", priority: PRIORITY.filter + 50, steps: ["stun_in"] },
  { name: "input_nat", hook: "input", type: "nat", priority: PRIORITY.srcnat + 10, steps: ["veth_to_host"] },
  {
    name: "forward_first",
    hook: "forward",
    type: "filter",
    priority: FIRST,
    steps: ["clear_marks", BYSTANDERS, "forwarded", "reply_guard", "passing", "outdated_connections", "device_forward"],
  },
  {
    name: "forward_last",
    hook: "forward",
    type: "filter",
    priority: LAST,
    steps: [BYSTANDERS, "udp_timeout", "datagrams"],
  },
  { name: "output_raw", hook: "output", type: "filter", priority: PRIORITY.raw, steps: ["stun_out"] },
  // NAT reroutes the packet, and drops it if the host has no route to the client. The return path therefore also runs
  // before NAT.
  {
    name: "output_tracked",
    hook: "output",
    type: "route",
    priority: PRIORITY.dstnat - 10,
    steps: ["trace_sent", BYSTANDERS, "veth_own_return"],
  },
  {
    name: "output_last",
    hook: "output",
    type: "route",
    priority: LAST,
    steps: [
      BYSTANDERS,
      "device_shared_address",
      "own_outside",
      "own_sent",
      "veth_own_return",
      "own_untracked_return",
      "own_errors",
    ],
  },
  {
    name: "postrouting_first",
    hook: "postrouting",
    type: "filter",
    priority: FIRST,
    steps: [
      "clear_marks",
      "veth_routed",
      "trace_answered",
      BYSTANDERS,
      "leaving",
      "untracked_routed",
      "device_routed",
      "outdated_flows",
    ],
  },
  // The first matching NAT rule wins. This stage therefore overrides the host's own source NAT, and the next stages
  // yield to it.
  {
    name: "postrouting_nat_before",
    hook: "postrouting",
    type: "nat",
    priority: PRIORITY.srcnat - 11,
    steps: ["network_source", "device_own_source", "keep_source"],
  },
  // Two tables have the next stage, and only one of them knows the host's addresses.
  {
    name: "postrouting_nat_lan",
    hook: "postrouting",
    type: "nat",
    priority: PRIORITY.srcnat + 9,
    steps: ["lan_masquerade"],
  },
  {
    name: "postrouting_nat_after",
    hook: "postrouting",
    type: "nat",
    priority: PRIORITY.srcnat + 10,
    steps: ["veth_masquerade", "device_tunnels"],
  },
  {
    name: "postrouting_last",
    hook: "postrouting",
    type: "filter",
    priority: LAST,
    steps: [BYSTANDERS, "network_transit", "entering_veth", "udp_asked", "answer_guard", "device_own"],
  },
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

export type StepName = Exclude<(typeof STAGES)[number]["steps"][number], typeof BYSTANDERS>;

/** The chain of a step. The stages that list its name jump to it. */
export const step = (name: StepName, rules: readonly string[]): Chain => ({ name, rules });

/** For each hook, the rules that let bridged frames and VRF packets leave a stage. */
export type Exemptions = Readonly<Partial<Record<Hook["hook"], readonly string[]>>>;

/**
 * Returns the base chains for the steps among the given chains, followed by the given chains. Stages without a step are
 * left out.
 */
export function withStages(chains: readonly Chain[], exemptions: Exemptions = {}): Chain[] {
  const present = new Set(chains.map(({ name }) => name));
  const stages = STAGES.flatMap(({ name, steps, ...hook }: Stage): Chain[] => {
    const used = steps.slice(0, steps.findLastIndex((one) => present.has(one)) + 1);
    const rules = used.flatMap((one) => {
      if (one === BYSTANDERS) return exemptions[hook.hook] ?? [];
      return present.has(one) ? [`jump ${one}`] : [];
    });
    return rules.length === 0 ? [] : [{ name, hook, rules }];
  });
  return [...stages, ...chains];
}
