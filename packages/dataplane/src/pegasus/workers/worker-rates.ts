import { type LimitedUse, type PegasusService, parseServiceKey, type ServiceEnd, serviceKey } from "../contract.ts";
import * as TIMERS from "../flows/timers.ts";
import type { WorkerProcess } from "./worker-process.ts";

/** Relative changes of a share below this are not sent. */
const SLACK = 0.01;
const NO_USE: WorkerUse = { bitsPerSecond: 0, waiting: 0 };

/**
 * Splits the rate limit of each service among the workers ten times a second, by their use. The kernel chooses the
 * worker of each connection, so their load differs.
 */
export class WorkerRates {
  readonly #workers: () => readonly WorkerProcess[];
  #limitByKey = new Map<string, number>();
  readonly #bytesByKey = new Map<string, number>();
  readonly #sharesByWorker = new WeakMap<WorkerProcess, Map<string, number>>();
  #timer: NodeJS.Timeout | undefined;

  constructor(workers: () => readonly WorkerProcess[]) {
    this.#workers = workers;
  }

  /** Applies the limits of a plan. Each worker starts with an equal share. */
  setPlan(services: readonly PegasusService[]): void {
    const limited = services.filter(({ limitBps }) => limitBps > 0);
    this.#limitByKey = new Map(limited.map((service) => [serviceKey(service), service.limitBps]));
    for (const worker of this.#workers()) this.#sharesByWorker.delete(worker);
    for (const key of this.#bytesByKey.keys()) if (!this.#limitByKey.has(key)) this.#bytesByKey.delete(key);
    if (limited.length === 0) this.stop();
    else this.#timer ??= setInterval(() => this.#tick(), TIMERS.shareRatesEveryMs).unref();
  }

  /** Sets the limit of a service for all workers together, in bits per second, until the next plan. */
  setRate(service: ServiceEnd, bitsPerSecond: number): void {
    if (this.#limitByKey.has(serviceKey(service))) this.#limitByKey.set(serviceKey(service), bitsPerSecond);
  }

  /** Returns the use of each service with a limit since the last call. */
  takeUse(): LimitedUse[] {
    return [...this.#limitByKey.keys()].map((key) => {
      const bytes = this.#bytesByKey.get(key) ?? 0;
      this.#bytesByKey.delete(key);
      return { ...parseServiceKey(key), bytes };
    });
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #tick(): void {
    const workers = this.#workers();
    for (const [key, bytes] of workers.flatMap((worker) => worker.takeBytes())) {
      this.#bytesByKey.set(key, (this.#bytesByKey.get(key) ?? 0) + bytes);
    }
    const sharesByKey = new Map(
      [...this.#limitByKey].map(([key, limit]) => {
        const uses = workers.map((worker) => worker.useByKey.get(key) ?? NO_USE);
        return [key, sharesOf(limit, uses)];
      }),
    );
    for (const [at, worker] of workers.entries()) this.#sendShares(worker, at, sharesByKey);
  }

  #sendShares(worker: WorkerProcess, at: number, sharesByKey: ReadonlyMap<string, readonly number[]>): void {
    const sent = this.#sharesByWorker.get(worker) ?? new Map<string, number>();
    this.#sharesByWorker.set(worker, sent);
    const rates = [...sharesByKey].flatMap(([key, shares]) => {
      const bitsPerSecond = shares[at] ?? 0;
      const before = sent.get(key) ?? 0;
      if (Math.abs(bitsPerSecond - before) <= before * SLACK) return [];
      sent.set(key, bitsPerSecond);
      return [{ ...parseServiceKey(key), bitsPerSecond }];
    });
    if (rates.length > 0) worker.setRates(rates);
  }
}

interface WorkerUse {
  /** Rate of the bytes that the worker let through. */
  readonly bitsPerSecond: number;
  /** Flows that wait for the limit. */
  readonly waiting: number;
}

/** The minimum share of a worker, as a fraction of the limit. A new flow can use it until the next split. */
const MIN_SHARE = 0.05;
/** If no flow of a worker waits, its share is its current rate times this factor, so that the rate can grow. */
const HEADROOM = 1.25;

/**
 * Returns each worker's share of a limit, in bits per second. Workers without waiting flows get the rate that they use.
 * The waiting flows share the rest equally, regardless of their worker.
 */
export function sharesOf(limit: number, uses: readonly WorkerUse[]): number[] {
  if (uses.length === 1) return [limit];
  const waiting = uses.reduce((sum, use) => sum + use.waiting, 0);
  const floor = limit * MIN_SHARE;
  if (waiting === 0) {
    const used = uses.reduce((sum, use) => sum + use.bitsPerSecond, 0);
    const spare = Math.max(0, limit - used) / uses.length;
    return uses.map((use) => Math.min(limit, Math.max(floor, use.bitsPerSecond + spare)));
  }
  const unthrottled = uses.reduce((sum, use) => sum + (use.waiting === 0 ? use.bitsPerSecond : 0), 0);
  const left = Math.max(0, limit - unthrottled);
  return uses.map((use) =>
    use.waiting === 0
      ? Math.min(limit, Math.max(floor, use.bitsPerSecond * HEADROOM))
      : Math.max(floor, (left * use.waiting) / waiting),
  );
}
