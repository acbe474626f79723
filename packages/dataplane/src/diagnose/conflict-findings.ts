import { TPROXY_MARK } from "../planning/mark.ts";
import { VXLAN_PORT, VXLAN_PREFIX } from "../planning/names.ts";
import { droppingChain, type Probe } from "./firewall-walk.ts";
import type { ForeignChain } from "./foreign-ruleset.ts";

/** A conflict with other programs' rules or settings, and how to resolve it. */
export interface Finding {
  /** The affected traffic: TCP or everything except TCP. `speed`: it only slows TCP down. `nothing`: for information only. */
  readonly part: "tcp" | "tunnel" | "speed" | "nothing";
  /** For a person: where the conflict is, what it stops, and the line to change. */
  readonly text: string;
}

export interface ConflictInput {
  readonly chains: readonly ForeignChain[];
  /** Links of the host by which clients and servers may be reached. */
  readonly links: readonly string[];
  /** Those of them that are bridges. */
  readonly bridges: readonly string[];
  /** Active settings that send bridged packets through the firewall, such as `net.bridge.bridge-nf-call-iptables`. */
  readonly bridgeFilters: readonly string[];
  readonly pegasusPort: number;
  readonly tunnelPort: number;
  /** The WireGuard interface, on which the tunnels' frames arrive at the host. */
  readonly tunnelInterface: string;
  /** The VXLAN devices of the peers. */
  readonly tunnels: readonly string[];
  readonly hasExit: boolean;
  readonly hasEntry: boolean;
  /** `net.ipv4.conf.all.rp_filter`. */
  readonly reversePathFilter: string | undefined;
  readonly hasDefaultRoute: boolean;
  /** The place where a setting is made, as `FILE, line N`. Undefined if no file contains it. */
  settingIn(name: string): string | undefined;
  /** Whether Pegasus' links can use BBR. */
  readonly hasBbr: boolean;
  /** Peers whose route leads through another program's tunnel. */
  readonly peersBehindVpn: readonly { readonly peer: string; readonly address: string; readonly link: string }[];
}

/** Pure; the same input gives the same findings in the same order. */
export function findingsFrom(input: ConflictInput): Finding[] {
  return [
    ...(input.hasEntry ? [...capturedFindings(input), ...bridgeFindings(input)] : []),
    ...(input.hasExit ? linkFindings(input) : []),
    ...(input.tunnels.length > 0 ? tunnelFindings(input) : []),
    ...reversePathFindings(input),
    ...(input.hasBbr ? [] : [NO_BBR]),
    ...vpnFindings(input),
  ];
}

const NO_BBR: Finding = {
  part: "speed",
  text: "TCP over long or lossy paths is slow, because this kernel has no BBR: install a kernel with the module tcp_bbr (Debian's has it) and restart arctic-dataplane",
};

/** TPROXY delivers connections to the host itself, so its input rules apply to them. */
function capturedFindings(input: ConflictInput): Finding[] {
  return dropFindings(input, "input", "tcp", { protocol: "tcp", mark: TPROXY_MARK }, "captured TCP connections", [
    {
      nft: `meta mark and 0xf == 0x${TPROXY_MARK.toString(16)} accept`,
      iptables: `-m mark --mark 0x${TPROXY_MARK.toString(16)}/0xf -j ACCEPT`,
    },
  ]);
}

/** With such a setting, TPROXY assigns a connection to Pegasus while its packets are in the bridge. The kernel then loses the assignment. */
function bridgeFindings(input: ConflictInput): Finding[] {
  if (input.bridges.length === 0) return [];
  return input.bridgeFilters.map((name) => ({
    part: "tcp",
    text: `${name} is 1, so connections from clients behind the bridge ${input.bridges.join(", ")} cannot be captured; ${changeText(input, name, "0")}`,
  }));
}

function linkFindings(input: ConflictInput): Finding[] {
  const { pegasusPort: port } = input;
  const probe = { protocol: "tcp", mark: 0, port } as const;
  return dropFindings(input, "input", "tcp", probe, `the links of other hosts on TCP port ${port}`, [
    { nft: `tcp dport ${port} accept`, iptables: `-p tcp --dport ${port} -j ACCEPT` },
  ]);
}

