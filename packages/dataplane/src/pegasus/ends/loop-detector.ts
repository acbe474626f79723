import * as TIMERS from "../flows/timers.ts";
import { type Endpoint, formatEndpoint } from "../frames/frame.ts";

/**
 * Detects a routing loop by the connections that it causes. Each pass through the loop opens a connection to the same
 * destination, with a hop limit that is lower by the length of the loop, until the hop limit is too low for another
 * pass.
 */

/** Higher hop limits are ignored. Clients start at 64 or more, so most connections are not tracked. */
const HIGHEST_HOP_LIMIT = 48;
/** The shortest loop has two gateways. */
const SHORTEST_LOOP = 2;
const MAX_DESTINATIONS = 1000;

export class LoopDetector {
  readonly #limitsByDestination = new Map<string, Set<number>>();
  #clearedAt = 0;

  /** Records a new connection. Returns whether it is the last pass through a loop. */
  isLastRound(destination: Endpoint, hopLimit: number, nowMs: number): boolean {
    if (hopLimit > HIGHEST_HOP_LIMIT) return false;
    if (nowMs - this.#clearedAt > TIMERS.loopMemoryMs || this.#limitsByDestination.size >= MAX_DESTINATIONS) {
      this.#limitsByDestination.clear();
      this.#clearedAt = nowMs;
    }
    const key = formatEndpoint(destination);
    const seen = this.#limitsByDestination.get(key) ?? new Set();
    this.#limitsByDestination.set(key, seen.add(hopLimit));
    // Ignore traceroute, which tries consecutive hop limits.
    if (seen.has(hopLimit + 1) || seen.has(hopLimit - 1)) return false;
    return [...seen].some((before) => {
      const length = before - hopLimit;
      return length >= Math.max(SHORTEST_LOOP, hopLimit) && seen.has(before + length);
    });
  }
}

/**
 * Whether a SYN with the addresses and ports of a pending connection was caused by that connection, through a routing
 * loop.
 */
export function isLoopedPacket(
  first: { readonly hopLimit: number; readonly sequence: number },
  next: typeof first,
): boolean {
  return next.sequence !== first.sequence && next.hopLimit <= first.hopLimit - SHORTEST_LOOP;
}
