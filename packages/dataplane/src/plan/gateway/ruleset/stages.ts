import { type HostLink, isPlainName, vrfsOf } from "../../desired/host-links.ts";
import { BRIDGE_ZONE, LABEL, VETH_ZONE } from "../../desired/mark.ts";
import { type Chain, type Hook, PRIORITY } from "../../nftables/nft-objects.ts";
import { linkSet, OUR_LINKS, VETH_NAME } from "./expressions.ts";

/**
 * The base chains of the host's table. Each base chain is a stage, which only jumps to its steps in the order given
 * here. A step is a regular chain that one feature contributes. docs/reference/host-ruleset.md explains each stage and step.
 *
 * A step drops a packet, translates it, or returns. Only the last step of a stage may `accept`, because accepting skips
 * the later steps.
 *
 * A stage may begin with short cuts. A short cut names a kind of known packet, and the only steps of the stage that can
 * affect such a packet. It therefore saves work, and never changes a verdict. A new step must be added to the short
 * cuts of its stage unless it ignores their packets.
 */

/** A marker in a stage's list of steps. Bridged frames and the packets of a VRF skip the steps that follow it. */
export const BYSTANDERS = "bystanders";

/** Before the chains of all other programs. */
const FIRST = -450;
/** After the chains of all other programs. */
const LAST = 450;

const IS_OPEN = "ct state established";

/** The kinds of packets that have short cuts. Nearly all packets belong to a flow that the host has seen before. */
const knownPackets = (tunnelPort: number) => ({
  /** Any packet of a flow that has had an answer. */
  answered: IS_OPEN,
  /** A TCP segment that neither opens nor resets its connection, and does not close its window. */
  segment: `${IS_OPEN} tcp flags & (syn | rst) == 0 tcp window != 0`,
  /** A datagram after the first. It need not have had an answer, because some UDP flows never get one. */
  datagram: "meta l4proto udp ct status confirmed",
  /** A tracked packet that has arrived at a LAN's interface, an uplink or the devices' interface. */
  trackedOutside: `iifname != ${VETH_NAME} ct state != untracked`,
  /** At the client's gateway: a request, and its reply. */
  request: `iifname != ${VETH_NAME} ct direction original ${IS_OPEN}`,
  replyFromVeth: `iifname ${VETH_NAME} ct direction reply ct label ${LABEL.captured}`,
  /** At the server's gateway: a request, and its reply. */
  requestFromVeth: `iifname ${VETH_NAME} ct direction original ${IS_OPEN} ct original zone ${VETH_ZONE} ct label ${LABEL.fromVeth}`,
  reply: `iifname != ${VETH_NAME} ct direction reply ct label ${LABEL.fromVeth}`,
  /** Any packet that is routed into the veth. It cannot leak, so the leak guard has nothing to check. */
  intoVeth: `oifname ${VETH_NAME} iifname != ${VETH_NAME}`,
  /** An encrypted packet that this host's WireGuard sends. It is exempt from capture, and so from the leak guard. */
  tunnelSent: `udp sport ${tunnelPort} iif 0`,
});

type Kind = keyof ReturnType<typeof knownPackets>;