function tunnelFindings(input: ConflictInput): Finding[] {
  const { tunnelPort: port } = input;
  const tunnel = input.tunnels[0] ?? "";
  const rules = [
    { nft: `iifname "${VXLAN_PREFIX}*" accept`, iptables: `-i ${VXLAN_PREFIX}+ -j ACCEPT` },
    { nft: `oifname "${VXLAN_PREFIX}*" accept`, iptables: `-o ${VXLAN_PREFIX}+ -j ACCEPT` },
  ];
  const what = "packets into and out of the tunnels";
  return [
    ...dropFindings(
      input,
      "input",
      "tunnel",
      { protocol: "udp", mark: 0, port },
      `the tunnel's packets on UDP port ${port}`,
      [{ nft: `udp dport ${port} accept`, iptables: `-p udp --dport ${port} -j ACCEPT` }],
    ),
    ...dropFindings(
      input,
      "input",
      "tunnel",
      { protocol: "udp", mark: 0, port: VXLAN_PORT, inLink: input.tunnelInterface },
      `packets from WireGuard on ${input.tunnelInterface}`,
      [{ nft: `iifname "${input.tunnelInterface}" accept`, iptables: `-i ${input.tunnelInterface} -j ACCEPT` }],
    ),
    ...(input.hasEntry
      ? dropFindings(input, "forward", "tunnel", { protocol: "udp", mark: 0, outLink: tunnel }, what, rules)
      : []),
    ...(input.hasExit && !input.hasEntry
      ? dropFindings(input, "forward", "tunnel", { protocol: "udp", mark: 0, inLink: tunnel }, what, rules)
      : []),
  ];
}

/** A rule that accepts something, in the syntax of both tools. */
interface AcceptRule {
  readonly nft: string;
  readonly iptables: string;
}

type Pattern = Omit<Probe, "family" | "inLink"> & { readonly inLink?: string };

/** Reports a chain that drops the probe on every link of the host, in either family. */
function dropFindings(
  input: ConflictInput,
  hook: "input" | "forward",
  part: Finding["part"],
  pattern: Pattern,
  what: string,
  rules: readonly AcceptRule[],
): Finding[] {
  const droppers = ([4, 6] as const).flatMap((family): ForeignChain[] => {
    const dropped = input.links.map((link) => {
      const inLink = pattern.inLink ?? link;
      const outLink = pattern.outLink ?? (hook === "forward" ? link : undefined);
      return droppingChain(input.chains, hook, { ...pattern, family, inLink, outLink });
    });
    const first = dropped[0];
    return first === undefined || dropped.includes(undefined) ? [] : [first];
  });
  const named = new Map(droppers.map((chain) => [`${chain.tool} ${chain.family} ${chain.table} ${chain.name}`, chain]));
  return [...named.values()].map((chain) => ({ part, text: dropText(chain, input.chains, what, rules) }));
}

function dropText(
  chain: ForeignChain,
  chains: readonly ForeignChain[],
  what: string,
  rules: readonly AcceptRule[],
): string {
  const { tool, family, table, name } = chain;
  // Docker reserves this chain for the host's owner and evaluates it first.
  const isDocker = chains.some(
    (one) => one.tool === tool && one.table === table && one.family === family && one.name === "DOCKER-USER",
  );
  const into = isDocker && chain.hook === "forward" ? "DOCKER-USER" : name;
  const commands = rules.map(({ nft, iptables }) =>
    tool === "nft"
      ? `nft insert rule ${family} ${table} ${into} ${nft}`
      : `${family === "ip" ? "iptables" : "ip6tables"}-legacy -I ${into} ${iptables}`,
  );
  const how = chain.dropsByPolicy ? "drops by its policy" : "drops at its end";
  const listed = tool === "nft" ? "" : ", which iptables-legacy lists,";
  return `the firewall's chain ${name} of table ${family} ${table}${listed} ${how} ${what}; add to its own configuration, so that it stays: ${commands.join("; ")}`;
}

/** The kernel uses the larger value of `all` and the link. Only 0 accepts a source without a route back. */
function reversePathFindings(input: ConflictInput): Finding[] {
  const name = "net.ipv4.conf.all.rp_filter";
  if (input.tunnels.length === 0 || input.hasDefaultRoute) return [];
  if (input.reversePathFilter === undefined || input.reversePathFilter === "0") return [];
  return [
    {
      part: "tunnel",
      text: `${name} is ${input.reversePathFilter} and this host has no default route, so it drops packets from a tunnel if it has no route to their source; ${changeText(input, name, "0")}`,
    },
  ];
}

function changeText(input: ConflictInput, name: string, value: string): string {
  const place = input.settingIn(name);
  return place === undefined
    ? `put "${name} = ${value}" into /etc/sysctl.d/60-arctic.conf and run: sysctl -w ${name}=${value}`
    : `it is set in ${place}: write "${name} = ${value}" there and run: sysctl -w ${name}=${value}`;
}

function vpnFindings({ peersBehindVpn }: ConflictInput): Finding[] {
  return peersBehindVpn.map(({ peer, address, link }) => ({
    part: "nothing",
    text: `the way to ${peer} (${address}) leads through ${link}, another program's tunnel, and fails if that tunnel fails; bypass it with a route: ip route add ${address} via GATEWAY`,
  }));
}
