/** The part of the plan that configures this host's DNS resolver. */
import * as z from "zod";

/** A name that is safe in the resolver's configuration. */
const dnsName = z.string().regex(/^[a-z0-9][a-z0-9.-]{0,62}$/);
const fullName = z.string().regex(/^(\*\.)?[a-z0-9][a-z0-9.-]{0,252}$/);
const address = z.union([z.ipv4(), z.ipv6()]);

/** All addresses are as clients at this site use them. */
export const planResolverSchema = z.strictObject({
  /** The cluster's domain. Unknown names in it go upstream, unless its first label is `arctic`. */
  domain: dnsName,
  /** The servers, devices and gateways, without the domain. If names share an address, the first one is its PTR record. */
  records: z.array(z.strictObject({ name: dnsName, addresses: z.array(address) })),
  /** Full names and wildcards, which override only themselves. */
  aliases: z.array(z.strictObject({ name: fullName, addresses: z.array(address) })).optional(),
  /** The peers' host names in forwarded domains. They go upstream while their domain's servers are dead. */
  endpoints: z.array(fullName).optional(),
  /** The LANs that the resolver has served, and that are no longer networks. */
  former_lans: z.array(z.union([z.cidrv4(), z.cidrv6()])).optional(),
  /** Present if the resolver serves no LAN. */
  only_devices: z.literal(true).optional(),
  /** Present if some devices get only public names, and the cluster's `names` that a sign-in needs. */
  restricted: z.strictObject({ clients: z.array(z.cidrv4()), names: z.array(fullName) }).optional(),
  forwards: z.array(
    z.strictObject({
      domain: dnsName,
      /** If the list is empty, queries for the domain fail. They never go to the host's upstream resolvers. */
      servers: z.array(address),
      /** The networks whose reverse zones the servers also answer for. */
      reverse: z.array(z.union([z.cidrv4(), z.cidrv6()])),
      /** Translates the IPv4 addresses in these servers' answers, and in no other answer. */
      aliases: z.array(z.strictObject({ real: z.cidrv4(), mapped: z.cidrv4() })),
    }),
  ),
});

export type PlanResolver = z.infer<typeof planResolverSchema>;
export type PlanForward = PlanResolver["forwards"][number];

export const resolverReportSchema = z.object({
  is_running: z.boolean(),
  /** In the order of use. */
  upstreams: z.array(z.string()),
  /** The addresses that have asked within the last day. */
  clients: z.array(z.string()),
});
export type ResolverReport = z.infer<typeof resolverReportSchema>;

/** The host's sets of the resolver's clients, without the number of the family. */
export const CLIENT_SET = "dns_clients";

export const DNS_PORT = 53;

/**
 * The port on which the resolver listens. The host's table redirects port 53 to it, so other programs can always bind
 * port 53. Owners name this port in their firewalls and in their own resolvers, so it never changes.
 */
export const RESOLVER_PORT = 61_053;

/** The loopback port of the DNS proxy behind dnsmasq. */
export const DNS_PROXY_PORT = 61_054;

/** Like {@link RESOLVER_PORT}, for the restricted clients. dnsmasq cannot answer clients differently, so they have their own. */
export const RESTRICTED_PORT = 61_055;

/** The resolver's address at every gateway. It equals core's `DEVICE_RESOLVER_ADDRESS`, and belongs to no interface. */
export const RESOLVER_ADDRESS = "198.19.0.53";
