import type { ConnectOutcome } from "../../plan/contract/connect-outcomes.ts";
import { type ServiceEnd, serviceKey } from "../contract.ts";
import type { ResetCode } from "../frames/frame.ts";
import type { SpliceWatcher } from "../splice/splice.ts";
import type { LastError, ServiceCounts } from "./worker-counts.ts";

/** Counts the flows of one worker by service, since the worker started. Only `flowsOpen` can decrease. */

type FlowEvents = Pick<SpliceWatcher, "connected" | "finished">;

export class FlowMetrics {
  readonly #countsByKey = new Map<string, ServiceCounts>();
  #unmatchedFlows = 0;
  #lastUnmatched: LastError | undefined;

  refuse(service: ServiceEnd, reason: string): void {
    const counts = this.#countsOf(service);
    counts.flowsRefused += 1;
    counts.lastRefusal = this.#errorNow(reason);
  }

  reportLoop(service: ServiceEnd, destination: string): void {
    this.#countsOf(service).lastLoop = this.#errorNow(destination);
  }

  /** Counts the final outcome of a connection attempt. */
  countConnect(service: ServiceEnd, outcome: ConnectOutcome): void {
    addOutcome(this.#countsOf(service), outcome);
  }

  /** Counts a new flow. The returned watcher counts its bytes and its outcome, and passes the events on to `next`. */
  countFlow(service: ServiceEnd, next: FlowEvents): SpliceWatcher {
    return new CountedFlow(this.#countsOf(service), next);
  }

  /** Like {@link countFlow}, for a test of the handshake. It counts only a failure, because a flow follows a success. */
  countHandshake(service: ServiceEnd, next: FlowEvents): SpliceWatcher {
    return {
      connected: () => next.connected(),
      fromSocket: () => {},
      toSocket: () => {},
      finished: (reason) => {
        if (reason !== "cancelled") this.countConnect(service, outcomeOf(reason));
        next.finished(reason);
      },
    };
  }

  /** Counts a connection or flow that could not be assigned to a service. */
  refuseUnmatched(reason: string): void {
    this.#unmatchedFlows += 1;
    this.#lastUnmatched = this.#errorNow(reason);
  }

  get services(): ServiceCounts[] {
    return [...this.#countsByKey.values()];
  }

  get unmatched(): { flows: number; last?: LastError } {
    const last = this.#lastUnmatched;
    return { flows: this.#unmatchedFlows, ...(last === undefined ? {} : { last }) };
  }

  #countsOf(service: ServiceEnd): ServiceCounts {
    const key = serviceKey(service);
    const found = this.#countsByKey.get(key);
    if (found !== undefined) return found;
    const fresh = zeroCounts(service);
    this.#countsByKey.set(key, fresh);
    return fresh;
  }

  #errorNow(text: string): LastError {
    return { at: Date.now(), text: text.slice(0, 1000) };
  }
}

class CountedFlow implements SpliceWatcher {
  readonly #counts: ServiceCounts;
  readonly #next: FlowEvents;
  #hasOutcome = false;

  constructor(counts: ServiceCounts, next: FlowEvents) {
    this.#counts = counts;
    this.#next = next;
    counts.flowsOpen += 1;
    counts.flowsTotal += 1;
  }

  connected(): void {
    this.#countOutcome("connected");
    this.#next.connected();
  }

  fromSocket(bytes: number): void {
    if (this.#counts.role === "entry") this.#counts.bytesIn += bytes;
    else this.#counts.bytesOut += bytes;
  }

  toSocket(bytes: number): void {
    if (this.#counts.role === "entry") this.#counts.bytesOut += bytes;
    else this.#counts.bytesIn += bytes;
  }

  finished(reason: ResetCode | undefined): void {
    this.#counts.flowsOpen -= 1;
    this.#countOutcome(outcomeOf(reason));
    this.#next.finished(reason);
  }

  #countOutcome(outcome: ConnectOutcome): void {
    if (!this.#hasOutcome) addOutcome(this.#counts, outcome);
    this.#hasOutcome = true;
  }
}

function addOutcome({ connects }: ServiceCounts, outcome: ConnectOutcome): void {
  connects[outcome] = (connects[outcome] ?? 0) + 1;
}

export function zeroCounts({ serviceId, role }: ServiceEnd): Omit<ServiceCounts, "lastRefusal" | "lastLoop"> {
  return { serviceId, role, flowsOpen: 0, flowsTotal: 0, flowsRefused: 0, bytesIn: 0, bytesOut: 0, connects: {} };
}

/** The outcome of a connection whose flow ended before it was established. `undefined`: both ends closed normally. */
export function outcomeOf(code: ResetCode | undefined): ConnectOutcome {
  return code === undefined ? "cancelled" : OUTCOMES[code];
}

const OUTCOMES: Readonly<Record<ResetCode, ConnectOutcome>> = {
  connect_refused: "refused",
  connect_unreachable: "unreachable",
  connect_timeout: "timed_out",
  connect_failed: "failed",
  not_admitted: "not_admitted",
  cancelled: "cancelled",
  overloaded: "not_carried",
  stopping: "not_carried",
  link_lost: "not_carried",
};
