import { parseAddress } from "@arctic/core";

/** An open connection of the API port. */
export interface CountedConnection {
  /** The source of the connection, see `sourceOf`. */
  readonly source: string;
  /** True once its caller has sent a valid token, or once it has become a link. */
  readonly isProven: boolean;
}

const MAX_CONNECTIONS = 300;
/** A full port keeps this many proven connections, the oldest ones. */
const PROVEN_SLOTS = 200;

/**
 * Chooses the connection to close if too many are open: the oldest one of the source that has the most. A full port still
 * accepts newcomers, and a source that opens many connections loses its own. `open` lists the oldest first.
 */
export function connectionToEvict<C extends CountedConnection>(open: ReadonlySet<C>): C | undefined {
  if (open.size <= MAX_CONNECTIONS) return undefined;
  const staying = new Set([...open].filter(({ isProven }) => isProven).slice(0, PROVEN_SLOTS));
  const others = [...open].filter((connection) => !staying.has(connection));
  let busiest: readonly C[] = [];
  // Among sources with equally many, the one with the oldest connection comes first.
  for (const group of Map.groupBy(others, ({ source }) => source).values())
    if (group.length > busiest.length) busiest = group;
  return busiest[0];
}

/** The source of a connection: its IPv4 address, or its IPv6 network of 64 bits, since one host may use all of that. */
export function sourceOf(address: string): string {
  const parsed = parseAddress(address);
  return parsed?.family === 6 ? String(parsed.value >> 64n) : address;
}
