import { LastFailure, type Log, logCommand } from "../../base/linux/log.ts";
import type { NftGeneration } from "../../base/linux/netlink/nft-generation.ts";
import type { ReadTable, TableReading } from "../../base/linux/netlink/nft-table.ts";
import type { SetCounters } from "../../base/linux/netlink/set-counters.ts";
import type { Runner } from "../../base/linux/runner.ts";
import { NFT_TABLE } from "../../plan/desired/names.ts";
import { type Counts, NFT_REMOVAL, nftTable, nftTransaction, type TableParts } from "../../plan/nftables/nft.ts";
import { nftDifference } from "../../plan/nftables/nft-difference.ts";
import type { NftSet } from "../../plan/nftables/nft-objects.ts";
import { NO_TABLE, observeCounts } from "./observed.ts";

export interface TableWriterOptions {
  readonly runner: Runner;
  readonly generation: NftGeneration;
  readonly setCounters: SetCounters;
  readonly readTable: ReadTable;
  readonly log: Log;
  /**
   * Whether other programs have tables in this namespace. If not, any change to nftables counts as a change to Arctic's
   * table.
   */
  readonly isShared: boolean;
}

const READ_ATTEMPTS = 3;

/** The table that was written last, and how to recognise it. */
interface Written {
  readonly parts: TableParts;
  /** The kernel's generation counter. While it is unchanged, no table has changed. */
  readonly generation: number | undefined;
  /** The digest of the table just after writing. Undefined if the table was not read then. */
  readonly digest: string | undefined;
}

/** A transaction that nft has refused. */
class Refusal extends Error {
  readonly text: string;
  readonly stderr: string;

  constructor(text: string, stderr: string) {
    super(`nft refused the ruleset, and the kernel keeps the previous one: ${firstError(stderr)}`);
    this.text = text;
    this.stderr = stderr;
  }
}

/** Writes the nftables table, and detects changes by other programs. */
export class TableWriter {
  /** The number of transactions so far. */
  writes = 0;
  readonly #options: TableWriterOptions;
  #written: Written | undefined;
  #wanted: { readonly partsOf: unknown; readonly parts: TableParts } | undefined;
  #counts: Counts = new Map();
  readonly #lastRefusal = new LastFailure();

  constructor(options: TableWriterOptions) {
    this.#options = options;
  }

