import type { Millis, Now } from "../../base/time.ts";

/** A timer's callback. `lateMs`: how much later than planned the host woke the node. */
type Action = (lateMs: number) => void;

interface Timer {
  readonly name: string;
  readonly at: Millis;
  readonly run: Action;
}

/** All timers of a node, by monotonic time. The earliest timer determines when the host must wake the node. */
export class Timers {
  readonly #timerByName = new Map<string, Timer>();
  /** The latest timer comes first. A hub has thousands of timers, and changes some of them with each message. */
  readonly #sorted: Timer[] = [];
  #now: Millis;

  constructor(now: Now) {
    this.#now = now.monotonic;
  }

  /** When the next timer is due. Infinity if there is none. */
  get nextAt(): Millis {
    return this.#sorted.at(-1)?.at ?? Number.POSITIVE_INFINITY;
  }

  /** Runs an action after a delay in milliseconds. Replaces the timer of this name. */
  set(name: string, delayMs: number, run: Action): void {
    this.cancel(name);
    const timer = { name, at: this.#now + delayMs, run };
    this.#timerByName.set(name, timer);
    this.#sorted.splice(this.#countLaterThan(timer.at), 0, timer);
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
    const timer = this.#timerByName.get(name);
    if (timer === undefined) return;
    this.#timerByName.delete(name);
    this.#sorted.splice(this.#sorted.indexOf(timer, this.#countLaterThan(timer.at)), 1);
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
    for (let timer = this.#sorted.at(-1); timer !== undefined && timer.at <= this.#now; timer = this.#sorted.at(-1)) {
      this.cancel(timer.name);
      timer.run(Math.max(0, lateMs));
    }
  }

  #countLaterThan(at: Millis): number {
    let low = 0;
    let high = this.#sorted.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#sorted[middle] as Timer).at > at) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
