import { clock } from "../base/clock.ts";
import { Listeners } from "../base/listeners.ts";
import { subscribeTo } from "./subscribe.ts";

/** Each change costs a subscriber a new list. Above this many entries, the changes of a burst share one list. */
const LONG_LIST = 1_000;

/** Tells the application how records or shared values change: change by change, and as a whole list. */
export class Publisher<Change, List> {
  readonly #list: () => List;
  readonly #size: () => number;
  readonly #subscribers = new Listeners();
  readonly #changeListeners = new Listeners<[Change]>();
  readonly #undelivered: Change[] = [];
  #isInBurst = false;

  constructor(list: () => List, size: () => number) {
    this.#list = list;
    this.#size = size;
  }

  subscribe(listener: (list: List) => void): () => void {
    return subscribeTo(this.#subscribers, this.#list, listener);
  }

  onChange(listener: (change: Change) => void): () => void {
    return this.#changeListeners.add(listener);
  }

  publish(changes: readonly Change[]): void {
    if (changes.length === 0) return;
    const isDelivering = this.#undelivered.length > 0;
    for (const change of changes) this.#undelivered.push(change);
    // A listener may write. The outer call then delivers that change, so that all listeners see the same order.
    if (isDelivering) return;
    for (const change of this.#undelivered) this.#changeListeners.call(change);
    this.#undelivered.length = 0;
    this.#callSubscribers();
  }

  /** Gives subscribers the present list, without waiting for the end of a burst. */
  flush(): void {
    if (this.#isInBurst) this.#subscribers.call();
  }

  #callSubscribers(): void {
    const isLong = this.#size() > LONG_LIST;
    if (isLong && this.#isInBurst) return;
    if (isLong) {
      this.#isInBurst = true;
      clock.afterTurn(() => {
        this.#isInBurst = false;
        this.#subscribers.call();
      });
    }
    this.#subscribers.call();
  }
}
