import { PROTOCOLS } from "@arctic/core/match";
import type { AccountedEntry, PackedAddress } from "../../base/linux/netlink/conntrack-accounting.ts";
import type { FlowSide } from "./contract.ts";
import type { UserFlow } from "./user-flow.ts";

/**
 * Turns conntrack scans and destroy events into changes to the flow log, so that each flow ends exactly once. A TCP
 * connection ends when it is closed, although conntrack keeps its entry for two more minutes. Any other flow ends when
 * conntrack removes its entry. Pure.
 */

/** A flow as the log stores it. Times are Unix milliseconds. */
export interface StoredFlow {
  readonly key: number;
  readonly side: FlowSide;
  readonly protocol: number;
  readonly source: PackedAddress;
  readonly sourcePort: number;
  readonly destination: PackedAddress;
  readonly port: number;
  readonly dialled: PackedAddress;
  readonly startedAt: number;
  readonly endedAt: number | undefined;
  readonly bytesSent: number;
  readonly bytesReceived: number;
  readonly isAnswered: boolean;
  /** The client's address and port after this host's source NAT. The file does not keep them. */
  readonly translated?: { readonly source: PackedAddress; readonly port: number };
}

/** The state that an earlier run of the data plane recorded. */
export interface Checkpoint {
  /** The start of that run's last scan. Undefined if there was no scan. */
  readonly recordedUntil: number | undefined;
  readonly open: readonly StoredFlow[];
}

export interface FlowChanges {
  /** Open flows that are new, or whose counters have changed. */
  readonly open: readonly StoredFlow[];
  readonly ended: readonly StoredFlow[];
  /** The keys of the ended flows that an earlier change has reported as open. */
  readonly closedKeys: readonly number[];
  /** The number of ended flows that exceeded the limit. */
  readonly dropped: number;
}

/** The seconds for which conntrack keeps a closed TCP connection. */
export interface ClosedTimeouts {
  readonly timeWaitS: number;
  readonly closeS: number;
}

interface Tracked {
  /** The latest state. Undefined once the flow has ended. */
  open: StoredFlow | undefined;
  /** The state that `takeChanges` last reported. */
  reported: StoredFlow | undefined;
  lastScan: number;
}

const TCP_CONNTRACK_TIME_WAIT = 7;
const TCP_CONNTRACK_CLOSE = 8;
/** Bounds the memory for the flows that end between two writes. */
export const MAX_ENDED_FLOWS = 200_000;

export class FlowTracker {
  readonly #byKey = new Map<number, Tracked>();
  /** A closed connection that began before this time is in the file already, unless the checkpoint has it as open. */
  readonly #recordedUntil: number;
  #timeouts: ClosedTimeouts = { timeWaitS: 120, closeS: 10 };
  #scan = { number: 0, startedAt: 0, isRunning: false };
  #previousScanAt = 0;
  #ended: StoredFlow[] = [];
  #closedKeys: number[] = [];
  #dropped = 0;

  constructor({ recordedUntil = 0, open }: Checkpoint) {
    this.#recordedUntil = recordedUntil;
    this.#scan.startedAt = recordedUntil;
    for (const flow of open) this.#byKey.set(flow.key, { open: flow, reported: flow, lastScan: 0 });
  }

  /** The number of flows that conntrack has, including closed connections. */
  get size(): number {
    return this.#byKey.size;
  }

  beginScan(now: number, timeouts: ClosedTimeouts): void {
    this.#timeouts = timeouts;
    this.#previousScanAt = this.#scan.startedAt;
    this.#scan = { number: this.#scan.number + 1, startedAt: now, isRunning: true };
  }

