import { PATH_PROFILES, type ProbePace } from "../base/path-profiles.ts";
import { PATH_MTU_TIMING } from "../base/timing/tempest.ts";
import { INNER_MTUS } from "../plan/desired/tunnel.ts";

/**
 * Discovers the path MTU of the tunnel to one peer, even if ICMP is filtered (RFC 8899). The peer echoes each probe. A
 * small probe shows whether the path works at all. Large probes cost ten times as much, so their frequency depends on
 * whether there is traffic that needs them. Pure: the caller sends the probes and supplies the time.
 */

/** Less traffic than this cannot contain a packet that is large enough for the MTU to matter. */
const LARGE_BYTES = Math.min(...INNER_MTUS);
/**
 * After this many rounds without any answer, rounds include large probes, because the endpoint search detects a dead
 * path by counting unanswered bytes.
 */
const LARGE_AFTER_SILENCES = 2;
/** After this many rounds in which only smaller probes came back, the MTU is lowered. */
const MAX_LOSSES = 3;
/** After this many rounds without any answer, the path counts as dead, and the rounds slow down. */
const MAX_SILENCES = 5;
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
  #pace = PATH_PROFILES.active.tunnel.probes;
  #answeredAt: number | undefined;
  /** The purpose of the round in progress. */
  #testing: "nothing" | "liveness" | "mtu" = "nothing";
  /** When a round last had an answer, and when a test of the MTU last ended. */
  #checkedAt = Number.NEGATIVE_INFINITY;
  #measuredAt = Number.NEGATIVE_INFINITY;
  #peerProbedAt = Number.NEGATIVE_INFINITY;
  /** When the next MTU test is due. The test starts with the first round after that time. */
  #measureAt = 0;
  /** The largest probe answered in this round, and the largest probe answered since the first loss. */
  #back: number | undefined;
  #bestBack = SMALL;
  #losses = 0;
  #silences = 0;

  /** When the last probe came back. Undefined if none has, or if the path has been silent since. */
  get answeredAt(): number | undefined {
    return this.#silences < MAX_SILENCES ? this.#answeredAt : undefined;
  }

  /** Records an answer. A larger MTU applies at once. */
  receive(size: number, now: number): void {
    this.#answeredAt = now;
    this.#silences = 0;
    this.#back = Math.max(this.#back ?? SMALL, size);
    if (INNER_MTUS.some((mtu) => mtu === size)) this.mtu = Math.max(this.mtu, size);
  }

  /** Makes an MTU test due at once, and discards the current round. */
  restart(): void {
    this.#testing = "nothing";
    this.#measureAt = 0;
    this.dueAt = 0;
  }

  /** Sets the idle intervals. Shorter intervals apply at once, and longer intervals after the next round. */
  setPace(pace: ProbePace): void {
    this.#pace = pace;
    this.#probeBy(this.#nextRoundAt);
  }

  /** Records a small probe from the peer. Its answer keeps the NATs' mappings too, so it may replace the next round. */
  notePeerProbe(now: number): void {
    const wasDueAt = this.#nextRoundAt;
    this.#peerProbedAt = now;
    if (this.#testing === "nothing" && this.dueAt === wasDueAt) this.dueAt = this.#nextRoundAt;
  }

  /** When the next round is due on a path that works and has no traffic. */
  get #nextRoundAt(): number {
    const { smallMs, sharedMs = smallMs } = this.#pace;
    const afterPeerAt = this.#peerProbedAt + smallMs + PATH_MTU_TIMING.sharedSlackMs;
    return Math.max(this.#checkedAt + smallMs, Math.min(afterPeerAt, this.#checkedAt + sharedMs));
  }

  /** Records the number of bytes that users have sent through the tunnel within the last few seconds. */
  noteTraffic(bytes: number): void {
    if (bytes < LARGE_BYTES) return;
    this.#measureAt = Math.min(this.#measureAt, this.#measuredAt + PATH_MTU_TIMING.probeEveryMs);
    this.#probeBy(this.#measureAt);
  }

  /** Makes a round due at once. */
  check(): void {
    this.#probeBy(0);
  }

  /** Evaluates the last round, and starts the next round if it is due. */
  advance(now: number): Round {
    if (now < this.dueAt) return { sizes: [], isNarrow: false };
    const isNarrow = this.#testing !== "nothing" && this.#evaluate(now);
    if (now < this.dueAt) return { sizes: [], isNarrow };
    this.#testing = now >= this.#measureAt ? "mtu" : "liveness";
    this.#back = undefined;
    this.dueAt = now + PATH_MTU_TIMING.answerMs;
    const hasLarge = this.#testing === "mtu" || this.#silences >= LARGE_AFTER_SILENCES;
    const large = hasLarge ? INNER_MTUS.filter((mtu) => mtu >= this.mtu || this.#losses > 0) : [];
    return { sizes: [SMALL, ...large], isNarrow };
  }

  /** Brings the next round forward, unless a round is in progress or the path is silent. */
  #probeBy(at: number): void {
    if (this.#testing === "nothing" && this.#silences === 0) this.dueAt = Math.min(this.dueAt, at);
  }

  /** Returns whether the path is too narrow for any MTU. */
  #evaluate(now: number): boolean {
    const tested = this.#testing;
    this.#testing = "nothing";
    if (this.#back === undefined) {
      this.#silences += 1;
      if (this.#silences < MAX_SILENCES) return false;
      this.dueAt = now + PATH_MTU_TIMING.silentEveryMs;
      // Measure the MTU again, because connectivity may return over a different path.
      this.#measureAt = now;
      return false;
    }
    this.#checkedAt = now;
    if (tested === "liveness") {
      this.dueAt = this.#nextRoundAt;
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
    this.#measuredAt = now;
    this.#measureAt = now + this.#pace.largeMs;
    this.dueAt = this.#nextRoundAt;
    return isNarrow;
  }
}
