import type { WireguardPeerStatus } from "./wireguard.ts";

/**
 * The time of day, without its jumps. WireGuard dates its handshakes by the time of day, and the tunnel's timers compare with
 * them. If the host's clock is set back, those timers must not wait until it has caught up.
 */

/** A smaller difference between the two clocks is drift. */
const JUMP_MS = 1_000;

type Statuses = ReadonlyMap<string, WireguardPeerStatus>;

export class SteadyClock {
  readonly #read: () => { readonly wallMs: number; readonly elapsedMs: number };
  /** The time of day less the running time, at the last reading. */
  #bootedAt: number | undefined;
  /** The sum of all jumps. */
  #jumpedMs = 0;
  /** Each key's latest handshake, by the time of day and by this clock. */
  #handshakeByKey = new Map<string, { readonly wallMs: number; readonly at: number }>();

  constructor(read = () => ({ wallMs: Date.now(), elapsedMs: performance.now() })) {
    this.#read = read;
  }

  now(): number {
    const { wallMs, elapsedMs } = this.#read();
    const jumpMs = Math.round(wallMs - elapsedMs - (this.#bootedAt ?? wallMs - elapsedMs));
    if (Math.abs(jumpMs) > JUMP_MS) this.#jumpedMs += jumpMs;
    this.#bootedAt = wallMs - elapsedMs;
    return wallMs - this.#jumpedMs;
  }

  /** The same statuses, with their handshakes dated by this clock. A handshake keeps the date that it got first. */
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
