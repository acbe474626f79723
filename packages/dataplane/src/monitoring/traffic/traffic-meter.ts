import { join } from "node:path";
import { fault } from "@arctic/core/faults";
import { messageOf } from "@arctic/core/internal/base";
import type { Log } from "../../base/linux/log.ts";
import type { Sysctls } from "../../base/linux/sysctl.ts";
import { TRAFFIC_METER_TIMING } from "../../base/timing/traffic.ts";
import type { EndedConnection } from "../../pegasus/contract.ts";
import { type HostFault, hostFaultOf } from "../../plan/contract/inspection.ts";
import { CONNTRACK_EVENTS } from "../../plan/desired/names.ts";
import type { FlowQuery, FlowSearch, TopReport, TopRequest } from "./contract.ts";
import { FlowFile } from "./flow-file.ts";
import { FlowLines } from "./flow-lines.ts";
import { FlowRecorder } from "./flow-recorder.ts";
import type { FlowSource } from "./flow-watch.ts";
import { type Measurement, measure, topReport } from "./top.ts";

/** Answers `top` and `flows`, and runs the flow log if it is on. It only reads from the kernel, so it cannot affect traffic. */

export interface TrafficMeterOptions extends FlowSource {
  readonly sysctls: Sysctls;
  readonly log: Log;
  /** Receives the log event `flow`. */
  readonly flowEventLog: Log;
  readonly stateDir: string;
  readonly flowLog: boolean;
  readonly flowLogLimitBytes: number;
}

const FLOW_LOG_FILE = "flows.db";

export class TrafficMeter {
  readonly #options: TrafficMeterOptions;
  readonly #file: FlowFile;
  readonly #lines: FlowLines;
  /** The running measurements by their window. Callers with the same window share a measurement. */
  readonly #measurements = new Map<number, Promise<Measurement>>();
  #recorder: FlowRecorder | undefined;
  /** Why the last round could not read the kernel's flows. */
  #kernelProblem: string | undefined;
  /** Rounds and searches run one at a time. This is the operation that was queued last. */
  #lastOperation: Promise<unknown> = Promise.resolve();
  #timer: NodeJS.Timeout | undefined;
  #isStopped = false;

  constructor(options: TrafficMeterOptions) {
    const { stateDir, flowLogLimitBytes, log } = options;
    this.#options = options;
    this.#file = new FlowFile(join(stateDir, FLOW_LOG_FILE), flowLogLimitBytes, log);
    this.#lines = new FlowLines((fields) => options.flowEventLog.info(fields, "flow"));
  }

  /** Starts recording, if the flow log is on. */
  start(): void {
    if (this.#options.flowLog) void this.#recordRegularly();
  }

  /** Reports a flow log that is on but cannot record. */
  faults(): HostFault[] {
    const error = this.#options.flowLog ? (this.#kernelProblem ?? this.#file.problem) : undefined;
    return error === undefined ? [] : [hostFaultOf(fault("flow_log_failed", { error }))];
  }

  /** Logs a connection that has ended in Pegasus. */
  logProxied(flow: EndedConnection): void {
    this.#lines.addProxied(flow);
  }

  async top({ window_ms, limit }: TopRequest): Promise<TopReport> {
    const running =
      this.#measurements.get(window_ms) ??
      measure(this.#options, window_ms).finally(() => this.#measurements.delete(window_ms));
    this.#measurements.set(window_ms, running);
    const report = topReport(await running, limit);
    const hasEvents = ((await this.#options.sysctls.read(CONNTRACK_EVENTS)) ?? "0") !== "0";
    return { ...report, is_complete: report.is_complete && hasEvents };
  }

  /** Searches the flow log. Records a round first, so that the answer is up to date. */
  flows(query: FlowQuery): Promise<FlowSearch> {
    return this.#inTurn(async () => {
      const { flowLog } = this.#options;
      if (flowLog && !this.#isStopped) await this.#record(true);
      const found = await this.#file.search(query, flowLog, Date.now());
      if (!flowLog) this.#file.close();
      return this.#kernelProblem === undefined ? found : { ...found, state: "failing", problem: this.#kernelProblem };
    });
  }

  /** Records a final round, and closes the file. */
  stop(): Promise<void> {
    this.#isStopped = true;
    clearTimeout(this.#timer);
    return this.#inTurn(async () => {
      if (this.#recorder !== undefined) await this.#record(true);
      await this.#recorder?.close();
      this.#file.close();
    });
  }

  async #recordRegularly(): Promise<void> {
    await this.#inTurn(() => this.#record(false));
    const wantedMs = TRAFFIC_METER_TIMING.pauseMs.perFlow * (this.#recorder?.trackedFlows ?? 0);
    const pauseMs = Math.min(
      TRAFFIC_METER_TIMING.pauseMs.longest,
      Math.max(TRAFFIC_METER_TIMING.pauseMs.least, wantedMs),
    );
    if (!this.#isStopped) this.#timer = setTimeout(() => void this.#recordRegularly(), pauseMs).unref();
  }

  async #record(withCounters: boolean): Promise<void> {
    try {
      this.#recorder ??= new FlowRecorder({ ...this.#options, file: this.#file, lines: this.#lines });
      await this.#recorder.record(withCounters);
      this.#kernelProblem = undefined;
    } catch (error) {
      if (this.#kernelProblem === undefined) this.#options.log.error({ reason: messageOf(error) }, "flow_log_failed");
      this.#kernelProblem = messageOf(error);
      // Expire Pegasus's reports here. Without scans, they would grow without bound.
      this.#lines.forgetOld(performance.now());
    }
  }

  #inTurn<T>(operation: () => Promise<T>): Promise<T> {
    const result = this.#lastOperation.then(operation);
    this.#lastOperation = result.catch(() => {});
    return result;
  }
}
