import * as z from "zod";
import { formatAddress, type IpAddress, networkOf, Prefixes, parseAddress, single } from "../addresses/cidr.ts";
import type { ExitPolicy } from "./plan.ts";

/**
 * What a gateway knows about its own site, beyond the plan. Agents gossip it, so that every peer can decide a flow as that gateway
 * would, and so that the gateways of one network can compare whom they reach.
 */

const address = z.union([z.ipv4(), z.ipv6()]);
const cidr = z.union([z.cidrv4(), z.cidrv6()]);

/** The machines in networks with several gateways that a gateway has probed. */
const probedSchema = z.object({ reached: z.array(address), missed: z.array(address) });
export type ProbedMachines = z.infer<typeof probedSchema>;

/** The latest probes of the other gateways of this host's networks, without those that are down. */
export const gatewayRequestSchema = z.strictObject({ twins: z.array(probedSchema) });

/**
 * Why a gateway refuses one of its networks. `no_route`: only the default route leads there. `no_namespace`: it cannot map the
 * addresses. `link_down`: the network's link is down. `twin_reaches_more`: it has given way to another gateway.
 */
export const NETWORK_FAULTS = ["no_route", "no_namespace", "link_down", "twin_reaches_more"] as const;

export const gatewayReportSchema = z.object({
  /** The host's links. Each address has its prefix length. An uplink has a default route, and no address in a network of the host. */
  links: z.array(z.object({ name: z.string(), is_uplink: z.boolean(), addresses: z.array(cidr) })),
  /** The networks that the host reaches by other links than its uplinks. */
  lans: z.array(cidr),
  /** The uplinks' addresses. Clients of the internet reach their port forwards. */
  port_forwards: z.array(address),
  /** The settings exit_allow_host, exit_allow and exit_sources. */
  exit_policy: z.object({
    allowHost: z.array(z.object({ cidr, protocol: z.string().optional(), port: z.int().optional() })),
    allow: z.array(cidr),
    sources: z.array(cidr),
  }),
  /** By the network's addresses at its own site. The reason says what to do, for a person. */
  faults: z.array(z.object({ cidr, code: z.enum(NETWORK_FAULTS), reason: z.string() })),
  probed: probedSchema,
});
export type GatewayReport = z.infer<typeof gatewayReportSchema>;

/** The part of the report that follows from the host's links and routes. */
export type Site = Pick<GatewayReport, "links" | "lans" | "port_forwards" | "faults">;

/** What a decision needs to know about the host. */
export interface HostFacts {
  /** Whether the address is the host's own, or a broadcast address of its links. */
  isHostAddress(address: IpAddress): boolean;
  /** Whether the address belongs to a network that the host is connected to. */
  isNeighbour(address: IpAddress): boolean;
  readonly connected: Prefixes;
  readonly lans: Prefixes;
  readonly portForwards: readonly string[];
  readonly policy: ExitPolicy;
  /** The host's networks that carry no traffic. */
  readonly refusals: GatewayReport["faults"];
  /** They only make the reason of a refusal more specific. */
  readonly clusterPorts?: readonly number[];
}

/** What the report lacks restricts nothing. */
export function hostFactsOf(report: Partial<Site> & { readonly exit_policy?: ExitPolicy | undefined } = {}): HostFacts {
  const { links = [], lans = [], faults = [], exit_policy = { allowHost: [], allow: [], sources: [] } } = report;
  const cidrs = links.flatMap(({ addresses }) => addresses);
  const networks = cidrs.flatMap((cidr) => networkOf(cidr) ?? []);
  const broadcasts = networks
    .filter(({ family, prefix }) => family === 4 && prefix < 31)
    .map(({ family, network, prefix }) => ({ family, value: network | ((1n << BigInt(32 - prefix)) - 1n) }));
  const addresses = cidrs.flatMap((cidr) => parseAddress(cidr.replace(/\/.*/, "")) ?? []);
  const own = new Set([...addresses, ...broadcasts].map(formatAddress));
  const connected = new Prefixes(networks);
  return {
    isHostAddress: (one) => own.has(formatAddress(one)),
    isNeighbour: (one) => connected.longestAround(single(one)) !== undefined,
    connected,
    portForwards: report.port_forwards ?? [],
    policy: exit_policy,
    lans: new Prefixes(lans.flatMap((cidr) => networkOf(cidr) ?? [])),
    refusals: faults.filter(({ code }) => code === "no_route" || code === "no_namespace"),
  };
}
