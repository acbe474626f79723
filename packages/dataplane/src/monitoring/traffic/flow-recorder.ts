import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import type { Sysctls } from "../../base/linux/sysctl.ts";
import { FLOW_RECORDER_TIMING } from "../../base/timing/traffic.ts";
import type { FlowFile } from "./flow-file.ts";
import type { FlowLines } from "./flow-lines.ts";
import { type ClosedTimeouts, FlowTracker, type StoredFlow } from "./flow-tracker.ts";
import { type FlowSource, FlowWatch } from "./flow-watch.ts";

/** The running flow log: each round scans conntrack, writes the changes to the file, and logs the flows that have ended. */

export interface RecorderOptions extends FlowSource {
  readonly sysctls: Sysctls;
  readonly file: FlowFile;
  readonly lines: FlowLines;
}

const LINES_PER_TURN = 500;

export class FlowRecorder {
  readonly #options: RecorderOptions;
  readonly #tracker: FlowTracker;
  readonly #watch: FlowWatch;
  readonly #startedAt = Date.now();
  #lostEvents = 0;
  #countersWrittenAt = performance.now();
  #logged: Promise<void> = Promise.resolve();

  /** Throws if the kernel refuses to send events. */
  constructor(options: RecorderOptions) {
    this.#options = options;
    this.#watch = new FlowWatch(options, (flow) => this.#tracker.destroyed(flow, Date.now()));
    this.#tracker = new FlowTracker(options.file.resume(this.#startedAt));
  }

  get trackedFlows(): number {
    return this.#tracker.size;
  }

  /** Runs one round. Throws if the kernel refuses the scan. The caller runs one round at a time. */
  async record(withCounters: boolean): Promise<void> {
    const { file, sysctls } = this.#options;
    const timeouts = await closedTimeouts(sysctls);
    const scannedAt = Date.now();
    this.#tracker.beginScan(scannedAt, timeouts);
    await this.#watch.scan((flow) => this.#tracker.seen(flow, Date.now()));
    this.#tracker.endScan();
    const areCountersDue =
      withCounters || performance.now() - this.#countersWrittenAt > FLOW_RECORDER_TIMING.countersEveryMs;
    if (areCountersDue) this.#countersWrittenAt = performance.now();
    // After a failure, rewrite all open flows, because the stored rows may be outdated or gone.
    const hasAllOpen = file.problem !== undefined;
    const regular = areCountersDue ? "changed" : "new";
    const changes = this.#tracker.takeChanges(hasAllOpen ? "all" : regular);
    const lostEvents = this.#watch.lostEvents;
    const dropped = changes.dropped + ((lostEvents - this.#lostEvents) >>> 0);
    this.#lostEvents = lostEvents;
    this.#logged = Promise.all([this.#logged, this.#logLines(changes.ended)]).then(() => {});
    await file.write({ ...changes, scannedAt, hasAllOpen }, dropped);
  }

  /** Resolves when the lines of all rounds are logged. */
  close(): Promise<void> {
    this.#watch.close();
    return this.#logged;
  }

  async #logLines(ended: readonly StoredFlow[]): Promise<void> {
    const { lines, routes } = this.#options;
    lines.forgetOld(performance.now());
    if (ended.length > 0) await sleep(FLOW_RECORDER_TIMING.proxyReportMs);
    for (const [index, flow] of ended.entries()) {
      // The previous process may have logged a flow that ended before this one began.
      if ((flow.endedAt ?? 0) >= this.#startedAt) lines.addTracked(flow, routes());
      if (index % LINES_PER_TURN === LINES_PER_TURN - 1) await nextTurn();
    }
  }
}

async function closedTimeouts(sysctls: Sysctls): Promise<ClosedTimeouts> {
  return {
    timeWaitS: Number((await sysctls.read("net/netfilter/nf_conntrack_tcp_timeout_time_wait")) ?? 120),
    closeS: Number((await sysctls.read("net/netfilter/nf_conntrack_tcp_timeout_close")) ?? 10),
  };
}
