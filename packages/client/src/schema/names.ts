/** Named servers, forwarded domains and the cluster domain. */

import { isAlias } from "@arctic/core/access";
import { parseAddress } from "@arctic/core/cidr";
import { DNS_LIMITS, fieldsOf, POLICY_FIELDS, readDnsName, readForwarder } from "@arctic/core/internal";
import { type Reading, readHost } from "@arctic/core/readers";
import * as z from "zod";
import { nextCursor, pageQuery, peerId, readBy, yesOrNo } from "./common/fields.ts";
import type { Operation } from "./common/operation.ts";
import { changed, policyDescription, read, type SchemasFor, unique, withoutReply, write } from "./common/policy.ts";

/** The name of a server or a domain. */
export const dnsName = readBy(readDnsName, z.string());

function readAddress(given: unknown): Reading<string> {
  const host = readHost(given);
  if (host.ok && parseAddress(host.value) !== undefined) return host;
  return { ok: false, problem: "is not an IP address without a prefix length, such as 10.1.0.10" };
}

function listUpTo(most: number, item: z.ZodType<string>): z.ZodArray<z.ZodType<string>> {
  return z.array(item).min(1, "is empty: list an address").max(most, `has more than ${most} items`);
}

function readAlias(given: unknown): Reading<string> {
  const value = String(given).trim().toLowerCase().replace(/\.$/, "");
  if (isAlias(value)) return { ok: true, value };
  return {
    ok: false,
    problem: "is not a full name of up to 63 characters, such as wiki.example.org or *.apps.example.org",
  };
}

export const serverInputSchema = z.strictObject({
  /** Addresses inside networks. In a mapped network, they are the mapped addresses. */
  addresses: listUpTo(DNS_LIMITS.addresses, readBy(readAddress, z.string())),
  /** Full names and wildcards that the resolvers answer with these addresses. */
  aliases: listUpTo(DNS_LIMITS.addresses, readBy(readAlias, z.string())).optional(),
  description: policyDescription,
} satisfies SchemasFor<typeof POLICY_FIELDS.server>);
export type ServerInput = z.infer<typeof serverInputSchema>;

/** Returns the server that a request describes, without its name. A server that was read is such a request, too. */
export function valueOfServer(input: ServerInput): ServerInput {
  return { ...fieldsOf(POLICY_FIELDS.server, input), addresses: unique(input.addresses) };
}

const serverSchema = z.object({
  name: z.string(),
  /** The name with the cluster domain. */
  full_name: z.string(),
  addresses: z.array(z.string()),
  aliases: z.array(z.string()).optional(),
  description: z.string().optional(),
  ...changed,
} satisfies SchemasFor<typeof POLICY_FIELDS.server> & z.ZodRawShape);
export type Server = z.infer<typeof serverSchema>;

export const domainInputSchema = z.strictObject({
  /** The DNS servers that answer for the domain: named servers, or addresses inside networks. */
  to: listUpTo(DNS_LIMITS.forwarders, readBy(readForwarder, z.string())),
  /** Whether the servers also answer for the reverse zones of the cluster's networks. Default: false. */
  reverse: yesOrNo.optional(),
  description: policyDescription,
} satisfies SchemasFor<typeof POLICY_FIELDS.domain>);
export type DomainInput = z.infer<typeof domainInputSchema>;

/** Returns the domain that a request describes, without its name. A domain that was read is such a request, too. */
export function valueOfDomain(input: DomainInput): DomainInput & { reverse: boolean } {
  return { ...fieldsOf(POLICY_FIELDS.domain, input), to: unique(input.to), reverse: input.reverse ?? false };
}

const domainSchema = z.object({
  name: z.string(),
  to: z.array(z.string()),
  reverse: z.boolean(),
  description: z.string().optional(),
  ...changed,
} satisfies SchemasFor<typeof POLICY_FIELDS.domain> & z.ZodRawShape);
export type Domain = z.infer<typeof domainSchema>;

const clusterDomainSchema = z.object({ domain: z.string(), etag: changed.etag });
export type ClusterDomain = z.infer<typeof clusterDomainSchema>;

