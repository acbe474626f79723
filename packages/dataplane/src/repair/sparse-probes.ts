import { TunnelLoss } from "./tunnel-loss.ts";

/**
 * Decides when to probe a metered path, on which probes only measure the tunnel's loss. The tunnel's own packets earn
 * each probe. While the peer's count of received packets shows no deficit, few probes suffice. A deficit alone is not a
 * measurement, because GRO at the peer merges packets. So denser probes follow it. Pure.
 */

/** A probe needs both this many tunnel packets and this much time since the previous probe. */
const PROBE_EVERY = {
  clean: { packets: 50, ms: 2_000 },
  suspected: { packets: 10, ms: 100 },
} as const;
const SUSPECTED_FOR_MS = 10_000;
/** The tunnel's packets are reported twice a second. This much credit spreads the probes over the time in between. */
const MOST_CREDIT_PACKETS = 50;

export class SparseProbes {
  readonly #deficit = new TunnelLoss();
  #creditPackets = 0;
  #sentAt = Number.NEGATIVE_INFINITY;
  #suspectedUntil = Number.NEGATIVE_INFINITY;

  /** Records the packets that the tunnel has sent. */
  noteTunnel(packets: number): void {
    this.#creditPackets = Math.min(MOST_CREDIT_PACKETS, this.#creditPackets + packets);
  }

  /** @param missing the packets that the tunnel had sent before a probe, minus the packets that the peer had received. */
  noteMissing(missing: number, now: number): void {
    if (this.#deficit.compare(missing)) this.#suspectedUntil = now + SUSPECTED_FOR_MS;
  }

  /** When the next probe is due. Infinite if the traffic has not earned a probe. */
  dueAt(now: number): number {
    const { packets, ms } = this.#interval(now);
    return this.#creditPackets < packets ? Number.POSITIVE_INFINITY : this.#sentAt + ms;
  }

  /** Returns whether to send a probe now, and charges for it. */
  take(now: number): boolean {
    if (now < this.dueAt(now)) return false;
    this.#creditPackets -= this.#interval(now).packets;
    this.#sentAt = now;
    return true;
  }

  #interval(now: number): (typeof PROBE_EVERY)[keyof typeof PROBE_EVERY] {
    return now < this.#suspectedUntil ? PROBE_EVERY.suspected : PROBE_EVERY.clean;
  }
}
