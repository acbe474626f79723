import { type Chain, FAMILIES, FAMILY } from "../../nftables/nft-objects.ts";
import type { HostConfig } from "../../planning/host-info.ts";
import { HOST_MARK, LABEL } from "../../planning/mark.ts";
import type { Captures, ExemptEndpoint } from "../routing/captures.ts";
import { betweenSites, DEVICE_NAME, OUR_LINKS, setMark } from "./expressions.ts";
import { type Lookup, longestFirst, returnBy } from "./route-lookups.ts";
import { step } from "./stages.ts";

/**
 * The safeguard beside the routes: it drops a captured packet that does not go into the veth. It decides by addresses and
 * interfaces, so it also holds for untracked packets and for flows that are older than the plan. Connection tracking grants one
 * exception, for the replies of a connection that came by another interface, and never between two networks.
 */
export function leakGuard(lookups: readonly Lookup[], captures: Captures, config: HostConfig): Chain[] {
  const winners = returnBy(
    captures.hostRoutes,
    ({ network, isConnected }) => network.prefix + (isConnected ? 0.5 : -0.5),
  );
  const captured = (only: readonly Lookup[], verdict: (length: number) => string): string[] => [
    `oifname ${OUR_LINKS} return`,
    'oifname "lo" return',
    ...longestFirst([
      ...winners,
      ...only.map(({ length, match }) => ({ rank: length, rule: `${match} ${verdict(length)}` })),
    ]),
  ];
  const isBroadcast = "fib daddr type { broadcast, multicast } return";
  const unlessOutside = (verdict: string): string[] => [
    ...FAMILIES.map((family) => `${betweenSites(family)} ${verdict}`),
    `ct direction reply ct label ${LABEL.outside} return`,
    verdict,
  ];
  const own = (verdict: string): string[] =>
    config.capturesOwnTraffic ? [isBroadcast, ...clusterTraffic(captures, "own"), ...unlessOutside(verdict)] : [];
  const bySource = lookups.filter(({ hasSource, length }) => hasSource && length > 0);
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
    // A flowtable learns a flow's route in the hook `forward`. Its later packets meet no hook at all.
    step(
      "passing",
      captured(lookups, () => "goto forwarded_leak"),
    ),
    step(
      "leaving",
      captured(lookups, (length) => (length > 0 ? "goto leak" : "goto forwarded_leak")),
    ),
    // The kernel routes a datagram of an unbound socket before it has a source, so a rule by source misses it.
    { name: "own_rerouted", rules: own(setMark(HOST_MARK.veth)) },
    step(
      "own_sent",
      captured(bySource, () => "goto own_rerouted"),
    ),
  ];
}

/**
 * Connection tracking keeps the NAT that a flow's first packet got. So after a rule, a network or a device is deleted, a running
 * flow would take the default route and skip the site's NAT. These steps stop it until outdated-flows.ts has deleted its entry.
 */
export const OUTDATED_FLOW_STEPS: readonly Chain[] = [
  // The entries of TCP connections stay, so the client learns by a reset that it must connect again.
  step("outdated_connections", [
    `ct label ${LABEL.captured} oifname != ${OUR_LINKS} ct direction original ct state established meta l4proto tcp reject with tcp reset`,
  ]),
  step("outdated_flows", [
    `oifname ${OUR_LINKS} return`,
    'oifname "lo" return',
    `ct label ${LABEL.captured} ct direction original drop`,
    // The host's own errors about a device's flow go to the other end.
    `ct label ${LABEL.device} iifname != ${DEVICE_NAME} oifname != ${DEVICE_NAME} ct state new,established drop`,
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
 * A visiting device's tunnel is exempt from capture, so it takes the site's own uplink. A site whose internet goes through another
 * site may have no NAT for that.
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
