/** Keeps a burst of the application's writes from blocking the event loop, and sends its records in few messages. */
import type { Input, SignedRecord } from "@arctic/core";
import { clock } from "../base/clock.ts";
import type { Engine } from "./engine.ts";

export type Write = Extract<Input, { type: "write" | "delete" }>;

/** Writes yield once they have kept the event loop for this long. */
const TURN_MS = 20;
/** The first writes of a turn are sent at once. The others are sent together, when the turn ends. */
const SENT_AT_ONCE = 8;

/** A turn of the event loop, from its first write. */
interface Turn {
  readonly startedAt: number;
  readonly ended: Promise<void>;
  writes: number;
}

export class Writes {
  readonly #engine: Engine;
  #turn: Turn | undefined;
  /** True if a writer has paused in the last turn. Its burst then continues in the next turn. */
  #hasPaused = false;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** Like `Engine.feed`. */
  feed(write: Write): SignedRecord | undefined {
    this.#turn ??= this.#beginTurn();
    this.#turn.writes += 1;
    return this.#engine.feed({ ...write, hasMore: this.#turn.writes > SENT_AT_ONCE });
  }

  /** Returns a promise for the end of this turn if the turn has lasted long enough. A writer then awaits it. */
  pause(): Promise<void> | undefined {
    this.#turn ??= this.#beginTurn();
    this.#hasPaused = clock.elapsedMs() - this.#turn.startedAt >= TURN_MS;
    return this.#hasPaused ? this.#turn.ended : undefined;
  }

  /** Like `Engine.saved`, but also pauses, because a store in memory resolves without a turn of the event loop. */
  async saved(): Promise<void> {
    const turn = this.#turn;
    await this.#engine.saved();
    if (this.#turn === turn) await this.pause();
  }

  /** Sends the records that wait for the end of the turn. */
  send(): void {
    if ((this.#turn?.writes ?? 0) > SENT_AT_ONCE) this.#engine.tryFeed({ type: "wake" });
  }

  #beginTurn(): Turn {
    const ended = new Promise<void>((resolve) =>
      clock.afterTurn(() => {
        resolve();
        this.send();
        this.#turn = undefined;
      }),
    );
    return { startedAt: clock.elapsedMs(), ended, writes: this.#hasPaused ? SENT_AT_ONCE : 0 };
  }
}
