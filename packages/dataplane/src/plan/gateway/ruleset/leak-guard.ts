import type { HostConfig } from "../../desired/host-info.ts";
import { HOST_MARK, LABEL } from "../../desired/mark.ts";
import { type Chain, FAMILIES, FAMILY } from "../../nftables/nft-objects.ts";
import type { Captures, ExemptEndpoint } from "../routing/captures.ts";
import { type Lookup, longestFirst, returnBy } from "../routing/route-lookups.ts";
import { betweenSites, DEVICE_NAME, LEAVES, OUR_LINKS, setMark } from "./expressions.ts";
import { step } from "./stages.ts";

/**
 * A safeguard in addition to the routes: drops a captured packet that does not go into the veth. It matches on
 * addresses and interfaces, so it also covers untracked packets and flows that are older than the plan. The one
 * exception uses connection tracking: replies may pass if their connection arrived through another interface, unless it
 * is between two networks.
 */
export function leakGuard(
  lookups: readonly Lookup[],
  captures: Captures,
  hasDevices: boolean,
  config: HostConfig,
): Chain[] {
  const winners = returnBy(
    captures.hostRoutes,
    ({ network, isConnected }) => network.prefix + (isConnected ? 0.5 : -0.5),
  );
  const captured = (only: readonly Lookup[], verdict: (length: number) => string): string[] =>
    longestFirst([
      ...(only.length === 0 ? [] : winners),
      ...only.map(({ length, match }) => ({ rank: length, rule: `${match} ${verdict(length)}` })),
    ]);
  const isBroadcast = "fib daddr type { broadcast, multicast } return";
  const unlessOutside = (verdict: string): string[] => [
    ...FAMILIES.map((family) => `${betweenSites(family)} ${verdict}`),
    `ct direction reply ct label ${LABEL.outside} return`,
    verdict,
  ];
  const own = (verdict: string): string[] =>
    config.capturesOwnTraffic ? [isBroadcast, ...clusterTraffic(captures, "own"), ...unlessOutside(verdict)] : [];
  const bySource = lookups.filter(({ hasSource, length }) => hasSource && length > 0);
  const leaving = [
    ...(hasDevices ? [`ip daddr @devices4 oifname != ${DEVICE_NAME} drop`] : []),
    ...captured(lookups, (length) => (length > 0 ? "goto leak" : "goto forwarded_leak")),
  ];
  // The kernel routes a datagram from an unbound socket before it has a source, so a source-based routing rule misses
  // it. Mark it for rerouting. The label guards it, because NAT may have changed its source before `own_leaving`.
  const rerouting = [
    step(
      "own_sent",
      captured(bySource, () => "goto own_rerouted"),
      LEAVES,
    ),
    { name: "own_rerouted", rules: own("goto own_captured") },
    { name: "own_captured", rules: [`ct direction original ct label set ${LABEL.captured}`, setMark(HOST_MARK.veth)] },
  ];
  return [
    { name: "own_leak", rules: own("drop") },
    {
      name: "forwarded_leak",
      rules: [
        "fib saddr type local return",
        isBroadcast,
        ...clusterTraffic(captures, "forwarded"),
        ...unlessOutside("drop"),
      ],
    },
    { name: "leak", rules: ["fib saddr type local goto own_leak", "goto forwarded_leak"] },
    // Check in the `forward` hook, where a flowtable learns a flow's route. The flow's later packets bypass all hooks.
    step("leaving", leaving, LEAVES),
    step("own_leaving", leaving.length === 0 ? [] : [`iif 0 ${LEAVES} jump leaving`]),
    ...rerouting,
  ];
}

/**
 * Stops an outdated flow until outdated-flows.ts has deleted its conntrack entry. Connection tracking keeps the NAT
 * that a flow's first packet got. After a rule, a network or a device is deleted, a running flow would otherwise take
 * the default route and skip the site's NAT.
 */
export const OUTDATED_FLOW_STEPS: readonly Chain[] = [
  // The entries of TCP connections are not deleted, so send a reset that tells the client to reconnect.
  step("outdated_connections", [
    `ct label ${LABEL.captured} oifname != ${OUR_LINKS} ct direction original ct state established meta l4proto tcp reject with tcp reset`,
  ]),
  step("outdated_flows", [
    `ct label ${LABEL.captured} ct direction original ${LEAVES} drop`,
    // Let the host's own ICMP errors about a device's flow reach the other end.
    `ct label ${LABEL.device} iifname != ${DEVICE_NAME} oifname != ${DEVICE_NAME} ${LEAVES} ct state new,established drop`,
  ]),
];

/** Returns from the chain for the packets between the cluster's own programs, which keep their ordinary routes. */
export function clusterTraffic(captures: Captures, sender: "own" | "forwarded"): string[] {
  if (sender === "forwarded") return toEndpoints(captures, false);
  const ports = captures.ownPorts.map(({ protocol, port }) => `${protocol} . ${port}`);
  return [`meta l4proto . th sport { ${ports.join(", ")} } return`, ...toEndpoints(captures, true)];
}

function toEndpoints({ exempt }: Captures, isOwn: boolean): string[] {
  return endpointMatches(exempt.filter((one) => isOwn || !one.isOwnOnly)).map((match) => `${match} return`);
}

/**
 * Masquerades the tunnel of a visiting device. The tunnel is exempt from capture, so it takes the site's own uplink,
 * and a site that reaches the internet through another site may have no NAT there.
 */
export function deviceTunnelSteps({ exempt }: Captures): Chain[] {
  const matches = endpointMatches(exempt.filter(({ protocol }) => protocol === "udp"));
  const rules = [
    `oifname ${OUR_LINKS} return`,
    "fib saddr type local return",
    ...matches.map((match) => `${match} masquerade`),
  ];
  return matches.length === 0 ? [] : [step("device_tunnels", rules)];
}

function endpointMatches(endpoints: readonly ExemptEndpoint[]): string[] {
  return FAMILIES.flatMap((family) => {
    const own = endpoints.filter((one) => one.family === family);
    return [...Map.groupBy(own, ({ protocol }) => protocol ?? "{ tcp, udp }")].map(([protocols, alike]) => {
      const elements = alike.map(({ address, port }) => `${address} . ${port}`).join(", ");
      return `meta l4proto ${protocols} ${FAMILY[family].ip} daddr . th dport { ${elements} }`;
    });
  });
}
