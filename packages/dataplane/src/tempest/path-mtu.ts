import { INNER_MTUS } from "../planning/tunnel.ts";

/**
 * Finds the largest packet that passes the tunnel to one peer, even if ICMP is filtered (RFC 8899). The peer returns each probe.
 * A small probe shows whether the path works at all. Pure: the caller sends the probes and tells the time.
 */

const ANSWER_MS = 1_000;
const PROBE_EVERY_MS = 15_000;
/** After this many rounds in which only smaller probes came back, the MTU is lowered. */
const MAX_LOSSES = 3;
/** After this many rounds without any answer, the path counts as dead, and the rounds slow down. */
const MAX_SILENCES = 5;
const SILENT_EVERY_MS = 3_000;
/** The size of the small probe. */
export const SMALL = 0;

export interface Round {
  /** The sizes of the probes to send now, as MTUs. */
  readonly sizes: readonly number[];
  /** Whether the path has turned out to drop packets of even the smallest MTU. */
  readonly isNarrow: boolean;
}

export class PathMtu {
  mtu: number = INNER_MTUS[0];
  /** When to call {@link advance}. */
  dueAt = 0;
  #answeredAt: number | undefined;
  #isProbing = false;
  /** The largest probe of this round that has come back, and the largest since the first loss. */
  #back: number | undefined;
  #bestBack = SMALL;
  #losses = 0;
  #silences = 0;

  /** When the last probe came back. Undefined if none has, or if the path has been silent since. */
  get answeredAt(): number | undefined {
    return this.#silences < MAX_SILENCES ? this.#answeredAt : undefined;
  }

  /** Takes an answer. A larger MTU applies at once. */
  receive(size: number, now: number): void {
    this.#answeredAt = now;
    this.#silences = 0;
    this.#back = Math.max(this.#back ?? SMALL, size);
    if (INNER_MTUS.some((mtu) => mtu === size)) this.mtu = Math.max(this.mtu, size);
  }

  /** Makes the next round due at once, and leaves the present one unevaluated. */
  restart(): void {
    this.#isProbing = false;
    this.dueAt = 0;
  }

  /** Evaluates the last round, and begins the next one if it is due. */
  advance(now: number): Round {
    if (now < this.dueAt) return { sizes: [], isNarrow: false };
    const isNarrow = this.#isProbing && this.#evaluate(now);
    if (now < this.dueAt) return { sizes: [], isNarrow };
    this.#isProbing = true;
    this.#back = undefined;
    this.dueAt = now + ANSWER_MS;
    return { sizes: [SMALL, ...INNER_MTUS.filter((mtu) => mtu >= this.mtu || this.#losses > 0)], isNarrow };
  }

  /** Returns whether the path is too narrow for any MTU. */
  #evaluate(now: number): boolean {
    this.#isProbing = false;
    if (this.#back === undefined) {
      this.#silences += 1;
      if (this.#silences >= MAX_SILENCES) this.dueAt = now + SILENT_EVERY_MS;
      return false;
    }
    this.#bestBack = Math.max(this.#bestBack, this.#back);
    const isLost = this.#back < this.mtu;
    this.#losses += 1;
    if (isLost && this.#losses < MAX_LOSSES) return false;
    const isNarrow = isLost && this.#bestBack === SMALL;
    if (isLost) this.mtu = Math.max(this.#bestBack, Math.min(...INNER_MTUS));
    this.#losses = 0;
    this.#bestBack = SMALL;
    this.dueAt = now + PROBE_EVERY_MS;
    return isNarrow;
  }
}
