import type { AccountedEntry, Accounting, ConntrackEvents } from "../../base/linux/netlink/conntrack-accounting.ts";
import { FLOW_WATCH_TIMING } from "../../base/timing/traffic.ts";
import type { RouteTable } from "../../plan/contract/route-table.ts";
import { hasUserLabels, type UserFlow, userFlowOf } from "./user-flow.ts";

/**
 * Observes users' flows. A scan lists the existing flows, and kernel events report the flows that are destroyed between
 * scans. A destroy event has no labels, so the watch remembers the labels from the entry's creation or from a scan.
 * It remembers `isPickedUp` as one more label.
 *
 * With the kernel's default `nf_conntrack_events=2`, an entry has no events if there was no listener when it was
 * created. Only scans see such an entry.
 */

export interface FlowSource {
  readonly accounting: Accounting;
  /** The route table in force. Undefined until the kernel has a plan. */
  routes(): RouteTable | undefined;
}

/** Each batch has a thousand events. After this many batches, yield to the event loop. */
const BATCHES_PER_TURN = 4;
/** The bit above `highLabels`. */
const PICKED_UP = 0x100;

export class FlowWatch {
  readonly #source: FlowSource;
  readonly #onDestroyed: (flow: UserFlow) => void;
  readonly #events: ConntrackEvents;
  /** The labels that were seen since the last scan began. */
  #labels = new Map<number, number>();
  /** During a scan, the labels that were seen before the scan. The scan confirms the labels that are still needed. */
  #formerLabels = new Map<number, number>();
  #timer: NodeJS.Timeout;

  /** Throws if the kernel refuses to send events. */
  constructor(source: FlowSource, onDestroyed: (flow: UserFlow) => void) {
    this.#source = source;
    this.#onDestroyed = onDestroyed;
    this.#events = source.accounting.subscribe();
    this.#timer = this.#readAfter(FLOW_WATCH_TIMING.readEveryMs);
  }

  /** The number of events that the kernel has dropped so far. */
  get lostEvents(): number {
    return this.#events.lost();
  }

  /**
   * Reports each existing flow, and the flows destroyed before the scan ends. A flow may be reported twice, or after
   * its destruction.
   */
  async scan(take: (flow: UserFlow) => void): Promise<void> {
    this.#formerLabels = this.#labels;
    this.#labels = new Map();
    await this.#source.accounting.dump((entries) => {
      const table = this.#source.routes();
      for (const entry of entries) {
        const flow = userFlowOf(entry, table);
        if (flow === undefined) continue;
        this.#labels.set(labelKey(entry), labelsOf(entry));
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
      this.#timer = this.#readAfter(this.#read() ? FLOW_WATCH_TIMING.readEveryMs : 0);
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
      if (hasUserLabels(entry.highLabels)) this.#labels.set(key, labelsOf(entry));
      return;
    }
    const labels = this.#labels.get(key) ?? this.#formerLabels.get(key) ?? 0;
    entry.highLabels = labels & ~PICKED_UP;
    entry.isPickedUp = (labels & PICKED_UP) !== 0;
    this.#labels.delete(key);
    const flow = userFlowOf(entry, this.#source.routes());
    if (flow !== undefined) this.#onDestroyed(flow);
  };
}

const labelsOf = ({ highLabels, isPickedUp }: AccountedEntry): number => highLabels | (isPickedUp ? PICKED_UP : 0);

/** Labels have their own key, because a creation event lacks the timestamp that the flow's key needs. */
const labelKey = ({ id, sourcePort }: AccountedEntry): number => id * 65_536 + sourcePort;
