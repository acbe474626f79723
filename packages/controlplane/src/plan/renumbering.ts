/** Moves the named servers and the DNS servers of a network that gets other addresses. Pure. */
import type { Domain, PolicyChange, Server } from "@arctic/client";
import { overlaps } from "@arctic/core/access";
import { formatAddress, isInCidr, parseAnyAddress, parseCidr } from "@arctic/core/cidr";
import { fieldsOf, POLICY_FIELDS } from "@arctic/core/internal";

interface Addressed {
  readonly cidr: string;
  readonly as?: string | undefined;
}

/**
 * Returns the changes that keep each server at its place in the network: 10.1.0.7 in 10.1.0.0/24 becomes 10.2.0.7 in
 * 10.2.0.0/24. Nothing moves if the network only grows or shrinks, and no address moves that would not fit.
 */
export function renumbering(
  before: Addressed,
  after: Addressed,
  { servers, domains }: { readonly servers: readonly Server[]; readonly domains: readonly Domain[] },
): PolicyChange[] {
  const [from, to] = [before, after].map(({ cidr, as = cidr }) => parseCidr(as));
  if (from === undefined || to?.family !== from.family || overlaps(from, to)) return [];
  const moved = (text: string): string => {
    const address = parseAnyAddress(text);
    if (address === undefined || !isInCidr(from, address)) return text;
    const next = { family: to.family, value: address.value - from.network + to.network };
    return isInCidr(to, next) ? formatAddress(next) : text;
  };
  const moves = (addresses: readonly string[]): boolean => addresses.some((text) => moved(text) !== text);
  return [
    ...servers
      .filter(({ addresses }) => moves(addresses))
      .map((server): PolicyChange => {
        const value = { ...fieldsOf(POLICY_FIELDS.server, server), addresses: server.addresses.map(moved) };
        return { type: "server", name: server.name, value, if_match: server.etag };
      }),
    ...domains
      .filter(({ to: addresses }) => moves(addresses))
      .map((domain): PolicyChange => {
        const value = { ...fieldsOf(POLICY_FIELDS.domain, domain), to: domain.to.map(moved) };
        return { type: "domain", name: domain.name, value, if_match: domain.etag };
      }),
  ];
}
