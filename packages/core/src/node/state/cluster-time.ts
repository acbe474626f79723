/**
 * Estimates the time from three witnesses: the local clock, the clocks of the linked members, and this host's running
 * time. One wrong witness does not affect the result. Section 7.3 of the protocol has the rules.
 */
import { median } from "../../base/collections.ts";
import * as LIMITS from "../../base/limits.ts";
import { HOUR_MS, type Millis, type Now } from "../../base/time.ts";
import { follow, type ProvenTime } from "../../registry/proven-time.ts";
import type { NodeFlags } from "../contract/effect.ts";

type StoredTime = NonNullable<NodeFlags["time"]>;

interface Witnesses {
  readonly now: Now;
  /** Each linked member's clock minus the local clock. */
  skewsMs(): number[];
}

export class ClusterTime {
  /** The proven time that was on disk at startup. */
  readonly storedAt: Millis;
  readonly #witnesses: Witnesses;
  /** `#agreed` and `#settled` are both as of `#tickedAt`. */
  #agreed: ProvenTime;
  #settled: ProvenTime;
  #tickedAt: Now;
  /** The agreed time before the last tick, as of that tick. */
  #before: Millis;
  /** A lower bound on the local clock at the end of the previous run. */
  readonly #lastRun: Now;

  /** @param first the time to begin with if none is stored */
  constructor(witnesses: Witnesses, stored: StoredTime | undefined, first: Millis) {
    this.#witnesses = witnesses;
    this.#agreed = stored?.agreed ?? { at: first };
    this.#settled = stored?.settled ?? { at: first };
    this.storedAt = Math.max(this.#agreed.at, this.#settled.at);
    this.#tickedAt = witnesses.now;
    this.#before = this.#agreed.at;
    this.#lastRun = { wall: this.#agreed.candidate?.at ?? this.#agreed.at, monotonic: witnesses.now.monotonic };
  }

  /** The latest time that two witnesses have reached. Without a link there are only two witnesses. */
  get agreed(): Millis {
    return this.#byThree() ?? Math.min(this.#witnesses.now.wall, this.#agreed.at + this.#elapsedMs);
  }

  /** The time for new records: the local clock, unless the other two witnesses contradict it. */
  get forWrites(): Millis {
    return this.#byThree() ?? this.#witnesses.now.wall;
  }

  /**
   * The time against which records expire. It follows a clock jump one tick late, so that owners can renew their
   * records first.
   */
  get forExpiry(): Millis {
    return Math.min(this.agreed, this.#before + this.#elapsedMs);
  }

  /**
   * The time against which expired records are erased. It follows a clock jump only after days, because all clocks may
   * be wrong together.
   */
  get forErasure(): Millis {
    return Math.min(this.forExpiry, this.#settled.at + this.#elapsedMs);
  }

  /**
   * The members' clocks minus the local clock, if they disagree. Without a link, this is how far the local clock has
   * gone back. During the first hour, that includes a jump since the previous run.
   */
  get skewMs(): number | undefined {
    const { wall, monotonic } = this.#witnesses.now;
    const ranMs = monotonic - this.#lastRun.monotonic;
    const expected = Math.max(this.#agreed.at + this.#elapsedMs, ranMs < HOUR_MS ? this.#lastRun.wall + ranMs : 0);
    const skewMs = this.#membersSkewMs() ?? Math.max(0, expected - wall);
    return Math.abs(skewMs) > LIMITS.clockAgreesMs ? skewMs : undefined;
  }

  get toStore(): StoredTime {
    return { agreed: this.#agreed, settled: this.#settled };
  }

  /** Counts the running time since the last tick. True if the local clock was set meanwhile. */
  tick(): boolean {
    const { now } = this.#witnesses;
    const elapsedMs = this.#elapsedMs;
    const wasSet = Math.abs(now.wall - this.#tickedAt.wall - elapsedMs) > LIMITS.clockAgreesMs;
    const at = this.#byThree();
    this.#before = this.#agreed.at + elapsedMs;
    this.#agreed = at === undefined ? follow(this.#agreed, now.wall, elapsedMs, LIMITS.retentionMs) : { at };
    this.#settled = follow(this.#settled, this.#agreed.at, elapsedMs, LIMITS.erasedAfterMs);
    this.#tickedAt = now;
    return wasSet;
  }

  get #elapsedMs(): number {
    return this.#witnesses.now.monotonic - this.#tickedAt.monotonic;
  }

  /** The median of the three witnesses, or the local clock if that is close to it. `undefined` without a link. */
  #byThree(): Millis | undefined {
    const { wall } = this.#witnesses.now;
    const skewMs = this.#membersSkewMs();
    if (skewMs === undefined) return undefined;
    const at = median([wall, wall + skewMs, this.#agreed.at + this.#elapsedMs]);
    return Math.abs(at - wall) <= LIMITS.clockAgreesMs ? wall : at;
  }

  /** The median skew of the members. The local clock breaks a tie. */
  #membersSkewMs(): number | undefined {
    const skewsMs = this.#witnesses.skewsMs();
    if (skewsMs.length === 0) return undefined;
    return median(skewsMs.length % 2 === 0 ? [...skewsMs, 0] : skewsMs);
  }
}