  /** Records a flow that the running scan has listed. */
  seen(flow: UserFlow, now: number): void {
    const { startedAt } = flow.entry;
    const known = this.#byKey.get(flow.key);
    // Leave a flow that started after this scan to the next scan. A start in the future means that the clock was set
    // back.
    if (known === undefined && startedAt >= this.#scan.startedAt && startedAt <= now) return;
    const closedAt = this.#closedAt(flow.entry, now);
    if (known !== undefined) known.lastScan = this.#scan.number;
    if (known !== undefined && known.open === undefined) return;
    const tracked = known ?? this.#track(flow.key);
    if (closedAt === undefined) tracked.open = storedFlow(flow, known?.open?.startedAt ?? now, undefined);
    else if (known !== undefined || !this.#wasRecorded(flow.entry)) this.#end(tracked, flow, closedAt);
  }

  /** Ends the flows that have vanished without an event. They were last seen in the previous scan. */
  endScan(): void {
    this.#scan.isRunning = false;
    for (const [key, tracked] of this.#byKey) {
      if (tracked.lastScan === this.#scan.number) continue;
      const { open } = tracked;
      if (open !== undefined) this.#add(tracked, { ...open, endedAt: Math.max(open.startedAt, this.#previousScanAt) });
      this.#byKey.delete(key);
    }
  }

  destroyed(flow: UserFlow, now: number): void {
    const known = this.#byKey.get(flow.key);
    const stoppedAt = flow.entry.stoppedAt || now;
    if (known === undefined || known.open !== undefined)
      this.#end(known, flow, this.#closedAt(flow.entry, stoppedAt) ?? stoppedAt);
    // Keep a marker during a scan. The scan may still list the flow, and must see that the flow has ended.
    if (this.#scan.isRunning) this.#track(flow.key);
    else this.#byKey.delete(flow.key);
  }

  /** @param open which open flows to report: only `new` flows, also flows whose counters have `changed`, or `all`. */
  takeChanges(open: "new" | "changed" | "all"): FlowChanges {
    const changed: StoredFlow[] = [];
    for (const tracked of this.#byKey.values()) {
      const { open: flow, reported } = tracked;
      if (flow === undefined) continue;
      if (reported !== undefined && (open === "new" || (open === "changed" && !hasGrown(reported, flow)))) continue;
      changed.push(flow);
      tracked.reported = flow;
    }
    const changes = { open: changed, ended: this.#ended, closedKeys: this.#closedKeys, dropped: this.#dropped };
    this.#ended = [];
    this.#closedKeys = [];
    this.#dropped = 0;
    return changes;
  }

  #track(key: number): Tracked {
    const tracked = { open: undefined, reported: undefined, lastScan: this.#scan.number };
    this.#byKey.set(key, tracked);
    return tracked;
  }

  #wasRecorded({ startedAt }: AccountedEntry): boolean {
    return this.#scan.number === 1 && startedAt < this.#recordedUntil;
  }

  /**
   * Returns when the TCP connection was closed, to the second, which is when its conntrack timeout started. Undefined
   * if it is not closed.
   */
  #closedAt({ protocol, tcpState, remainingS }: AccountedEntry, now: number): number | undefined {
    if (protocol !== PROTOCOLS.tcp) return undefined;
    if (tcpState !== TCP_CONNTRACK_TIME_WAIT && tcpState !== TCP_CONNTRACK_CLOSE) return undefined;
    const timeoutS = tcpState === TCP_CONNTRACK_CLOSE ? this.#timeouts.closeS : this.#timeouts.timeWaitS;
    // The kernel rounds the remaining time down.
    return now - Math.max(0, (timeoutS - remainingS) * 1_000 - 500);
  }

  #end(tracked: Tracked | undefined, flow: UserFlow, endedAt: number): void {
    this.#add(tracked, storedFlow(flow, tracked?.open?.startedAt ?? endedAt, endedAt));
  }

  #add(tracked: Tracked | undefined, flow: StoredFlow): void {
    if (tracked?.reported !== undefined) this.#closedKeys.push(flow.key);
    if (tracked !== undefined) tracked.open = tracked.reported = undefined;
    if (this.#ended.length < MAX_ENDED_FLOWS) this.#ended.push(flow);
    else this.#dropped += 1;
  }
}

const hasGrown = (before: StoredFlow, now: StoredFlow): boolean =>
  before.bytesSent !== now.bytesSent || before.bytesReceived !== now.bytesReceived;

/** @param firstSeenAt the start of a flow that has no timestamp. */
function storedFlow({ key, side, server, entry }: UserFlow, firstSeenAt: number, endedAt?: number): StoredFlow {
  const startedAt = entry.startedAt || firstSeenAt;
  return {
    key,
    side,
    protocol: entry.protocol,
    source: entry.source,
    sourcePort: entry.sourcePort,
    destination: server,
    port: entry.port,
    dialled: entry.dialled,
    startedAt,
    endedAt: endedAt === undefined ? undefined : Math.max(startedAt, endedAt),
    bytesSent: entry.bytesSent,
    bytesReceived: entry.bytesReceived,
    isAnswered: entry.hasSeenReply,
    translated: { source: entry.translatedSource, port: entry.translatedSourcePort },
  };
}
