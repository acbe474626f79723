import { fstatSync, statSync } from "node:fs";
import { createServer } from "node:net";
import { setFlagsFromString } from "node:v8";
import { messageOf } from "@arctic/core/internal/base";
import { reserveCallMemory, startPool } from "../../base/linux/inner-sockets.ts";
import { libc } from "../../base/linux/libc.ts";
import { returnMemoryWhenQuiet } from "../../base/linux/memory-return.ts";
import { enterNamespace } from "../../base/linux/namespace.ts";
import type { ExitReport } from "../../plan/contract/exit-report.ts";
import { buffers } from "../buffers/buffer-pool.ts";
import { RELAY_ENGINE } from "../contract.ts";
import { openRawSockets } from "../ends/syn-packet.ts";
import * as TIMERS from "../flows/timers.ts";
import { lendSocketsBy, socketReturned } from "../link/link-socket.ts";
import { takeLinkTraffic } from "../link/link-traffic.ts";
import { checkTransparent } from "../link/socket.ts";
import { takeLinkSamples, yieldToward } from "../link/tls-link.ts";
import { DataPath } from "./data-path.ts";
import { Successors, type ToFormerWorker } from "./successor.ts";
import { HOST_NAMESPACE_FD, PACKET_LOG_FD, SUCCESSOR_FD } from "./worker-command.ts";
import type { FromWorker, ToWorker } from "./worker-message.ts";
import { dropRights } from "./worker-rights.ts";

/**
 * A worker process: one data path that the parent controls. If the parent exits, the worker continues until the next
 * data plane takes the new flows, and exits after its last flow.
 */

/**
 * Each flow runs the same small amount of code, so V8 optimises it after a sixth of the usual calls and skips its
 * mid-tier compiler. A V8 without one of these flags reports that on standard error and continues.
 */
const V8_FLAGS = [
  "--no-maglev",
  "--invocation-count-for-turbofan=500",
  "--minimum-invocations-after-ic-update=100",
] as const;
const TUNE_AFTER_FLOWS = 20;

const HAS_INNER_NAMESPACE = fstatSync(HOST_NAMESPACE_FD).ino !== statSync("/proc/self/ns/net").ino;

let path: DataPath | undefined;
let wasUsed = false;
let isTuned = false;
let lastFlow = { total: 0, at: performance.now() };
/** Resolves when the last plan that was received has been applied. It keeps the plans in order. */
let applied: Promise<void> = Promise.resolve();
let drainLimitMs = 0;
let hasFormerWorkers = false;
let isRetired = false;
let successors: Successors | undefined;

process.on("disconnect", () => (successors === undefined ? process.exit(0) : successors.countGone()));
// The parent reads standard error. When it has exited, a write must not end this process.
process.stderr.on("error", () => {});
// Ctrl-C in a terminal reaches the whole process group. The parent decides how its workers stop.
process.on("SIGINT", () => {});
process.on("message", (message: ToWorker) => receive(message));
reportRegularly();
// Node's types omit that it can pass a bare handle.
lendSocketsBy(
  (handle) => process.connected && process.send?.({ type: "socket" }, handle as never, () => {}) !== undefined,
);
void sayHello();

/** Leaves libuv's pool in the inner namespace, moves the main thread to the host's namespace, and drops root. */
async function sayHello(): Promise<void> {
  try {
    reserveCallMemory();
    openRawSockets();
    await startPool();
    if (HAS_INNER_NAMESPACE) enterNamespace(HOST_NAMESPACE_FD);
    libc().close(HOST_NAMESPACE_FD);
    const keepsRights = dropRights();
    checkTransparent();
    send({ type: "hello", engine: RELAY_ENGINE, keepsRights });
  } catch (error) {
    send({ type: "unable", reason: shortMessageOf(error) });
  }
}

/** Reports less often once no flow has been open for a while. */
function reportRegularly(): void {
  for (const report of [reportUse, reportFlows, reportLinks]) guarded(report);
  tuneV8();
  const total = path?.flowsTotal ?? 0;
  if ((path?.flowCount ?? 0) > 0 || total !== lastFlow.total) lastFlow = { total, at: performance.now() };
  const isIdle = performance.now() - lastFlow.at > TIMERS.workerIdleMs;
  setTimeout(reportRegularly, isIdle ? TIMERS.idleReportEveryMs : TIMERS.reportUseEveryMs).unref();
}

/** Enables the V8 flags after some flows. The optimising compiler takes 6 MB, so an idle worker does without it. */
function tuneV8(): void {
  if (isTuned || (path?.flowsTotal ?? 0) < TUNE_AFTER_FLOWS) return;
  isTuned = true;
  for (const flag of V8_FLAGS) setFlagsFromString(flag);
}

