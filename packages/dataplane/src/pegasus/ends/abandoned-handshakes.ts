import { setLatest } from "@arctic/core/internal/base";
import * as TIMERS from "../flows/timers.ts";
import type { Opening } from "./syn-packet.ts";

/**
 * Remembers the clients that have abandoned a handshake with a server, as health checks and port scans do. The exit must
 * not complete its own handshake for them before they have, or the server's program would see each check. Pure.
 */

const MAX_PAIRS = 16_384;

type Ends = Pick<Opening, "source" | "destination">;

export class AbandonedHandshakes {
  /** Ordered from oldest to newest. */
  readonly #timeByPair = new Map<string, number>();

  note(ends: Ends, nowMs: number): void {
    const key = keyOf(ends);
    setLatest(this.#timeByPair, key, nowMs, MAX_PAIRS);
  }

  /** Whether this client has lately abandoned a handshake with this server and port. */
  has(ends: Ends, nowMs: number): boolean {
    const at = this.#timeByPair.size === 0 ? undefined : this.#timeByPair.get(keyOf(ends));
    return at !== undefined && nowMs - at < TIMERS.abandonedHandshakeMemoryMs;
  }
}

const keyOf = ({ source, destination }: Ends): string =>
  `${source.address.value} ${destination.address.value} ${destination.port}`;
