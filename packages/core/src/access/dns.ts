/** Named servers and forwarded domains, as operators sign them. */
import { parseAddress } from "../encoding/cidr.ts";
import { boolean, listOf, matching, optional, text } from "../encoding/shape.ts";
import { descriptive, exactly, type FieldTable, restricting, valueShapeOf } from "./fields/table.ts";

/** A name for one or more addresses. Rules accept the name, and the gateways' resolvers answer for it. */
export interface NamedServer {
  /** Without the cluster's domain. Servers share their names with networks, groups and devices. */
  readonly name: string;
  /** IPv4 or IPv6 addresses inside networks. In a mapped network, they are the mapped addresses, as in rules. */
  readonly addresses: readonly string[];
  /** Full names and wildcards for the same addresses, such as `wiki.example.org` and `*.apps.example.org`. */
  readonly aliases?: readonly string[] | undefined;
  /** Free text for people. It has no effect on traffic. */
  readonly description?: string | undefined;
}

/** A DNS domain that the gateways' resolvers forward to servers inside the cluster's networks. */
export interface ForwardedDomain {
  /** The domain, which includes its subdomains. */
  readonly name: string;
  /** Named servers or addresses. In a mapped network, the addresses are the mapped addresses. */
  readonly to: readonly string[];
  /** Whether the servers also answer for the reverse zones of the cluster's networks. */
  readonly reverse: boolean;
  /** Free text for people. It has no effect on traffic. */
  readonly description?: string | undefined;
}

/** In place of a domain's servers: all gateways answer for the domain with the cluster's own names. No server has this name. */
export const OWN_NAMES = "all";

/** True if the domain is a second name for the cluster's domain. */
export function answersItself({ to }: Pick<ForwardedDomain, "to">): boolean {
  return to.length === 1 && to[0] === OWN_NAMES;
}

/** The domain of servers, devices and gateways, unless an operator has set another. ICANN reserves `internal` for private use. */
export const DEFAULT_CLUSTER_DOMAIN = "arctic.internal";

/**
 * Every gateway's resolver answers its devices at this address, so a device's file survives a failover and a change of
 * the device range. The address is reserved for benchmarks (RFC 2544), and is not routed on the internet.
 */
export const DEVICE_RESOLVER_ADDRESS = "198.19.0.53";

/** The maximum lengths in servers and domains. A name must fit into the id of a record. */
export const DNS_LIMITS = { name: 63, addresses: 16, forwarders: 8, description: 200 } as const;

/** True for a host name in lower case (RFC 1123 section 2.1). Its last label has a letter, so it is never an address. */
export function isDnsName(name: string): boolean {
  const labels = name.split(".");
  const isLabel = (label: string): boolean => /^[a-z0-9]([a-z0-9-]*[a-z0-9])?$/.test(label);
  return name.length <= DNS_LIMITS.name && labels.every(isLabel) && /[a-z]/.test(labels.at(-1) ?? "");
}

/** True for a DNS name of at least two labels, which may follow `*.`. */
export function isAlias(name: string): boolean {
  const base = name.replace(/^\*\./, "");
  return isDnsName(base) && base.includes(".");
}

/** Returns the server that answers for a full name: by an exact alias, or else by the longest wildcard. */
export function serverWithAlias<T extends Pick<NamedServer, "aliases">>(
  servers: readonly T[],
  name: string,
): T | undefined {
  const labels = name.split(".");
  const candidates = labels.map((_, at) => (at === 0 ? name : ["*", ...labels.slice(at)].join(".")));
  return candidates.map((one) => servers.find(({ aliases }) => aliases?.includes(one))).find(Boolean);
}

const isAddress = (given: string): boolean => parseAddress(given) !== undefined;
const description = descriptive(optional(text(1, DNS_LIMITS.description)));

/** The fields that an operator sets on a named server. */
export const SERVER_FIELDS: FieldTable<Omit<NamedServer, "name">> = {
  addresses: restricting(listOf(matching(isAddress, "not a canonical address"), DNS_LIMITS.addresses, 1)),
  aliases: descriptive(optional(listOf(matching(isAlias, "not a full name or a wildcard"), DNS_LIMITS.addresses, 1))),
  description,
};

const forwarder = matching((given) => isAddress(given) || isDnsName(given), "neither an address nor a name");

/** The fields that an operator sets on a forwarded domain. */
export const DOMAIN_FIELDS: FieldTable<Omit<ForwardedDomain, "name">> = {
  to: restricting(listOf(forwarder, DNS_LIMITS.forwarders, 1)),
  reverse: restricting(boolean, "none"),
  description,
};

export const serverShape = valueShapeOf<Omit<NamedServer, "name">>(SERVER_FIELDS);
export const domainShape = valueShapeOf<Omit<ForwardedDomain, "name">>(DOMAIN_FIELDS);
export const clusterDomainShape = exactly({ domain: matching(isDnsName, "not a domain") });
