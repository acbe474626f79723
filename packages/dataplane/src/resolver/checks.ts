/** Decides which servers the resolver probes, and which faults follow from the results. Pure. */

import { type Fault, fault } from "@arctic/core/faults";
import { formatAddress, isInCidr, parseAddress, parseCidr } from "../addresses/cidr.ts";
import { profileOf } from "../base/path-profiles.ts";
import { CHECKS_TIMING } from "../base/timing/resolver.ts";
import type { PlanForward } from "../contract/dns/resolver.ts";
import { type PlanResolver, RESOLVER_PORT } from "../contract/dns/resolver.ts";
import type { HostFaultCode } from "../contract/inspection.ts";
import { isMeteredPath, type NetworkPlan, type PlanPeer, type PlanRoute } from "../contract/plan.ts";
import { atOtherSites, routeTableOf } from "../contract/route-table.ts";
import type { LanAddress } from "../gateway/routing/resolver-addresses.ts";
import type { Probe, ProbeOutcome } from "./canary-probes.ts";
import { canaryIn } from "./configuration.ts";

/** A longer list would not fit into a gossiped fault. */
const MAX_DOMAINS_IN_ADVICE = 4;

/** A probe, and the fault that its outcome means. */
export interface Check extends Probe {
  faultOf(outcome: ProbeOutcome | undefined): Fault<HostFaultCode> | undefined;
}

/** What the resolver serves on this host, and how it checks the servers of forwarded domains. */
export interface Forwarding {
  readonly served: PlanResolver;
  readonly checks: readonly Check[];
  readonly faults: readonly Fault<HostFaultCode>[];
}

/**
 * @param reachesOtherSites whether Arctic carries the traffic of this host's own programs. If not, the servers at other
 * sites are left out, because their queries would take the default route unencrypted.
 */
export function forwardingOf(plan: NetworkPlan, resolver: PlanResolver, reachesOtherSites: boolean): Forwarding {
  const isHere = (server: string): boolean => plan.access?.networks.some(({ cidr }) => isIn(cidr, server)) === true;
  const wanted = resolver.forwards.filter(({ domain }) => domain !== resolver.domain);
  const forwards = wanted.map((one) => (reachesOtherSites ? one : { ...one, servers: one.servers.filter(isHere) }));
  const table = routeTableOf(plan);
  const checks = forwards.flatMap(({ domain, servers }) =>
    servers.map((server): Check => {
      const gateways = isHere(server) ? [] : gatewaysOf(server, plan);
      const isMetered = gateways.some((peer) => isMeteredPath(plan, peer));
      // Every gateway reports the address that the policy names.
      const address = parseAddress(server);
      const facts = { domain, server: address ? formatAddress(atOtherSites(table, address)) : server };
      const down = fault("forwarder_down", { ...facts, via: gateways[0]?.peer_id ?? "" });
      const loop = fault("dns_loop", { cause: "domain", ...facts });
      return {
        server,
        canary: canaryIn(domain),
        everyMs: profileOf({ isMetered }).dnsProbeEveryMs,
        faultOf: (outcome) => (outcome === "silent" ? down : outcome === "forwards" ? loop : undefined),
      };
    }),
  );
  const faults = wanted
    .filter(({ servers }) => !reachesOtherSites && servers.length > 0 && !servers.some(isHere))
    .map(({ domain }) => fault("resolver_failed", { cause: "own_traffic_off", domain }));
  return { served: { ...resolver, forwards }, checks, faults };
}

/** Checks whether the program that has port 53 forwards the cluster's domain to the resolver. */
export function takenPortChecks({ domain, forwards }: PlanResolver, taken: readonly LanAddress[]): Check[] {
  const isElsewhere = ({ servers }: PlanForward) =>
    !taken.some(({ address }) => servers.includes(formatAddress(address)));
  const domains = [domain, ...forwards.filter(isElsewhere).map((forward) => forward.domain)]
    .slice(0, MAX_DOMAINS_IN_ADVICE)
    .join(" ");
  const addresses = taken.map(({ address }) => address).sort((a, b) => a.family - b.family);
  return addresses.slice(0, 1).map((own) => {
    const address = formatAddress(own);
    const found = fault("resolver_port_taken", { address, domains, port: String(RESOLVER_PORT) });
    return {
      server: address,
      canary: canaryIn(domain),
      everyMs: CHECKS_TIMING.localProbeEveryMs,
      faultOf: (outcome) => (outcome === undefined || outcome === "forwards" ? undefined : found),
    };
  });
}

/** The probes that find the host's resolvers that forward public names back to this resolver. */
export function upstreamProbes(servers: readonly string[], canary: string, isMetered: boolean): Probe[] {
  const everyMs = profileOf({ isMetered }).dnsProbeEveryMs;
  return servers.map((server) => ({ server, canary, everyMs }));
}

/** Returns the peers through which this host reaches a server. */
function gatewaysOf(server: string, { peers, services }: NetworkPlan): PlanPeer[] {
  const leadsThere = ({ dest_cidr = "" }: PlanRoute): boolean => !dest_cidr.endsWith("/0") && isIn(dest_cidr, server);
  const entries = services.filter(({ role, routes }) => role === "entry" && routes.some(leadsThere));
  return peers.filter((peer) => entries.some(({ peer_id }) => peer_id === peer.peer_id));
}

function isIn(cidrText: string, addressText: string): boolean {
  const cidr = parseCidr(cidrText);
  const address = parseAddress(addressText);
  return cidr !== undefined && address !== undefined && isInCidr(cidr, address);
}

/**
 * Asks the resolver as a client does, for one name in every zone and for a public name.
 * @param server the address at which clients ask
 * @param upstreams empty if this site has never resolved a public name, as without a connection to the internet
 */
export function clientChecks(
  { served, checks }: Forwarding,
  server: string,
  upstreams: readonly string[],
  everyMs: number,
): Check[] {
  const check = (canary: string, expected: ProbeOutcome, found: Fault<HostFaultCode>, pauseMs: number): Check => ({
    server,
    canary,
    everyMs: pauseMs,
    faultOf: (outcome = expected) => (outcome === expected ? undefined : found),
  });
  const ofZones = served.forwards.flatMap(({ domain }) => {
    const pauses = checks.filter(({ canary }) => canary === canaryIn(domain)).map((one) => one.everyMs);
    const found = fault("resolver_failed", { cause: "zone_fails", domain });
    return pauses.length === 0 ? [] : check(`_arctic-check.${domain}`, "answers", found, Math.max(...pauses));
  });
  const ofPublic = fault("resolver_failed", { cause: "upstreams_fail", servers: upstreams.join(", ") });
  return [
    check(
      canaryIn(served.domain),
      "forwards",
      fault("resolver_failed", { cause: "wrong_answer", server }),
      CHECKS_TIMING.localProbeEveryMs,
    ),
    ...(upstreams.length === 0 ? [] : [check(PUBLIC_NAME, "answers", ofPublic, everyMs)]),
    ...ofZones,
  ];
}

/** A name that does not exist, and so is never cached. */
const PUBLIC_NAME = "_arctic-check.example.org";
