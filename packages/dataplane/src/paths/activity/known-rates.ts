import { setLatest } from "@arctic/core/internal/base";
import * as z from "zod";
import type { StateDir } from "../../base/linux/state-dir.ts";
import { type KnownRate, knownRateSchema, MOST_KNOWN_RATES, pathKeyOf } from "../../base/path-reports.ts";
import { KNOWN_RATES_TIMING } from "../../base/timing/activity.ts";
import type { LinkSample } from "../../plan/contract/loss-repair.ts";

/** Keeps the rates that the workers have measured, so that the workers of the next data plane can resume them. */

const FILE = "path-rates.json";
const fileSchema = z.object({ version: z.literal(1), rates: z.array(knownRateSchema).max(MOST_KNOWN_RATES) });
/** A smaller change of a rate is not worth a write to the disk. */
const TOLERANCE = 0.05;

export class KnownRates {
  readonly #state: Pick<StateDir, "recall" | "save">;
  /** Ordered from the oldest to the newest change. */
  readonly #rateByPath = new Map<string, KnownRate>();
  #timer: NodeJS.Timeout | undefined;
  #savedAt = Number.NEGATIVE_INFINITY;

  constructor(state: Pick<StateDir, "recall" | "save">) {
    this.#state = state;
  }

  get all(): KnownRate[] {
    return [...this.#rateByPath.values()];
  }

  async recall(): Promise<void> {
    for (const rate of (await this.#state.recall(FILE, fileSchema))?.rates ?? []) this.#set(rate);
  }

  note({ fingerprint, address, baseMs, rate }: LinkSample, now: number): void {
    if (rate === undefined || rate.bytesPerMs === 0) return;
    const known = { ...rate, fingerprint, address, baseMs };
    const before = this.#rateByPath.get(pathKeyOf(known));
    const isSame = before?.isLimit === rate.isLimit && Math.abs(rate.bytesPerMs / before.bytesPerMs - 1) < TOLERANCE;
    if (isSame) return;
    this.#set(known);
    const { settleMs, saveEveryMs } = KNOWN_RATES_TIMING;
    const delayMs = Math.max(settleMs, this.#savedAt + saveEveryMs - now);
    this.#timer ??= setTimeout(() => void this.#save(), delayMs).unref();
  }

  /** Forgets the paths to peers that have left the plan. */
  keepOnly(isPlanned: (fingerprint: string) => boolean): void {
    for (const [key, { fingerprint }] of this.#rateByPath) if (!isPlanned(fingerprint)) this.#rateByPath.delete(key);
  }

  /** Saves the changes that are still due. */
  async stop(): Promise<void> {
    if (this.#timer !== undefined) await this.#save();
  }

  #set(rate: KnownRate): void {
    setLatest(this.#rateByPath, pathKeyOf(rate), rate, MOST_KNOWN_RATES);
  }

  #save(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#savedAt = performance.now();
    return this.#state.save(FILE, JSON.stringify({ version: 1, rates: this.all }));
  }
}
