import * as z from "zod";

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
