/** Reads the names of servers and domains as people write them. */
import { parseAddress } from "../encoding/cidr.ts";
import { readHost } from "../readers/networks.ts";
import { accepted, plainText, type Reading, refused } from "../readers/reader.ts";
import { DNS_LIMITS, isDnsName } from "./dns.ts";

/** Reads the name of a server or a domain. The result is in lower case, and has no trailing dot. */
export function readDnsName(given: unknown): Reading<string> {
  const name = plainText(given).toLowerCase().replace(/\.$/, "");
  if (isDnsName(name)) return accepted(name);
  if (name.length > DNS_LIMITS.name) return refused(`is longer than ${DNS_LIMITS.name} characters`);
  if (name.startsWith("*.")) return refused("has a wildcard: leave it out. A forwarded domain includes its subdomains");
  if (/[^ -~]/.test(name)) return refused("has characters outside ASCII: write its xn-- form, or choose another name");
  return refused("is not a DNS name: use letters, digits and inner hyphens, with dots between the labels");
}

/** Reads a server to which a domain is forwarded: an IP address, or the name of a named server. */
export function readForwarder(given: unknown): Reading<string> {
  const host = readHost(given);
  if (host.ok && parseAddress(host.value) !== undefined) return host;
  const name = readDnsName(given);
  return name.ok ? name : refused("is neither an IP address nor the name of a server");
}

/** Returns a name without the cluster's domain, as rules use it. Other names only lose their case and their trailing dot. */
export function withoutClusterDomain(name: string, clusterDomain: string): string {
  const plain = name.toLowerCase().replace(/\.$/, "");
  return plain.endsWith(`.${clusterDomain}`) ? plain.slice(0, -clusterDomain.length - 1) : plain;
}