const nameSchema = z.object({
  name: z.string(),
  full_name: z.string(),
  /** `server`, `device` or `gateway`. */
  type: z.string(),
  /** In a mapped network, these are the mapped addresses. */
  addresses: z.array(z.string()),
  /** A server's further full names and wildcards. */
  aliases: z.array(z.string()).optional(),
  description: z.string().optional(),
  /** The name of the person who has enrolled the device. */
  person: z.string().optional(),
  /** Why a server is not in force, or only partly. */
  problem: z.string().optional(),
});
export type DnsName = z.infer<typeof nameSchema>;

const list = { ...read, license: "exempt", query: z.strictObject(pageQuery) } as const;
const params = z.strictObject({ name: dnsName });
const get = { ...read, params, license: "exempt" } as const;
const put = { ...write, params, method: "PUT", condition: "IfMatch" } as const;
const remove = { ...put, ...withoutReply, method: "DELETE", license: "exempt" } as const;

const resolver = {
  path: "/v1/resolver",
  isAboutItself: true,
  license: "exempt",
  reply: z.object({
    /** True if an operator has turned the resolver off. */
    is_off: z.boolean(),
    is_running: z.boolean(),
    upstreams: z.array(z.string()),
    /** The devices and addresses that have asked within the last day. */
    clients: z.array(z.string()),
  }),
} as const;

export const nameOperations = {
  getResolver: { ...read, ...resolver, summary: "This gateway's DNS resolver, and its recent clients" },
  putResolver: {
    ...write,
    ...resolver,
    ...withoutReply,
    method: "PUT",
    summary: "Turns this gateway's resolver on or off",
    body: z.strictObject({ is_off: z.boolean() }),
  },
  listNames: {
    ...list,
    path: "/v1/names",
    summary: "The names under the cluster domain: of servers, devices and gateways",
    reply: z.object({
      cluster_domain: z.string(),
      /** The gateways that run a resolver, with the addresses at which the clients in their LANs ask it. */
      resolvers: z.array(z.object({ peer_id: peerId, name: z.string(), addresses: z.array(z.string()) })),
      names: z.array(nameSchema),
      next_cursor: nextCursor,
    }),
  },
  listServers: {
    ...list,
    path: "/v1/names/servers",
    summary: "All named servers of the cluster",
    reply: z.object({ servers: z.array(serverSchema), next_cursor: nextCursor }),
  },
  getServer: { ...get, path: "/v1/names/servers/{name}", summary: "One named server", reply: serverSchema },
  putServer: {
    ...put,
    path: "/v1/names/servers/{name}",
    summary: "Names a server, or replaces the server with that name",
    body: serverInputSchema,
    reply: serverSchema,
  },
  deleteServer: {
    ...remove,
    path: "/v1/names/servers/{name}",
    summary: "Deletes a named server that no rule and no domain refers to",
  },
  listDomains: {
    ...list,
    path: "/v1/names/domains",
    summary: "All forwarded domains of the cluster",
    reply: z.object({ domains: z.array(domainSchema), next_cursor: nextCursor }),
  },
  getDomain: { ...get, path: "/v1/names/domains/{name}", summary: "One forwarded domain", reply: domainSchema },
  putDomain: {
    ...put,
    path: "/v1/names/domains/{name}",
    summary: "Forwards a domain to DNS servers in the cluster's networks, or replaces its servers",
    body: domainInputSchema,
    reply: domainSchema,
  },
  deleteDomain: { ...remove, path: "/v1/names/domains/{name}", summary: "Stops forwarding a domain" },
  getClusterDomain: {
    ...read,
    path: "/v1/names/cluster-domain",
    license: "exempt",
    summary: "The DNS domain of servers, devices and gateways",
    reply: clusterDomainSchema,
  },
  putClusterDomain: {
    ...write,
    method: "PUT",
    path: "/v1/names/cluster-domain",
    condition: "IfMatch",
    summary: "Sets the DNS domain of servers, devices and gateways",
    body: z.strictObject({ domain: dnsName }),
    reply: clusterDomainSchema,
  },
} as const satisfies Record<string, Operation>;
