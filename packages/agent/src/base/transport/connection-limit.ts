import { parseAddress } from "@arctic/core";

/** An open connection of the API port. */
export interface CountedConnection {
  /** The source of the connection, see `sourceOf`. */
  readonly source: string;
  /** True once the caller has sent a valid token, or the connection has become a link. */
  readonly isProven: boolean;
}

const MAX_CONNECTIONS = 300;
/** At the connection limit, this many of the oldest proven connections are protected from eviction. */
const PROVEN_SLOTS = 200;
/** A member may have its agent's link here, and the links of a data plane whose own port is blocked. */
const SLOTS_PER_MEMBER = 4;

/**
 * Chooses the connection to close if too many are open: the oldest connection of the source that has the most. So new
 * connections are still accepted at the limit, and a source that opens many evicts its own. `open` lists the oldest
 * first. Each of the cluster's members raises the limit.
 */
export function connectionToEvict<C extends CountedConnection>(open: ReadonlySet<C>, members = 0): C | undefined {
  const ofMembers = members * SLOTS_PER_MEMBER;
  if (open.size <= MAX_CONNECTIONS + ofMembers) return undefined;
  const staying = new Set([...open].filter(({ isProven }) => isProven).slice(0, PROVEN_SLOTS + ofMembers));
  const others = [...open].filter((connection) => !staying.has(connection));
  let busiest: readonly C[] = [];
  // On a tie, the source with the oldest connection is chosen.
  for (const group of Map.groupBy(others, ({ source }) => source).values())
    if (group.length > busiest.length) busiest = group;
  return busiest[0];
}

/** Returns a connection's source: its IPv4 address, or its IPv6 /64, because one host may use a whole /64. */
export function sourceOf(address: string): string {
  const parsed = parseAddress(address);
  return parsed?.family === 6 ? String(parsed.value >> 64n) : address;
}
