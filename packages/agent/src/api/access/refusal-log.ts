import type { Clock } from "../../base/host/clock.ts";
import type { Log } from "../../base/host/log.ts";

const LINE_EVERY_MS = 1_000;

/** Logs refused secrets, at most one line per second, so that an unauthenticated caller cannot fill the disk. */
export class RefusalLog {
  readonly #clock: Clock;
  readonly #log: Log;
  #nextLineAtMs = Number.NEGATIVE_INFINITY;
  /** Refusals since the last line. */
  #unlogged = 0;

  constructor(clock: Clock, log: Log) {
    this.#clock = clock;
    this.#log = log;
  }

  write(event: "api.token_refused" | "api.recovery_refused", remoteAddress: string): void {
    const nowMs = this.#clock.elapsedMs();
    if (nowMs < this.#nextLineAtMs) {
      this.#unlogged += 1;
      return;
    }
    this.#log.warn(event, { remote_address: remoteAddress, unlogged_before: this.#unlogged });
    this.#nextLineAtMs = nowMs + LINE_EVERY_MS;
    this.#unlogged = 0;
  }
}
