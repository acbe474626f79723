/** An exponentially weighted moving average of a rate. Its integral over time equals the bytes that were added. Pure. */
export class MovingRate {
  readonly #timeConstantMs: number;
  #bytesPerMs = 0;
  #at = 0;

  constructor(timeConstantMs: number) {
    this.#timeConstantMs = timeConstantMs;
  }

  add(bytes: number, now: number): void {
    this.#bytesPerMs = this.bytesPerMs(now) + bytes / this.#timeConstantMs;
    this.#at = now;
  }

  bytesPerMs(now: number): number {
    return this.#bytesPerMs * Math.exp((this.#at - now) / this.#timeConstantMs);
  }
}