  /**
   * Makes the table match the parts in one transaction. Throws if nft refuses it. The kernel then keeps the previous table.
   * @returns whether another program had removed or changed the table.
   */
  async write(partsOf: (counts?: Counts) => TableParts): Promise<boolean> {
    if (this.#wanted?.partsOf !== partsOf) this.#wanted = { partsOf, parts: partsOf() };
    const { parts } = this.#wanted;
    const hasWritten = this.#written !== undefined;
    const before = this.#verifiedTable();
    if (before === undefined) {
      await this.#replace(partsOf, parts);
      return hasWritten;
    }
    const text = before.parts === parts ? "" : nftDifference(before.parts, parts);
    if (text === "") {
      this.#written = { ...before, parts };
      return false;
    }
    try {
      await this.#commit(text, parts, before.generation);
    } catch (error) {
      // Either the table has changed since it was verified, or nft refuses the whole table too, and that is logged.
      await this.#replace(partsOf, parts);
      if (error instanceof Refusal) logCommand(this.#options.log, "nft", error.text, error.stderr);
      return true;
    }
    return false;
  }

  /** Removes the elements that packets have added to these sets, if the table has them. */
  async flushSets(sets: readonly NftSet[]): Promise<void> {
    const written = this.#verifiedTable();
    const present = sets.filter(({ name }) => written?.parts.sets.some((set) => set.name === name));
    if (written === undefined || present.length === 0) return;
    const lines = present.map(({ kind, name }) => `flush ${kind} inet ${NFT_TABLE} ${name}\n`);
    await this.#commit(lines.join(""), written.parts, written.generation).catch(this.#refused());
  }

  isMissing(): boolean {
    return this.mayHaveChanged() && this.#options.generation.hasTable(NFT_TABLE) === false;
  }

  /** Whether any nftables table may have changed since the last check. False if the kernel has no generation counter. */
  mayHaveChanged(): boolean {
    const generation = this.#written === undefined ? undefined : this.#options.generation.read();
    return generation !== undefined && generation !== this.#written?.generation;
  }

  async remove(): Promise<void> {
    if (this.#options.generation.hasTable(NFT_TABLE) !== false) await this.#run(NFT_REMOVAL).catch(this.#refused());
    this.#lastRefusal.clear();
    this.#written = undefined;
    this.#counts = new Map();
  }

  /** Whether the table is unchanged since it was written. Reads it only if the kernel's counter has changed. */
  isCurrent(): boolean {
    return this.#verifiedTable() !== undefined;
  }

  /** Returns the counters. If `isFresh` is false, returns the values from the last read. */
  counts(isFresh: boolean): Counts {
    if (isFresh && this.#written !== undefined) this.#counts = observeCounts(this.#options.setCounters);
    return this.#counts;
  }

  /** Returns the written table if the kernel still has it. */
  #verifiedTable(): Written | undefined {
    const written = this.#written;
    if (written === undefined) return undefined;
    const generation = this.#options.generation.read();
    if (generation !== undefined && generation === written.generation) return written;
    // Without a digest, a changed table cannot be detected, so it counts as changed.
    if (written.digest === undefined || this.#read()?.digest !== written.digest) return undefined;
    this.#written = { ...written, generation };
    return this.#written;
  }

  async #replace(partsOf: (counts?: Counts) => TableParts, parts: TableParts): Promise<void> {
    this.#written = undefined;
    const table = this.#read() ?? NO_TABLE;
    const counts = observeCounts(this.#options.setCounters);
    const text = nftTransaction(partsOf(counts), table);
    await this.#commit(text, parts, this.#options.generation.read()).catch(this.#refused(parts));
  }

  /**
   * Returns a handler that logs a refusal unless it repeats the last refusal, and throws the error again.
   * @param parts identify a whole table. Its transaction does not, because it contains the current counters.
   */
  #refused(parts?: TableParts): (error: unknown) => never {
    return (error) => {
      if (error instanceof Refusal && this.#lastRefusal.isNew(parts ? nftTable(parts) : error.text, error.stderr))
        logCommand(this.#options.log, "nft", error.text, error.stderr);
      throw error;
    };
  }

  /** Reads the table. That takes several requests, so it retries if another program changes nftables in between. */
  #read(): TableReading | undefined {
    const { generation, readTable } = this.#options;
    for (let attempt = 1; ; attempt += 1) {
      const before = generation.read();
      const isFinal = (): boolean => attempt === READ_ATTEMPTS || generation.read() === before;
      try {
        const reading = readTable(NFT_TABLE);
        if (isFinal()) return reading;
      } catch (error) {
        if (isFinal()) throw error;
      }
    }
  }

  async #commit(text: string, parts: TableParts, generationBefore: number | undefined): Promise<void> {
    await this.#run(text);
    const generation = this.#options.generation.read();
    // If the counter advanced by more than one, another program also wrote. Only reading the table can then detect
    // changes.
    const isOursAlone = generation !== undefined && generation === nextOf(generationBefore);
    const digest = isOursAlone && !this.#options.isShared ? undefined : this.#read()?.digest;
    this.#written = { parts, generation: isOursAlone ? generation : undefined, digest };
  }

  async #run(text: string): Promise<void> {
    const { runner, log } = this.#options;
    this.writes += 1;
    const { code, stderr } = await runner.run(["nft", "-f", "-"], text);
    if (code !== 0) throw new Refusal(text, stderr.trim());
    this.#lastRefusal.clear();
    logCommand(log, "nft", text, undefined);
  }
}

/** nft prints three lines for each error: the message, the rule, and marks below the rule. The log has all of them. */
function firstError(stderr: string): string {
  const [message = "", rule = ""] = stderr.trim().split("\n", 2);
  return rule.trim() === "" ? message : `${message}, in: ${rule.trim().slice(0, 200)}`;
}

/** The counter has 32 bits and skips 0. */
function nextOf(generation: number | undefined): number | undefined {
  if (generation === undefined) return undefined;
  return generation === 0xffff_ffff ? 1 : generation + 1;
}
