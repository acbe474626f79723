import { STEADY_CLOCK_TIMING } from "../base/timing/tempest.ts";
import type { WireguardPeerStatus } from "./wireguard.ts";

/**
 * A wall clock with its jumps removed. WireGuard timestamps handshakes by the wall clock, and the tunnel's timers
 * compare against those timestamps. If the host's clock is set back, the timers must not wait until the clock has
 * caught up.
 */

type Statuses = ReadonlyMap<string, WireguardPeerStatus>;

export class SteadyClock {
  readonly #read: () => { readonly wallMs: number; readonly elapsedMs: number };
  /** The wall-clock time minus the monotonic time, at the last reading. */
  #bootedAt: number | undefined;
  /** The sum of all jumps. */
  #jumpedMs = 0;
  /** The time of each key's latest handshake, by the wall clock and by this clock. */
  #handshakeByKey = new Map<string, { readonly wallMs: number; readonly at: number }>();

  constructor(read = () => ({ wallMs: Date.now(), elapsedMs: performance.now() })) {
    this.#read = read;
  }

  now(): number {
    const { wallMs, elapsedMs } = this.#read();
    const jumpMs = Math.round(wallMs - elapsedMs - (this.#bootedAt ?? wallMs - elapsedMs));
    if (Math.abs(jumpMs) > STEADY_CLOCK_TIMING.jumpMs) this.#jumpedMs += jumpMs;
    this.#bootedAt = wallMs - elapsedMs;
    return wallMs - this.#jumpedMs;
  }

  /**
   * Returns the statuses with their handshake times converted to this clock. A handshake keeps the time of its first
   * conversion.
   */
  date(statuses: Statuses): Statuses {
    const now = this.now();
    const known = this.#handshakeByKey;
    this.#handshakeByKey = new Map();
    return new Map(
      [...statuses].map(([key, status]) => {
        const wallMs = status.handshakeAt;
        if (wallMs === undefined) return [key, status];
        const before = known.get(key);
        const at = before?.wallMs === wallMs ? before.at : Math.min(now, wallMs - this.#jumpedMs);
        this.#handshakeByKey.set(key, { wallMs, at });
        return [key, { ...status, handshakeAt: at }];
      }),
    );
  }
}
