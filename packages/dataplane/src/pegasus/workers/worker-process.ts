import type { ChildProcess } from "node:child_process";
import { rm } from "node:fs/promises";
import { getCompileCacheDir } from "node:module";
import { basename, dirname } from "node:path";
import { messageOf } from "@arctic/core/internal/base";
import type * as z from "zod";
import { HUNG, makesProgress, runsEventLoop, watchForHang } from "../../base/linux/hangs.ts";
import { libc } from "../../base/linux/libc.ts";
import { openOwnNamespace } from "../../base/linux/namespace.ts";
import type { DroppedValues } from "../../base/linux/plausible.ts";
import { startProcess } from "../../base/linux/runner.ts";
import { listenUnix } from "../../base/linux/unix-socket.ts";
import type { LinkTraffic } from "../../base/path-reports.ts";
import type { ExitReport } from "../../plan/contract/exit-report.ts";
import type { LinkSample } from "../../plan/contract/loss-repair.ts";
import { type LinkAlert, type PegasusPlan, type ProbeOutcome, serviceKey } from "../contract.ts";
import * as TIMERS from "../flows/timers.ts";
import type { OpenRequest } from "../frames/frame.ts";
import { forceBuffers } from "../link/link-socket.ts";
import type { LoggedFlow, WorkerCounts } from "../metrics/worker-counts.ts";
import type { WorkerCommand } from "./worker-command.ts";
import {
  type FromWorker,
  fromWorkerSchema,
  type ServiceRate,
  type ServiceUse,
  type ToWorker,
} from "./worker-message.ts";

/** A worker process, as its parent sees it. */

export type StartMessage = Extract<ToWorker, { type: "start" }>;

export interface WorkerOptions {
  readonly command: WorkerCommand;
  /** The path of the unix socket through which the next data plane can find the worker. */
  readonly socketPath: string;
  /** The descriptor to pass as {@link PACKET_LOG_FD}. */
  readonly packetLogFd: number | undefined;
  readonly dropped: DroppedValues;
}

const STDERR_KEPT = 2000;

interface Answer {
  readonly error?: string;
  /** The worker has ended or did not answer. */
  readonly isMissing?: true;
  readonly counts?: WorkerCounts | undefined;
  readonly outcome?: ProbeOutcome;
}

export class WorkerProcess {
  readonly #child: ChildProcess;
  readonly #dropped: DroppedValues;
  readonly #answersByRequest = new Map<number, (answer: Answer) => void>();
  readonly #nextMessageWaiters: ((message: FromWorker) => void)[] = [];
  readonly #endWatch: () => void;
  #isListening = false;
  #wasHeard = false;
  #lastRequest = 0;
  #stderr = "";
  #useByKey: ReadonlyMap<string, ServiceUse> = new Map();
  readonly #bytesByKey = new Map<string, number>();
  /** Why the worker still has its parent's privileges. Undefined if it has dropped them. */
  keepsRights: string | undefined;
  /** Receives the connections that have ended, if they are logged. */
  onFlows: (flows: readonly LoggedFlow[], missed: number) => void = () => {};
  /** Resolves when the process has exited or could not be started, with the reason and the end of its standard error. */
  readonly exited: Promise<string>;
  /** Called when the state of an exit has changed. */
  onExits: (reports: readonly ExitReport[]) => void = () => {};
  onLinks: (samples: readonly LinkSample[], traffic: readonly LinkTraffic[]) => void = () => {};
  onAlert: (alert: LinkAlert) => void = () => {};

