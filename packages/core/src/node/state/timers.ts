import type { Millis, Now } from "../../base/time.ts";

/** A timer's callback. `lateMs`: how much later than planned the host woke the node. */
type Action = (lateMs: number) => void;

interface Timer {
  readonly at: Millis;
  readonly run: Action;
}

/** All timers of a node, by monotonic time. The earliest timer determines when the host must wake the node. */
export class Timers {
  readonly #timerByName = new Map<string, Timer>();
  #now: Millis;
  #nextAt: Millis | undefined;

  constructor(now: Now) {
    this.#now = now.monotonic;
  }

  /** When the next timer is due. Infinity if there is none. */
  get nextAt(): Millis {
    if (this.#nextAt === undefined) {
      this.#nextAt = Number.POSITIVE_INFINITY;
      for (const { at } of this.#timerByName.values()) this.#nextAt = Math.min(this.#nextAt, at);
    }
    return this.#nextAt;
  }

  /** Runs an action after a delay in milliseconds. Replaces the timer of this name. */
  set(name: string, delayMs: number, run: Action): void {
    this.#timerByName.set(name, { at: this.#now + delayMs, run });
    this.#nextAt = undefined;
  }

  /** Like `set`, but keeps a timer of this name that is due earlier. */
  setSooner(name: string, delayMs: number, run: Action): void {
    const { at = Number.POSITIVE_INFINITY } = this.#timerByName.get(name) ?? {};
    if (this.#now + delayMs < at) this.set(name, delayMs, run);
  }

  has(name: string): boolean {
    return this.#timerByName.has(name);
  }

  cancel(name: string): void {
    if (this.#timerByName.delete(name)) this.#nextAt = undefined;
  }

  /** Cancels all timers whose names begin with the prefix. */
  cancelAll(prefix: string): void {
    for (const name of this.#timerByName.keys()) if (name.startsWith(prefix)) this.cancel(name);
  }

  /** Sets the current time. Call it before every input. */
  advance(now: Now): void {
    this.#now = now.monotonic;
  }

  /** Runs the timers that are due, the earliest first. */
  runDue(): void {
    const lateMs = this.#now - this.nextAt;
    while (this.nextAt <= this.#now) {
      const [name, timer] = [...this.#timerByName].find(([, { at }]) => at === this.nextAt) ?? [];
      if (name === undefined || timer === undefined) return;
      this.cancel(name);
      timer.run(Math.max(0, lateMs));
    }
  }
}