/** Runs a report. If the report fails, the parent counts the failure, and the flows continue. */
function guarded<T>(report: () => T): T | undefined {
  try {
    return report();
  } catch (error) {
    send({ type: "unreported", reason: shortMessageOf(error) });
    return undefined;
  }
}

/** Reports the use of limits while there is any, and once more afterwards, so that the parent sees it fall to zero. */
function reportUse(): void {
  const use = path?.takeUse() ?? [];
  const isUsed = use.some(({ bytes, waiting }) => bytes > 0 || waiting > 0);
  if (isUsed || wasUsed) send({ type: "use", use });
  wasUsed = isUsed;
}

function reportLinks(): void {
  const samples = takeLinkSamples();
  const traffic = takeLinkTraffic();
  if (samples.length + traffic.length > 0) send({ type: "links", samples, traffic });
}

/** Reports the connections that have ended, if the parent logs them. */
function reportFlows(): void {
  const taken = path?.takeFlows();
  if (taken !== undefined && taken.flows.length > 0)
    send({ type: "flows", flows: [...taken.flows], missed: taken.missed });
}

function receive(message: ToWorker): void {
  switch (message.type) {
    case "start":
      applied = start(message);
      return;
    case "apply":
      applied = applied.then(() => apply(message));
      return;
    case "former_workers_ended":
      hasFormerWorkers = false;
      return;
    case "socket_returned":
      socketReturned();
      return;
    case "alert":
      path?.handleAlert(message.alert);
      return;
    case "rates":
      path?.setRates(message.rates);
      return;
    case "yield":
      yieldToward(message.fingerprints);
      return;
    case "count":
      send({ type: "counts", request: message.request, counts: guarded(() => path?.counts(message.withLinks)) });
      return;
    case "probe":
      void probe(message);
      return;
    case "stop":
      void stop(message.drainMs);
      return;
  }
}

async function start(message: Extract<ToWorker, { type: "start" }>): Promise<void> {
  const { plan, ...options } = message;
  drainLimitMs = message.drainLimitMs;
  hasFormerWorkers = message.hasFormerWorkers;
  try {
    const onExits = (reports: readonly ExitReport[]) => send({ type: "exits", reports: [...reports] });
    const { packetLogGroup: group } = message;
    const packetLog = group === undefined ? undefined : { fd: PACKET_LOG_FD, group };
    const started = await DataPath.start(
      {
        ...options,
        onExits,
        onAlert: (alert) => (process.connected ? send({ type: "alert", alert }) : successors?.alert(alert)),
        packetLog,
        hasInnerNamespace: HAS_INNER_NAMESPACE,
        hasFormerWorkers: () => hasFormerWorkers,
      },
      plan,
    );
    path = started;
    successors = new Successors(createServer().listen({ fd: SUCCESSOR_FD }), {
      onMessage: receiveFromSuccessor,
      onAbandoned: () => void stop(0),
      counts: () => guarded(() => started.counts(true)),
    });
    returnMemoryWhenQuiet(
      () => started.flowCount,
      () => buffers.clear(),
    );
    send({ type: "ready" });
  } catch (error) {
    send({ type: "failed", reason: shortMessageOf(error) });
  }
}

async function apply({ request, plan }: Extract<ToWorker, { type: "apply" }>): Promise<void> {
  try {
    await path?.apply(plan);
    send({ type: "applied", request });
  } catch (error) {
    send({ type: "applied", request, error: shortMessageOf(error) });
  }
}

function receiveFromSuccessor(message: ToFormerWorker): void {
  if (message.type === "end") void stop(0);
  if (message.type === "alert") path?.handleAlert(message.alert);
  if (message.type !== "plan") return;
  if (!isRetired) void path?.retire(drainLimitMs).then(() => process.exit(0));
  isRetired = true;
  // If the plan cannot be applied, stop the worker, because that plan may no longer allow the open flows.
  applied = applied.then(() => path?.apply(message.plan)).catch(() => stop(0));
}

async function probe({ request, peerId, flow, limitMs }: Extract<ToWorker, { type: "probe" }>): Promise<void> {
  const outcome = await path?.probe(peerId, flow, limitMs);
  send({ type: "probed", request, outcome: outcome ?? { type: "no_link", reason: "Pegasus is starting" } });
}

async function stop(drainMs: number): Promise<void> {
  await path?.stop(drainMs);
  process.exit(0);
}

function send(message: FromWorker): void {
  process.send?.(message, () => {});
}

/** A message to the parent process has a limited length. */
function shortMessageOf(error: unknown): string {
  return messageOf(error).slice(0, 1000);
}