  private constructor({ command, socketPath, packetLogFd, dropped }: WorkerOptions) {
    this.#dropped = dropped;
    // Create the socket in the parent, because the worker cannot access its path in the private folder. See
    // successor.ts.
    const successorFd = listenUnix(socketPath);
    const hostFd = openOwnNamespace();
    // The worker ignores the last argument. The next data plane uses that argument to find a hung worker.
    this.#child = startProcess(command.command, [...command.args, basename(socketPath)], {
      env: workerEnvironment(),
      stdio: ["ignore", "ignore", "pipe", "ipc", successorFd, packetLogFd ?? "ignore", hostFd],
      ipc: true,
    });
    for (const fd of [successorFd, hostFd]) libc().close(fd);
    this.exited = new Promise((resolve) => {
      this.#child.on("error", (error) => resolve(error.message));
      this.#child.on("exit", (code, signal) => resolve(this.#exitReason(code, signal)));
    });
    this.#child.stderr?.on("data", (chunk: Buffer) => {
      this.#stderr = (this.#stderr + chunk.toString("utf8")).slice(-STDERR_KEPT);
    });
    this.#child.on("message", (raw, handle) => {
      forceBuffers(handle);
      this.#receive(raw);
    });
    const isWorking = makesProgress(this.#child.pid);
    const isServing = runsEventLoop(this.#child.pid, () => this.#takeWasHeard());
    this.#endWatch = watchForHang(
      () => (this.#isListening ? isServing() : isWorking()),
      () => {
        this.#stderr = HUNG;
        this.kill();
      },
    );
    void this.exited.then((reason) => {
      this.#endWatch();
      void rm(socketPath, { force: true });
      for (const answer of [...this.#answersByRequest.values()]) answer({ error: reason, isMissing: true });
    });
  }

  /**
   * Starts the process.
   * @throws Error with the reason if the worker cannot run.
   */
  static async start(options: WorkerOptions): Promise<WorkerProcess> {
    const worker = new WorkerProcess(options);
    const reply = await worker.#next(TIMERS.workerStartMs);
    if (reply?.type === "hello") return Object.assign(worker, { keepsRights: reply.keepsRights });
    worker.kill();
    if (reply?.type === "unable") throw new Error(reply.reason);
    throw new Error(reply === undefined ? await worker.exited : "its first message was not a hello");
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** Resolves when the worker listens. @throws Error with the reason if it cannot. */
  async listen(message: StartMessage): Promise<void> {
    this.#send(message);
    const reply = await this.#next(TIMERS.workerStartMs);
    this.#isListening = reply?.type === "ready";
    if (this.#isListening) return;
    this.kill();
    throw new Error(reply?.type === "failed" ? reply.reason : await this.exited);
  }

  /**
   * Resolves when the worker has applied the plan, or has ended. There is no timeout, unless the worker hangs.
   * @throws Error if it failed.
   */
  async apply(plan: PegasusPlan): Promise<void> {
    const answer = await this.#ask((request) => ({ type: "apply", request, plan }), "without_limit");
    if (answer.isMissing !== true && answer.error !== undefined) throw new Error(answer.error);
  }

  /** Undefined if the worker does not listen yet, or does not answer. */
  async count(withLinks: boolean): Promise<WorkerCounts | undefined> {
    return (await this.#ask((request) => ({ type: "count", request, withLinks }))).counts;
  }

  /** Opens a test flow to the peer and returns its outcome. */
  async probe(peerId: string, flow: OpenRequest, limitMs: number): Promise<ProbeOutcome> {
    const { outcome, error } = await this.#ask((request) => ({ type: "probe", request, peerId, flow, limitMs }));
    return outcome ?? { type: "no_link", reason: `Pegasus did not try: ${error}` };
  }

  /** The last use of each limit that the worker reported, by role and service id. */
  get useByKey(): ReadonlyMap<string, ServiceUse> {
    return this.#useByKey;
  }

  /** Returns the bytes that the worker let through since the last call, by role and service id. */
  takeBytes(): [key: string, bytes: number][] {
    const bytes = [...this.#bytesByKey];
    this.#bytesByKey.clear();
    return bytes;
  }

  setRates(rates: readonly ServiceRate[]): void {
    this.#send({ type: "rates", rates });
  }

  yieldToward(fingerprints: readonly string[]): void {
    this.#send({ type: "yield", fingerprints });
  }

  alert(alert: LinkAlert): void {
    this.#send({ type: "alert", alert });
  }

  notifyFormerWorkersEnded(): void {
    this.#send({ type: "former_workers_ended" });
  }

  /** Detaches from the worker, which keeps running and waits for the next data plane. */
  leave(): void {
    this.#endWatch();
    if (this.#child.connected) this.#child.disconnect();
    this.#child.stderr?.destroy();
    this.#child.unref();
  }

  stop(drainMs: number): void {
    this.#send({ type: "stop", drainMs });
  }

  kill(): void {
    this.#child.kill("SIGKILL");
  }

  /**
   * Returns whether the worker has sent a message since the last call. The pool asks for counts every second, so a
   * healthy listening worker is never silent.
   */
  #takeWasHeard(): boolean {
    const wasHeard = this.#wasHeard;
    this.#wasHeard = false;
    return wasHeard;
  }

  #ask(message: (request: number) => ToWorker, wait: "briefly" | "without_limit" = "briefly"): Promise<Answer> {
    if (!this.#child.connected) return Promise.resolve({ error: "it has ended", isMissing: true });
    this.#lastRequest += 1;
    const request = this.#lastRequest;
    return new Promise((resolve) => {
      const answer = (given: Answer) => {
        clearTimeout(timer);
        this.#answersByRequest.delete(request);
        resolve(given);
      };
      const error = `it did not answer within ${TIMERS.workerAnswerMs / 1000} s`;
      const giveUp = () => answer({ error, isMissing: true });
      const timer = wait === "briefly" ? setTimeout(giveUp, TIMERS.workerAnswerMs) : undefined;
      this.#answersByRequest.set(request, answer);
      this.#send(message(request));
    });
  }

  #send(message: ToWorker): void {
    // `exited` reports the death of a worker, so a failed send can be ignored.
    if (this.#child.connected) this.#child.send(message, () => {});
  }

  /** The next message that does not answer a request. Undefined if the process exits or sends nothing in time. */
  #next(waitMs: number): Promise<FromWorker | undefined> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => {
        this.kill();
        resolve(undefined);
      }, waitMs);
      const done = (message: FromWorker | undefined) => {
        clearTimeout(timer);
        resolve(message);
      };
      this.#nextMessageWaiters.push(done);
      void this.exited.then(() => done(undefined));
    });
  }

  /** Drops what it cannot use. A message is no reason to end the worker, whose connections would be reset. */
  #receive(raw: unknown): void {
    this.#wasHeard = true;
    const message = this.#dropped.read("worker", fromWorkerSchema, raw);
    if (message === undefined) return;
    try {
      this.#dispatch(message);
    } catch (error) {
      this.#dropped.count(`worker: ${message.type}: ${messageOf(error)}`);
    }
  }

  #dispatch(message: z.output<typeof fromWorkerSchema>): void {
    switch (message.type) {
      case "applied":
        this.#answersByRequest.get(message.request)?.(message.error === undefined ? {} : { error: message.error });
        return;
      case "counts":
        this.#answersByRequest.get(message.request)?.({ counts: message.counts });
        return;
      case "probed":
        this.#answersByRequest.get(message.request)?.({ outcome: message.outcome });
        return;
      case "flows":
        this.onFlows(message.flows, message.missed);
        return;
      case "use":
        this.#useByKey = new Map(message.use.map((use) => [serviceKey(use), use]));
        for (const [key, { bytes }] of this.#useByKey) {
          this.#bytesByKey.set(key, (this.#bytesByKey.get(key) ?? 0) + bytes);
        }
        return;
      case "socket":
        this.#send({ type: "socket_returned" });
        return;
      case "links":
        this.onLinks(message.samples, message.traffic);
        return;
      case "alert":
        this.onAlert(message.alert);
        return;
      case "unreported":
        this.#dropped.count(`worker: ${message.reason}`);
        return;
      case "exits":
        this.onExits(message.reports);
        return;
      case "hello":
      case "unable":
      case "ready":
      case "failed":
        this.#nextMessageWaiters.shift()?.(message);
        return;
    }
  }

  #exitReason(code: number | null, signal: NodeJS.Signals | null): string {
    const how = signal === null ? `it exited with code ${code}` : `it was ended by ${signal}`;
    const stderr = this.#stderr.trim();
    return stderr === "" ? how : `${how}: ${stderr}`;
  }
}

/** Passes only the variables that a worker needs, because the parent's environment may hold secrets. */
function workerEnvironment(): Record<string, string> {
  // One thread suffices for libuv's pool, which only creates sockets. One arena saves memory, because the C library
  // releases the memory of its first arena more completely than that of other arenas.
  const path = { PATH: "/usr/sbin:/usr/bin:/sbin:/bin", UV_THREADPOOL_SIZE: "1", MALLOC_ARENA_MAX: "1" };
  const cache = getCompileCacheDir();
  // Node keeps the compiled code in a folder per version below NODE_COMPILE_CACHE.
  return cache === undefined ? path : { ...path, NODE_COMPILE_CACHE: dirname(cache) };
}
