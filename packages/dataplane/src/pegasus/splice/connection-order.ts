import type { Clock } from "../flows/clock.ts";
import * as TIMERS from "../flows/timers.ts";
import type { OpenRequest } from "../frames/frame.ts";

/**
 * Keeps a client's new connection behind the ends of its earlier connections to the same server, as a router would.
 * Some devices take only one connection at a time. The request for a new connection travels ahead of data, so it can
 * reach the exit before an earlier FIN or reset. Pure.
 *
 * The wait is bounded. Behind routers, a SYN also overtakes a FIN that waits for a slow reader.
 */

/** A connection whose client has closed or reset it. */
export interface ClosedConnection {
  /** Whether the end has left for the server. If not, calls `then` once it has. */
  isEndDelivered(then: () => void): boolean;
  /** Whether the path between the sites delays the end, and not the server. */
  readonly isWaitingForPath: boolean;
}

type Ends = Pick<OpenRequest, "serviceId" | "source" | "destination">;

interface WaitingOpen {
  readonly open: () => void;
  cancelTimer: () => void;
}

/** The ends and the new connections of one client and server, in the order in which the client has sent them. */
interface Line {
  readonly items: Set<ClosedConnection | WaitingOpen>;
  waitingOpens: number;
}

const CHECK_EVERY_MS = TIMERS.orderWaitMs / 2;

export class ConnectionOrder {
  readonly #after: Clock["after"];
  readonly #lineByKey = new Map<string, Line>();

  constructor(after: Clock["after"]) {
    this.#after = after;
  }

  /**
   * Calls `open` when the earlier ends are delivered, which is usually at once.
   * @returns a function that cancels the wait, unless `open` has already been called.
   */
  open(ends: Ends, open: () => void): (() => void) | undefined {
    const key = this.#lineByKey.size === 0 ? "" : keyOf(ends);
    const line = this.#lineByKey.get(key);
    if (line === undefined) {
      open();
      return undefined;
    }
    const waiting: WaitingOpen = { open, cancelTimer: () => {} };
    line.items.add(waiting);
    line.waitingOpens += 1;
    this.#advance(key, line);
    if (!line.items.has(waiting)) return undefined;
    this.#limitWait(key, line, waiting, CHECK_EVERY_MS);
    return () => this.#remove(key, line, waiting);
  }

  /** Makes later connections wait for this end. Returns a function to call when the connection is over. */
  closed(ends: Ends, connection: ClosedConnection): () => void {
    const key = keyOf(ends);
    const line = this.#lineByKey.get(key) ?? { items: new Set(), waitingOpens: 0 };
    this.#lineByKey.set(key, line);
    line.items.add(connection);
    return () => this.#remove(key, line, connection);
  }

  #advance(key: string, line: Line): void {
    for (const item of line.items) {
      if (line.waitingOpens === 0) break;
      if (!isOpen(item) && !item.isEndDelivered(() => this.#remove(key, line, item))) break;
      takeOut(line, item);
      if (isOpen(item)) item.open();
    }
    if (line.items.size === 0) this.#lineByKey.delete(key);
  }

  #remove(key: string, line: Line, item: ClosedConnection | WaitingOpen): void {
    if (takeOut(line, item)) this.#advance(key, line);
  }

  /**
   * Stops waiting for the ends that the server delays, and finally for all ends. Every end waits for the server for a
   * moment, so a delay counts only if two checks in a row find it.
   * @param delayedBefore the end that the server delayed at the previous check.
   */
  #limitWait(key: string, line: Line, waiting: WaitingOpen, ageMs: number, delayedBefore?: ClosedConnection): void {
    waiting.cancelTimer = this.#after(CHECK_EVERY_MS, () => {
      const [first] = line.items;
      const delayed = first === undefined || isOpen(first) || first.isWaitingForPath ? undefined : first;
      const isOverdue = ageMs >= TIMERS.orderWaitLongestMs;
      if (isOverdue || (delayed !== undefined && delayed === delayedBefore)) dropEnds(line, waiting, isOverdue);
      this.#advance(key, line);
      if (line.items.has(waiting)) this.#limitWait(key, line, waiting, ageMs + CHECK_EVERY_MS, delayed);
    });
  }
}

const isOpen = (item: ClosedConnection | WaitingOpen): item is WaitingOpen => "open" in item;

/** Removes the ends before a waiting connection. Unless the wait is overdue, it stops at an end that the path delays. */
function dropEnds(line: Line, waiting: WaitingOpen, isOverdue: boolean): void {
  for (const item of line.items) {
    if (item === waiting) return;
    if (isOpen(item)) continue;
    if (!isOverdue && item.isWaitingForPath) return;
    takeOut(line, item);
  }
}

/** Returns whether the item was in the line. */
function takeOut(line: Line, item: ClosedConnection | WaitingOpen): boolean {
  if (!line.items.delete(item)) return false;
  if (isOpen(item)) {
    item.cancelTimer();
    line.waitingOpens -= 1;
  }
  return true;
}

const keyOf = ({ serviceId, source, destination }: Ends): string =>
  `${serviceId} ${source.address.value} ${destination.address.value} ${destination.port}`;
