import * as LIMITS from "../../base/limits.ts";
import { pagesOf } from "../../gossip/pages.ts";
import type { RecordKey } from "../../registry/record.ts";
import type { RegistryEntry } from "../../registry/registry.ts";
import { type Link, PerLink } from "../state/link.ts";
import { type Attempts, tryAgain } from "../state/retry.ts";
import type { NodeState } from "../state/state.ts";

/** The send window of one link. */
interface SendWindow {
  /** The characters of records sent since the receiver last confirmed that it has read everything. */
  chars: number;
  /** The nonce of the ping whose answer confirms everything before it. Further records wait for that answer. */
  nonce: string | undefined;
  /** Records that wait for the next window. Each is sent in the version that is current then. */
  readonly waiting: Set<RecordKey>;
  /** The attempts to send each record that the other side seemed to lack. */
  resends: WeakMap<RegistryEntry, Attempts>;
}

/**
 * Limits the unread records on a link. Sends a window of pages and a ping, and sends the next window after the answer.
 * Links keep messages in order, so the answer confirms everything before it. Without flow control, a large registry
 * would overflow a host's send buffer and close the link.
 */
export class FlowControl {
  readonly #state: NodeState;
  readonly #onDrained: (link: Link) => void;
  readonly #windows = new PerLink(
    (): SendWindow => ({ chars: 0, nonce: undefined, waiting: new Set(), resends: new WeakMap() }),
  );

  /** @param onDrained called when the receiver has read the last of several windows */
  constructor(state: NodeState, onDrained: (link: Link) => void) {
    this.#state = state;
    this.#onDrained = onDrained;
  }

  /** True while records wait for the receiver. */
  isBusy(link: Link): boolean {
    return this.#windows.of(link).nonce !== undefined;
  }

  /** Sends records, or queues them if the window is full. Small batches are sent without waiting. */
  push(link: Link, entries: readonly RegistryEntry[]): void {
    const window = this.#windows.of(link);
    for (const page of pagesOf(entries)) {
      if (window.nonce === undefined || entries.length <= LIMITS.unpacedRecords) this.#send(link, window, page);
      else for (const { key } of page) window.waiting.add(key);
    }
  }

  /**
   * Sends records that the other side seems to lack. A link loses no messages, so a record that is still missing was
   * refused. Such a record is resent with exponential backoff.
   */
  pushMissing(link: Link, entries: readonly RegistryEntry[]): void {
    const { resends } = this.#windows.of(link);
    const due = entries.filter((entry) => {
      const attempts = tryAgain(resends.get(entry), this.#state.now.monotonic);
      if (attempts !== undefined) resends.set(entry, attempts);
      return attempts !== undefined;
    });
    this.push(link, due);
  }

  forgetResends(link: Link): void {
    this.#windows.of(link).resends = new WeakMap();
  }

  /** Sends the next window if the pong confirms the previous window. */
  handlePong(link: Link, nonce: string): void {
    const window = this.#windows.of(link);
    if (window.nonce !== nonce) return;
    window.nonce = undefined;
    window.chars = 0;
    this.#state.timers.cancel(`${link.id} window`);
    const next = this.#nextWindow(window);
    if (next.length === 0) this.#onDrained(link);
    else {
      for (const page of pagesOf(next)) this.#send(link, window, page);
      // Confirm the last window too, even if it is not full.
      if (!this.isBusy(link)) this.#askForPong(link, window);
    }
  }

  /** Takes the records of the next window out of the queue, in their current versions. */
  #nextWindow({ waiting }: SendWindow): RegistryEntry[] {
    const next: RegistryEntry[] = [];
    let chars = 0;
    for (const key of waiting) {
      if (chars >= LIMITS.windowChars) break;
      waiting.delete(key);
      const entry = this.#state.registry.entry(key);
      if (entry === undefined) continue;
      next.push(entry);
      chars += entry.chars;
    }
    return next;
  }

  #send(link: Link, window: SendWindow, page: readonly RegistryEntry[]): void {
    for (const { key, chars } of page) {
      window.waiting.delete(key);
      window.chars += chars;
    }
    this.#state.outbox.sendRecords(link.id, page);
    if (window.chars >= LIMITS.windowChars && !this.isBusy(link)) this.#askForPong(link, window);
  }

  /** Sends a ping, and repeats it until it is answered or the link ends. */
  #askForPong(link: Link, window: SendWindow): void {
    window.nonce ??= this.#state.randomText();
    this.#state.outbox.send(link.id, { type: "ping", nonce: window.nonce });
    this.#state.timers.set(`${link.id} window`, LIMITS.windowPingMs, () => this.#askForPong(link, window));
  }
}
