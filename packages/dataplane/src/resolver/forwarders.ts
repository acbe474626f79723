/** Probes the servers behind the resolver, so that it can leave out those that are dead or forward back to it. Pure. */

import { type Fault, fault } from "@arctic/core/faults";
import { formatAddress, isInCidr, parseAddress, parseCidr } from "../base/addresses/cidr.ts";
import { profileOf } from "../base/path-profiles.ts";
import type { HostFaultCode } from "../plan/contract/inspection.ts";
import { isMeteredPath, type NetworkPlan, type PlanPeer, type PlanRoute } from "../plan/contract/plan.ts";
import type { PlanResolver } from "../plan/contract/resolver.ts";
import { atOtherSites, routeTableOf } from "../plan/contract/route-table.ts";
import type { Probe, ProbeOutcome } from "./canary-probes.ts";
import { canaryIn, reverseZonesIn } from "./configuration.ts";

/** A probe, and the fault that its outcome means. */
export interface Check extends Probe {
  faultOf(outcome: ProbeOutcome | undefined): Fault<HostFaultCode> | undefined;
}

/** Asks a server whether it forwards one of its reverse zones back to Arctic. */
export interface ReverseCheck extends Probe {
  readonly zone: string;
  readonly fault: Fault<HostFaultCode>;
}

/** What the resolver serves on this host, and how it checks the servers of forwarded domains. */
export interface Forwarding {
  readonly served: PlanResolver;
  readonly checks: readonly Check[];
  readonly reverseChecks: readonly ReverseCheck[];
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
  // Every gateway reports the address that the policy names.
  const knownAs = (server: string): string => {
    const address = parseAddress(server);
    return address ? formatAddress(atOtherSites(table, address)) : server;
  };
  const checks = forwards.flatMap(({ domain, servers }) =>
    servers.map((server): Check => {
      const gateways = isHere(server) ? [] : gatewaysOf(server, plan);
      const isMetered = gateways.some((peer) => isMeteredPath(plan, peer));
      const facts = { domain, server: knownAs(server) };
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
  // A loop closes at the gateway to which a server forwards, which is nearly always at its own site. Other gateways check
  // only the zones of their own networks, so that their traffic does not grow with the cluster.
  const reverseChecks = checks.flatMap(({ server, canary, everyMs }) =>
    forwards
      .filter(({ domain }) => canaryIn(domain) === canary)
      .flatMap(({ domain, reverse }) => {
        const checked = reverse.filter(
          (cidr) => isHere(server) || plan.access?.networks.some((one) => one.cidr === cidr),
        );
        const found = fault("reverse_loop", { domain, server: knownAs(server) });
        return reverseZonesIn({ reverse: checked }).map((zone) => ({
          server,
          zone,
          canary: canaryIn(zone),
          everyMs,
          fault: found,
        }));
      }),
  );
  const faults = wanted
    .filter(({ servers }) => !reachesOtherSites && servers.length > 0 && !servers.some(isHere))
    .map(({ domain }) => fault("resolver_failed", { cause: "own_traffic_off", domain }));
  return { served: { ...resolver, forwards }, checks, reverseChecks, faults };
}

/** Asks each of the host's resolvers for a name. */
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
