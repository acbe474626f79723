import type { ConnectOutcome } from "../../contract/connect-outcomes.ts";
import type { PegasusService } from "../contract.ts";
import type { ResetCode } from "../flows/frame.ts";
import type { SpliceWatcher } from "../splice/splice.ts";
import type { LastError, WorkerCounts } from "./worker-counts.ts";

/** Counts the flows of one worker by service, since the worker started. Only `flowsOpen` can decrease. */

export type ServiceCounts = WorkerCounts["services"][number];

export type ConnectAttempt = Pick<SpliceWatcher, "connected" | "finished">;

export class FlowMetrics {
  readonly #countsByKey = new Map<string, ServiceCounts>();
  #unmatchedFlows = 0;
  #lastUnmatched: LastError | undefined;
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  of(service: Pick<PegasusService, "serviceId" | "role">): ServiceCounts {
    const key = `${service.role} ${service.serviceId}`;
    const found = this.#countsByKey.get(key);
    if (found !== undefined) return found;
    const { serviceId, role } = service;
    const fresh = {
      ...{ serviceId, role, flowsOpen: 0, flowsTotal: 0, flowsRefused: 0, bytesIn: 0, bytesOut: 0 },
      connects: {},
    };
    this.#countsByKey.set(key, fresh);
    return fresh;
  }

  refuse(service: Pick<PegasusService, "serviceId" | "role">, reason: string): void {
    const counts = this.of(service);
    counts.flowsRefused += 1;
    counts.lastRefusal = this.#errorNow(reason);
  }

  /** Counts the final outcome of a connection attempt. */
  countConnect(service: Pick<PegasusService, "serviceId" | "role">, outcome: ConnectOutcome): void {
    const { connects } = this.of(service);
    connects[outcome] = (connects[outcome] ?? 0) + 1;
  }

  /** Starts to count a connection attempt. The first of the returned callbacks to be called decides its outcome. */
  attempt(service: Pick<PegasusService, "serviceId" | "role">): ConnectAttempt {
    let isCounted = false;
    const count = (outcome: ConnectOutcome): void => {
      if (!isCounted) this.countConnect(service, outcome);
      isCounted = true;
    };
    return { connected: () => count("connected"), finished: (reason) => count(outcomeOf(reason)) };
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

  #errorNow(text: string): LastError {
    return { at: this.#nowMs(), text: text.slice(0, 1000) };
  }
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
