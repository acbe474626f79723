import { existsSync, statSync } from "node:fs";
import { messageOf } from "@arctic/core/internal/base";
import type { Log } from "../../base/linux/log.ts";
import type { FlowGap, FlowQuery, FlowSearch } from "./contract.ts";
import { conditionOf } from "./flow-rows.ts";
import { type FlowBatch, FlowStore } from "./flow-store.ts";
import type { Checkpoint } from "./flow-tracker.ts";

/**
 * Keeps the flow log going if its file fails. A batch that cannot be written becomes a gap, and the next batch opens the file again.
 * The caller runs one operation at a time.
 */

const MAX_GAPS = 100;
const SQLITE_CORRUPT = 11;
const SQLITE_NOTADB = 26;

export class FlowFile {
  /** Why the file last failed, and what to do. Undefined after a successful write. */
  problem: string | undefined;
  readonly #path: string;
  readonly #limitBytes: number;
  readonly #log: Log;
  #store: FlowStore | undefined;
  /** The gaps that the next successful write stores. */
  #unwritten: FlowGap[] = [];
  /** The start of the last scan, whether or not its batch was written. */
  #scannedAt: number | undefined;

  constructor(path: string, limitBytes: number, log: Log) {
    this.#path = path;
    this.#limitBytes = limitBytes;
    this.#log = log;
  }

  /** Reads the last run's checkpoint, and records that the log was off from then until now. */
  resume(now: number): Checkpoint {
    this.#scannedAt = now;
    try {
      const checkpoint = this.#open().checkpoint();
      const from = checkpoint.recordedUntil;
      if (from !== undefined && from < now) this.#unwritten.push({ from, to: now, reason: "off" });
      return checkpoint;
    } catch (error) {
      this.#fail(error);
      return { recordedUntil: undefined, open: [] };
    }
  }

  /** @param dropped the records that were lost to overload since the last batch. */
  async write(batch: Omit<FlowBatch, "gaps">, dropped: number): Promise<void> {
    const span = { from: this.#scannedAt ?? batch.scannedAt, to: batch.scannedAt };
    this.#scannedAt = batch.scannedAt;
    const overload: FlowGap[] = dropped === 0 ? [] : [{ ...span, reason: "overload", dropped }];
    try {
      await this.#open().write({ ...batch, gaps: [...this.#unwritten, ...overload] });
      if (this.problem !== undefined) this.#log.info({}, "flow_log_resumed");
      this.problem = undefined;
      this.#unwritten = [];
    } catch (error) {
      this.#fail(error);
      const earlier = this.#unwritten.at(-1)?.reason === "disk" ? this.#unwritten.pop() : undefined;
      const lost = (earlier?.dropped ?? 0) + dropped + batch.ended.length;
      this.#unwritten.push({ from: earlier?.from ?? span.from, to: span.to, reason: "disk", dropped: lost });
    }
  }

  /**
   * Searches as much of the log as can be read. If the log is not recording, its open flows end at its last scan.
   * @throws Error if the query has an invalid address.
   */
  async search(query: FlowQuery, isOn: boolean, now: number): Promise<FlowSearch> {
    // Validate the query first, so that an invalid query does not count as a failure of the file.
    conditionOf(query, now);
    const found = await this.#read(query, isOn, now).catch((error: unknown) => this.#fail(error));
    const { since = 0, until = Number.MAX_SAFE_INTEGER } = query;
    const gaps = [...(found?.gaps ?? []), ...this.#unwritten].filter(({ from, to }) => to >= since && from <= until);
    const stateIfOn = this.problem === undefined ? "on" : "failing";
    return {
      state: isOn ? stateIfOn : "off",
      problem: this.problem,
      flows: found?.flows ?? [],
      has_more: found?.has_more ?? false,
      complete_since: found?.complete_since,
      gaps: gaps.slice(-MAX_GAPS),
      dropped: gaps.reduce((sum, { dropped = 0 }) => sum + dropped, 0),
      size_bytes: sizeOf(this.#path) + sizeOf(`${this.#path}-wal`),
      size_limit_bytes: this.#limitBytes,
    };
  }

  close(): void {
    const store = this.#store;
    this.#store = undefined;
    try {
      store?.close();
    } catch {
      // The next open recovers from the write-ahead log.
    }
  }

  async #read(
    query: FlowQuery,
    isOn: boolean,
    now: number,
  ): Promise<Pick<FlowSearch, "flows" | "has_more" | "complete_since" | "gaps"> | undefined> {
    if (!existsSync(this.#path)) return undefined;
    const store = this.#open();
    const { completeSince, recordedUntil = now } = store.coverage();
    const isRecording = isOn && this.problem === undefined;
    const { flows, hasMore } = await store.search(query, isRecording ? Number.MAX_SAFE_INTEGER : recordedUntil);
    const off: FlowGap[] = isOn || recordedUntil >= now ? [] : [{ from: recordedUntil, to: now, reason: "off" }];
    return {
      flows: isRecording ? flows : flows.map((flow) => ({ ...flow, ended_at: flow.ended_at ?? recordedUntil })),
      has_more: hasMore,
      complete_since: completeSince,
      gaps: [...store.gaps(), ...off],
    };
  }

  #open(): FlowStore {
    if (this.#store !== undefined && !existsSync(this.#path)) throw new Error("it was deleted");
    this.#store ??= new FlowStore(this.#path, this.#limitBytes);
    return this.#store;
  }

  #fail(error: unknown): undefined {
    this.close();
    const code = Number((error as { errcode?: number }).errcode) & 0xff;
    const remedy =
      code === SQLITE_CORRUPT || code === SQLITE_NOTADB
        ? "delete the file to begin a new log"
        : "check the disk's free space and ARCTIC_FLOW_LOG_SIZE_MB; recording resumes by itself";
    const problem = `the flow log ${this.#path} cannot be used (${messageOf(error)}): ${remedy}`;
    if (this.problem === undefined) this.#log.error({ reason: problem }, "flow_log_failed");
    this.problem = problem;
    return undefined;
  }
}

const sizeOf = (path: string): number => statSync(path, { throwIfNoEntry: false })?.size ?? 0;
