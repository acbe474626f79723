import * as z from "zod";

/**
 * A gateway's knowledge of its own site, beyond the plan. Agents gossip this report, so that every peer can decide a
 * flow as that gateway would, and so that the gateways of one network can compare which machines they reach.
 */

const address = z.union([z.ipv4(), z.ipv6()]);
const cidr = z.union([z.cidrv4(), z.cidrv6()]);

/** The machines that a gateway has probed in its networks that have several gateways. */
const probedSchema = z.object({ reached: z.array(address), missed: z.array(address) });
export type ProbedMachines = z.infer<typeof probedSchema>;

/** The latest probe results from the other gateways of this host's networks, except gateways that are down. */
export const gatewayRequestSchema = z.strictObject({ twins: z.array(probedSchema) });

/**
 * The reasons for which a gateway refuses one of its networks:
 * - `no_route`: only the default route leads there.
 * - `no_namespace`: the gateway cannot map the addresses.
 * - `link_down`: the network's interface is down.
 * - `twin_reaches_more`: the gateway has yielded to another gateway.
 */
export const NETWORK_FAULTS = ["no_route", "no_namespace", "link_down", "twin_reaches_more"] as const;
export type NetworkFaultCode = (typeof NETWORK_FAULTS)[number];

/**
 * What a data plane accepts in a plan. Each level includes the lower ones.
 * - 2: release 0.9.
 */
export const PLAN_LEVEL = 2;

/** Agents store the reports as records, so this schema also reads the reports that earlier releases wrote. */
export const gatewayReportSchema = z.object({
  /**
   * The host's interfaces. Each address includes its prefix length. An uplink has a default route, and no address in
   * any of the host's own networks. `has_router` marks the other interfaces with a default route.
   */
  links: z.array(
    z.object({
      name: z.string(),
      is_uplink: z.boolean(),
      has_router: z.boolean().optional(),
      addresses: z.array(cidr),
    }),
  ),
  /** The networks that the host reaches through interfaces other than its uplinks. */
  lans: z.array(cidr),
  /** Other programs' routes, except default routes and connected networks. Absent if there are none. */
  routes: z.array(z.object({ cidr, link: z.string(), via: z.string().optional() })).optional(),
  /** The uplinks' addresses. Clients that use this host for the internet can reach the port forwards on them. */
  port_forwards: z.array(address),
  /** The settings exit_allow_host, exit_allow and exit_sources. */
  exit_policy: z.object({
    allowHost: z.array(z.object({ cidr, protocol: z.string().optional(), port: z.int().optional() })),
    /** The setting host_rules. A stored report may lack it. */
    hostRules: z.boolean().optional(),
    allow: z.array(cidr),
    sources: z.array(cidr),
  }),
  /**
   * `cidr` is the network's real address range at its own site, and `reason` is the fault's sentence. `facts` may be
   * absent, for example if the report would not fit into one record.
   */
  faults: z.array(
    z.object({
      cidr,
      code: z.enum(NETWORK_FAULTS),
      facts: z.record(z.string(), z.string()).optional(),
      reason: z.string(),
    }),
  ),
  probed: probedSchema,
  /** The gateway's {@link PLAN_LEVEL}. A stored report may lack it. */
  plan_level: z.int().optional(),
  /** Set if the host has no dnsmasq, or none of its own resolvers has answered. */
  lacks_dns: z.boolean().optional(),
});
export type GatewayReport = z.infer<typeof gatewayReportSchema>;

/** The part of the report that is derived from the host's interfaces and routes. */
export type SiteReport = Pick<GatewayReport, "links" | "lans" | "routes" | "port_forwards" | "faults">;
