import type { RouteTable } from "../contract/route-table.ts";
import type { AccountedEntry, Accounting, ConntrackEvents } from "../linux/netlink/conntrack-accounting.ts";
import { hasUserLabels, type UserFlow, userFlowOf } from "./user-flow.ts";

/**
 * Observes users' flows: a scan lists those that exist, and the kernel's events report those that it destroys in between.
 * The event of a destruction has no labels, so the watch remembers them from the entry's creation or from a scan.
 *
 * With the kernel's default `nf_conntrack_events=2`, an entry has no events if nobody listened when it was created. Only scans see it.
 */

export interface FlowSource {
  readonly accounting: Accounting;
  /** The route table in force. Undefined until the kernel has a plan. */
  routes(): RouteTable | undefined;
}

const READ_EVERY_MS = 200;
/** Each batch has a thousand events. Beyond this number the event loop gets its turn. */
const BATCHES_PER_TURN = 4;

export class FlowWatch {
  readonly #source: FlowSource;
  readonly #onDestroyed: (flow: UserFlow) => void;
  readonly #events: ConntrackEvents;
  /** The labels that were seen since the last scan began. */
  #labels = new Map<number, number>();
  /** During a scan: the labels that were seen before it. The scan confirms those that are still needed. */
  #formerLabels = new Map<number, number>();
  #timer: NodeJS.Timeout;

  /** Throws if the kernel refuses to send events. */
  constructor(source: FlowSource, onDestroyed: (flow: UserFlow) => void) {
    this.#source = source;
    this.#onDestroyed = onDestroyed;
    this.#events = source.accounting.subscribe();
    this.#timer = this.#readAfter(READ_EVERY_MS);
  }

  /** The number of events that the kernel has dropped so far. */
  get lostEvents(): number {
    return this.#events.lost();
  }

  /** Passes on each existing flow, and the destructions up to the scan's end. A flow may come twice, or after its destruction. */
  async scan(take: (flow: UserFlow) => void): Promise<void> {
    this.#formerLabels = this.#labels;
    this.#labels = new Map();
    await this.#source.accounting.dump((entries) => {
      const table = this.#source.routes();
      for (const entry of entries) {
        const flow = userFlowOf(entry, table);
        if (flow === undefined) continue;
        this.#labels.set(labelKey(entry), entry.highLabels);
        take(flow);
      }
      this.#read();
    });
    this.#formerLabels = new Map();
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#events.close();
  }

  #readAfter(delayMs: number): NodeJS.Timeout {
    return setTimeout(() => {
      this.#timer = this.#readAfter(this.#read() ? READ_EVERY_MS : 0);
    }, delayMs).unref();
  }

  /** Returns false if more events may be waiting. */
  #read(): boolean {
    for (let batch = 0; batch < BATCHES_PER_TURN; batch += 1) if (this.#events.read(this.#takeEvent)) return true;
    return false;
  }

  readonly #takeEvent = (entry: AccountedEntry, isDestroyed: boolean): void => {
    const key = labelKey(entry);
    if (!isDestroyed) {
      if (hasUserLabels(entry.highLabels)) this.#labels.set(key, entry.highLabels);
      return;
    }
    entry.highLabels = this.#labels.get(key) ?? this.#formerLabels.get(key) ?? 0;
    this.#labels.delete(key);
    const flow = userFlowOf(entry, this.#source.routes());
    if (flow !== undefined) this.#onDestroyed(flow);
  };
}

/** The event of a creation has no timestamp, so this key cannot be the flow's own. */
const labelKey = ({ id, sourcePort }: AccountedEntry): number => id * 65_536 + sourcePort;