interface Stage extends Hook {
  readonly name: string;
  readonly steps: readonly string[];
  /** For each kind of known packet, the steps that it still passes. The first kind that matches applies. */
  readonly shortCuts?: { readonly [One in Kind]?: readonly string[] };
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
    shortCuts: { trackedOutside: [] },
  },
  {
    name: "prerouting_zone",
    hook: "prerouting",
    type: "filter",
    priority: PRIORITY.conntrack - 1,
    steps: ["veth_zone", "bridge_zone"],
  },
  {
    name: "prerouting_tracked",
    hook: "prerouting",
    type: "filter",
    priority: PRIORITY.conntrack + 10,
    steps: ["device_ipv6", "own_source_forged", "tcp_answers", "masqueraded_too_big"],
    shortCuts: { segment: ["device_ipv6"], datagram: ["device_ipv6"] },
  },
  {
    name: "prerouting_draining",
    hook: "prerouting",
    type: "filter",
    priority: PRIORITY.mangle,
    steps: ["former_workers"],
  },
  {
    name: "prerouting_nat",
    hook: "prerouting",
    type: "nat",
    priority: PRIORITY.dstnat + 10,
    steps: [BYSTANDERS, "udp_answered", "resolver_queries"],
  },
  {
    name: "prerouting_last",
    hook: "prerouting",
    type: "filter",
    priority: LAST,
    steps: [
      BYSTANDERS,
      "outside",
      "veth_request",
      "veth_return",
      "untracked_return",
      "device_marks",
      "router_request",
      "router_return",
    ],
    shortCuts: {
      request: ["veth_return", "device_marks", "router_request"],
      reply: ["veth_return"],
      requestFromVeth: [],
      replyFromVeth: ["veth_return", "router_return"],
    },
  },
  // This stage reads the mark that the next stage clears.
  { name: "input_marked", hook: "input", type: "filter", priority: FIRST - 1, steps: ["device_unmarked"] },
  {
    name: "input_first",
    hook: "input",
    type: "filter",
    priority: FIRST,
    steps: ["clear_marks", "router_seen", "resolver_guard", "port_forwards", "device_input"],
  },
  { name: "input_filtered", hook: "input", type: "filter", priority: PRIORITY.filter + 50, steps: ["stun_in"] },
  { name: "input_nat", hook: "input", type: "nat", priority: PRIORITY.srcnat + 10, steps: ["veth_to_host"] },
  {
    name: "forward_first",
    hook: "forward",
    type: "filter",
    priority: FIRST,
    steps: [
      "clear_marks",
      BYSTANDERS,
      "lan_answered",
      "forwarded",
      "reply_guard",
      "passing",
      "outdated_connections",
      "device_forward",
    ],
    shortCuts: { intoVeth: ["clear_marks", "lan_answered", "device_forward"] },
  },
  {
    name: "forward_internet",
    hook: "forward",
    type: "filter",
    priority: FIRST + 1,
    steps: [BYSTANDERS, "internet_ipv6"],
  },
  {
    name: "forward_last",
    hook: "forward",
    type: "filter",
    priority: LAST,
    steps: [BYSTANDERS, "udp_timeout", "datagrams"],
    shortCuts: { answered: [] },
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
  { name: "output_nat", hook: "output", type: "nat", priority: PRIORITY.dstnat + 10, steps: ["resolver_own_queries"] },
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
    shortCuts: { tunnelSent: ["veth_own_return"] },
  },
  {
    name: "postrouting_first",
    hook: "postrouting",
    type: "filter",
    priority: FIRST,
    steps: [
      "clear_marks",
      "veth_routed",
      BYSTANDERS,
      "trace_answered",
      "leaving",
      "untracked_routed",
      "device_routed",
      "outdated_flows",
    ],
    shortCuts: {
      tunnelSent: ["clear_marks", "veth_routed", "device_routed"],
      intoVeth: ["clear_marks", "trace_answered", "device_routed"],
    },
  },
  // The first matching NAT rule wins. This stage therefore overrides the host's own source NAT, and the next stages
  // yield to it.
  {
    name: "postrouting_nat_before",
    hook: "postrouting",
    type: "nat",
    priority: PRIORITY.srcnat - 11,
    steps: ["network_source", "device_own_source", "keep_source", "container_source"],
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
    steps: [
      BYSTANDERS,
      "network_transit",
      "entering_veth",
      "udp_asked",
      "lan_asked",
      "answer_guard",
      "error_sources",
      "device_own",
    ],
    shortCuts: { answered: ["network_transit", "device_own"] },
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
 * Exempts packets that pass the host's IP hooks but not its routing: frames between two ports of a bridge (if
 * br_netfilter is loaded), and the packets of a VRF. They may have any address, including another site's, and the
 * safeguards must not drop them.
 */
export function bystanderExemptions(links: readonly HostLink[]): Exemptions {
  const bridges = links.filter(({ kind, name }) => kind === "bridge" && isPlainName(name));
  const vrfs = vrfsOf(links).map(({ name }) => name);
  const inVrfs = links.filter(({ name, master = name }) => isPlainName(name) && vrfs.includes(master));
  const toVrf = inVrfs.length === 0 ? [] : [`oifname ${names(inVrfs)} iifname != ${OUR_LINKS} return`];
  const crossing = bridges.map(({ name, mac }) => `iifname "${name}" oifname "${name}" ether daddr != ${mac} return`);
  // In postrouting, only a bridged frame has a link-layer header but no incoming interface.
  const leaving =
    bridges.length === 0 ? [] : [`oifname ${names(bridges)} iif 0 @ll,96,16 != 0 fib saddr type != local return`];
  const prerouting = bridges.length === 0 ? [] : [`ct zone ${BRIDGE_ZONE} return`];
  return { prerouting, forward: [...crossing, ...toVrf], output: toVrf, postrouting: [...leaving, ...toVrf] };
}

const names = (links: readonly HostLink[]): string => linkSet(links.map(({ name }) => name));

/**
 * Returns the base chains for the steps among the given chains, followed by the given chains. Stages without a step are
 * left out.
 */
export function withStages(chains: readonly Chain[], tunnelPort: number, exemptions: Exemptions = {}): Chain[] {
  const known = knownPackets(tunnelPort);
  const present = new Set(chains.map(({ name }) => name));
  const stages = STAGES.flatMap(({ name, steps, shortCuts = {}, ...hook }: Stage): Chain[] => {
    const used = steps.slice(0, steps.findLastIndex((one) => present.has(one)) + 1);
    const rules = used.flatMap((one) => {
      if (one === BYSTANDERS) return exemptions[hook.hook] ?? [];
      return present.has(one) ? [`jump ${one}`] : [];
    });
    const first = Object.entries(shortCuts).flatMap(([kind, only]) => {
      const kept = only.filter((one) => present.has(one));
      return rules.length > kept.length ? shortCutRules(known[kind as Kind], kept) : [];
    });
    return rules.length === 0 ? [] : [{ name, hook, rules: [...first, ...rules] }];
  });
  return [...stages, ...chains];
}

/** A `goto` from a base chain does not return, so the last step also ends the stage. */
function shortCutRules(match: string, steps: readonly string[]): string[] {
  if (steps.length === 0) return [`${match} accept`];
  return steps.map((name, at) => `${match} ${at === steps.length - 1 ? "goto" : "jump"} ${name}`);
}
