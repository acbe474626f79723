/** Periodic work that depends on the time: expires and renews records, and closes replaced keys. */
import * as LIMITS from "../base/limits.ts";
import type { Apply } from "./replication/apply.ts";
import { expire, reviewExpired } from "./replication/expiry.ts";
import type { OwnRecords } from "./replication/own-records.ts";
import type { NodeState } from "./state/state.ts";

export class Maintenance {
  readonly #state: NodeState;
  readonly #apply: Apply;
  readonly #own: OwnRecords;
  readonly #onClockSet: () => void;
  #isClockWrong = false;
  /** When the proven time was last stored. Monotonic. */
  #storedAt: number;

  constructor(state: NodeState, apply: Apply, own: OwnRecords, onClockSet: () => void) {
    this.#state = state;
    this.#apply = apply;
    this.#own = own;
    this.#onClockSet = onClockSet;
    this.#storedAt = state.now.monotonic;
    expire(state);
    state.timers.set(TIMER, 0, () => this.#run());
  }

  #run(): void {
    const state = this.#state;
    state.timers.set(TIMER, LIMITS.maintainedEveryMs, () => this.#run());
    if (state.time.tick()) this.#onClockSet();
    const hasExpired = expire(state);
    const haveReturned = reviewExpired(state, this.#apply);
    this.#own.renew();
    this.#closeKeys();
    this.#reportSkew();
    if (hasExpired || haveReturned || this.#isStoredTimeOld()) {
      state.setFlags({ time: state.time.toStore });
      this.#storedAt = state.now.monotonic;
    }
  }

  /** Remembers replaced keys whose grace period has ended, so that they stay invalid if the clock is set back. */
  #closeKeys(): void {
    const now = this.#state.time.forWrites;
    const keys = [...this.#state.authority.clients.all()].flatMap((client) => client.keys);
    const over = keys.filter(({ opensUntil }) => opensUntil > 0 && opensUntil <= now);
    if (over.length > 0) this.#state.closeKeys(over.map(({ keyId }) => keyId));
  }

  #reportSkew(): void {
    const { skewMs } = this.#state.time;
    if (this.#isClockWrong === (skewMs !== undefined)) return;
    this.#isClockWrong = skewMs !== undefined;
    this.#state.outbox.notify({ type: "clock_skew", skewMs });
  }

  #isStoredTimeOld(): boolean {
    const { flags, time, now } = this.#state;
    if (flags.time === undefined || now.monotonic >= this.#storedAt + LIMITS.timeStoredEveryMs) return true;
    const stored = flags.time.agreed;
    const present = time.toStore.agreed;
    const movedMs = (present.candidate ?? present).at - (stored.candidate ?? stored).at;
    return Math.max(Math.abs(movedMs), Math.abs(present.at - stored.at)) > LIMITS.timeStoredEveryMs;
  }
}

const TIMER = "maintenance";
