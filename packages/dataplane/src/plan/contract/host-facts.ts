import { formatAddress, type IpAddress, networkOf, Prefixes, parseAddress, single } from "../../base/addresses/cidr.ts";
import type { GatewayReport, SiteReport } from "./gateway-report.ts";
import type { ExitPolicy } from "./plan.ts";

/** What a decision needs to know about the host. */
export interface HostFacts {
  /** Whether the address is the host's own, or the broadcast address of one of its interfaces. */
  isHostAddress(address: IpAddress): boolean;
  /** Whether the address is the broadcast address of one of the host's interfaces. */
  isBroadcast?(address: IpAddress): boolean;
  /** Whether the address belongs to a network that the host is connected to. */
  isNeighbour(address: IpAddress): boolean;
  readonly connected: Prefixes;
  readonly lans: Prefixes;
  readonly portForwards: readonly string[];
  readonly policy: ExitPolicy;
  /** The host's networks that carry no traffic. */
  readonly refusals: GatewayReport["faults"];
  /** The cluster's own ports. They only make the reason for a refusal more specific. */
  readonly clusterPorts?: readonly number[];
}

/** Builds the facts from a gateway's report. A missing field imposes no restriction. */
export function hostFactsOf(
  report: Partial<SiteReport> & { readonly exit_policy?: ExitPolicy | undefined } = {},
): HostFacts {
  const { links = [], lans = [], faults = [], exit_policy = { allowHost: [], allow: [], sources: [] } } = report;
  const cidrs = links.flatMap(({ addresses }) => addresses);
  const networks = cidrs.flatMap((cidr) => networkOf(cidr) ?? []);
  const broadcasts = networks
    .filter(({ family, prefix }) => family === 4 && prefix < 31)
    .map(({ family, network, prefix }) => ({ family, value: network | ((1n << BigInt(32 - prefix)) - 1n) }));
  const own = new Set([...unicastAddressesOf({ links }), ...broadcasts].map(formatAddress));
  const connected = new Prefixes(networks);
  return {
    isHostAddress: (one) => own.has(formatAddress(one)),
    isBroadcast: (one) => broadcasts.some(({ family, value }) => family === one.family && value === one.value),
    isNeighbour: (one) => connected.longestAround(single(one)) !== undefined,
    connected,
    portForwards: report.port_forwards ?? [],
    policy: exit_policy,
    lans: new Prefixes(lans.flatMap((cidr) => networkOf(cidr) ?? [])),
    refusals: faults.filter(({ code }) => code === "no_route" || code === "no_namespace"),
  };
}

/** Returns the addresses of the host's interfaces. */
export function unicastAddressesOf({ links }: Pick<SiteReport, "links">): IpAddress[] {
  return links.flatMap(({ addresses }) => addresses).flatMap((cidr) => parseAddress(cidr.replace(/\/.*/, "")) ?? []);
}
