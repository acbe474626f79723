import { type Log, logCommand } from "../../base/linux/log.ts";
import type { ChangeWatch } from "../../base/linux/netlink/change-watch.ts";
import type { DeleteFlows } from "../../base/linux/netlink/conntrack.ts";
import type { HtbCounters } from "../../base/linux/netlink/htb-counters.ts";
import type { NftGeneration } from "../../base/linux/netlink/nft-generation.ts";
import type { ReadTable } from "../../base/linux/netlink/nft-table.ts";
import type { TuneReceiving } from "../../base/linux/netlink/receive-tuning.ts";
import type { SetCounters } from "../../base/linux/netlink/set-counters.ts";
import type { Runner, RunResult } from "../../base/linux/runner.ts";
import {
  applySysctls,
  type DesiredSysctl,
  type SysctlFailure,
  type SysctlJournal,
  type Sysctls,
} from "../../base/linux/sysctl.ts";
import { type DesiredObjects, hasSameObjects } from "../../plan/desired/desired.ts";
import { DEVICE_LINK, NFT_TABLE } from "../../plan/desired/names.ts";
import type { DesiredNamespace } from "../../plan/gateway/desired-state.ts";
import { argumentsOf, type Changes, changesBetween, type KernelChange, type LinkRemoval } from "./changes.ts";
import { type ObservedKernel, observeKernel } from "./observed.ts";
import { TableWriter } from "./table-writer.ts";

/** Access to the kernel's objects in one network namespace. Tests replace these. */
export interface KernelAccess {
  readonly runner: Runner;
  readonly generation: NftGeneration;
  readonly changeWatch: ChangeWatch;
  readonly htbCounters: HtbCounters;
  readonly setCounters: SetCounters;
  readonly readTable: ReadTable;
  readonly deleteFlows: DeleteFlows;
  readonly sysctls: Sysctls;
  readonly tuneReceiving: TuneReceiving;
}

/** Stores the original values of foreign sysctls. */
export interface JournalStore {
  journal: SysctlJournal;
  save(journal: SysctlJournal): Promise<void>;
}

/** Kernel state that is missing, with the error of the program, if any. */
export type Pending = KernelChange & { readonly error?: string };

export interface Applied {
  /** The lines that were missing. */
  readonly added: string[];
  /** The tables that another program had removed or changed. */
  readonly lostTables: string[];
  readonly hasChanged: boolean;
}

/**
 * Limits the size of a batch: wireguard-go listens to the events of all the host's interfaces, and exits if a burst of
 * events overflows its netlink socket.
 */
const LINK_CHANGES_AT_ONCE = 16;

/** Makes one network namespace match its desired state. Call one method at a time. */
export class NamespaceWriter {
  readonly access: KernelAccess;
  readonly table: TableWriter;
  sysctlFailures: readonly SysctlFailure[] = [];
  readonly #log: Log;
  readonly #store: JournalStore;
  /** Whether this is the inner namespace, where no other program has interfaces or listens to their events. */
  readonly #isInner: boolean;
  readonly #errorsByLine = new Map<string, string>();
  #observed: ObservedKernel | undefined;
  /** The state that the kernel does not report, just before that observation. */
  #unreported: string | undefined;
  /** The observation for whose interfaces RPS and GRO have been enabled. */
  #lastTuned: ObservedKernel | undefined;
  #isChangedSinceApply = false;
  /** The last comparison. It is valid until the desired or the observed state changes. */
  #compared:
    | { readonly desired: DesiredObjects; readonly observed: ObservedKernel; readonly changes: Changes }
    | undefined;
  /** The sysctls of Arctic's own interfaces that were verified since the kernel was last read, by path. */
  readonly #verifiedSysctls = new Map<string, string>();

  /** @param store only for the host's namespace */
  constructor(access: KernelAccess, log: Log, store?: JournalStore) {
    this.access = access;
    this.table = new TableWriter({ ...access, log, isShared: store !== undefined });
    this.#log = log;
    this.#store = store ?? { journal: {}, save: async () => {} };
    this.#isInner = store === undefined;
  }

  /**
   * @param onLinksChanged runs after interfaces were deleted and created, while the previous table and routes are still
   * in force.
   */
  async apply(desired: DesiredNamespace, onLinksChanged?: () => Promise<void>): Promise<Applied> {
    const writes = this.table.writes;
    this.#errorsByLine.clear();
    const changes = await this.#compare(desired);
    const hasLines = Object.values(changes).some((lines) => lines.length > 0);
    if (hasLines) this.#verifiedSysctls.clear();
    await this.#runIp([
      ...(this.#isInner ? inOneGroup(changes.linkRemovals) : changes.linkRemovals),
      ...changes.creations,
    ]);
    await onLinksChanged?.();
    // Tune new interfaces before they get their addresses and routes.
    if (hasLines || this.#observed !== this.#lastTuned) this.#tuneTunnels(desired);
    // Restore foreign sysctls while the old table still protects them, and write new values only once the new table
    // does.
    await this.#setSysctls(desired.sysctls.filter(({ path, isForeign }) => !isForeign || path in this.#store.journal));
    await this.#runIp(changes.foundations);
    const isTableLost = desired.table !== undefined && (await this.table.write(desired.table));
    if (desired.table === undefined) await this.table.remove();
    await this.#setSysctls(desired.sysctls);
    await this.#runIp(changes.additions);
    await this.runTc(changes.limits);
    await this.#runIp(changes.removals);
    // Read the state again, because the kernel does not report all changes, for example to aliases and neighbours.
    if (hasLines) this.forget();
    // All changes so far were this writer's own. Ask for another pass if something is missing although no program
    // reported an error.
    const pending = await this.pending(desired);
    this.#lastTuned = this.#observed;
    this.#isChangedSinceApply = pending.some(({ error }) => error === undefined);
    return {
      added: [...changes.creations, ...changes.foundations, ...changes.additions].map(argumentsOf),
      lostTables: isTableLost ? [`table inet ${NFT_TABLE}`] : [],
      hasChanged: hasLines || this.table.writes !== writes,
    };
  }

  async pending(desired: DesiredObjects): Promise<Pending[]> {
    const { creations, foundations, additions, limits } = await this.#compare(desired);
    return [...creations, ...foundations, ...additions, ...limits].map((change) => {
      const error = this.#errorsByLine.get(argumentsOf(change));
      return error === undefined ? change : { ...change, error };
    });
  }

  /**
   * Returns the kernel's state, from the cache if nothing has changed. It checks for changes before it reads, so a
   * change during the read causes another read next time.
   */
  async observe(): Promise<ObservedKernel> {
    if (!this.#hasKernelChanged() && this.#observed !== undefined) return this.#observed;
    this.#unreported = this.access.changeWatch.readUnreported?.();
    const observed = await observeKernel(this.access.runner);
    this.#observed = observed;
    return observed;
  }

  /** Forgets the last observation, so that everything is read again. */
  forget(): void {
    this.#observed = undefined;
    this.#verifiedSysctls.clear();
  }

  /** Makes the next {@link apply} find the changes that the kernel does not report. It starts no program if there are none. */
  lookAgain(): void {
    this.#verifiedSysctls.clear();
    this.#lastTuned = undefined;
    if (this.#unreported === undefined || this.#unreported !== this.access.changeWatch.readUnreported?.())
      this.forget();
  }

  /** Whether another program may have changed anything since the last {@link apply}. Fast. */
  mayHaveChanged(): boolean {
    return this.#hasKernelChanged() || this.#isChangedSinceApply || this.table.mayHaveChanged();
  }

  runTc(changes: readonly KernelChange[]): Promise<void> {
    return this.#runBatch(["tc"], changes);
  }

  async #compare(desired: DesiredObjects): Promise<Changes> {
    const observed = await this.observe();
    const last = this.#compared;
    const isSame = last?.observed === observed && (last.desired === desired || hasSameObjects(last.desired, desired));
    this.#compared = { desired, observed, changes: isSame ? last.changes : changesBetween(desired, observed) };
    return this.#compared.changes;
  }

  #tuneTunnels({ links }: DesiredObjects): void {
    const vxlan = links.filter((link) => link.kind === "vxlan");
    const wireguard = links.filter(({ name }) => name === vxlan[0]?.lower || name === DEVICE_LINK);
    this.access.tuneReceiving({ wireguard: wireguard.map(({ name }) => name), vxlan: vxlan.map(({ name }) => name) });
  }

  #hasKernelChanged(): boolean {
    if (!this.access.changeWatch.hasChanged()) return false;
    this.forget();
    this.#isChangedSinceApply = true;
    return true;
  }

  async #runIp(changes: readonly KernelChange[]): Promise<void> {
    const byFamily = Map.groupBy(changes, ({ family }) => family);
    // Apply interfaces and addresses first: they have no family, and routes depend on them. The two families are
    // independent.
    const ofLinks = byFamily.get(undefined) ?? [];
    while (ofLinks.length > 0)
      await this.#runBatch(["ip"], ofLinks.splice(0, this.#isInner ? ofLinks.length : LINK_CHANGES_AT_ONCE));
    await Promise.all(
      ([4, 6] as const).map((family) => this.#runBatch(["ip", `-${family}`], byFamily.get(family) ?? [])),
    );
  }

  async #runBatch(command: readonly string[], changes: readonly KernelChange[]): Promise<void> {
    if (changes.length === 0) return;
    const input = changes.map(({ line }) => `${line}\n`).join("");
    const result = await this.access.runner.run([...command, "-force", "-batch", "-"], input);
    const lines = changes.map(argumentsOf);
    const errors = batchErrors(result, lines);
    for (const [line, error] of errors) this.#errorsByLine.set(line, error);
    for (const line of lines) logCommand(this.#log, command[0] ?? "", line, errors.get(line));
  }

  async #setSysctls(wanted: readonly DesiredSysctl[]): Promise<void> {
    const store = this.#store;
    const unverified = wanted.filter(({ path, value }) => this.#verifiedSysctls.get(path) !== value);
    const { journal, failures } = await applySysctls(this.access.sysctls, unverified, store.journal, store.save);
    // Cache verified sysctls only in the inner namespace. On the host, other programs may write them at any time.
    if (this.#isInner && failures.length === 0)
      for (const { path, value, isForeign } of unverified) if (!isForeign) this.#verifiedSysctls.set(path, value);
    store.journal = journal;
    this.sysctlFailures = failures;
  }
}

/**
 * Deletes interfaces as one group. The kernel pauses for tens of milliseconds after each deletion, but only once for a
 * group.
 */
function inOneGroup(deletions: readonly LinkRemoval[]): readonly KernelChange[] {
  if (deletions.length < 2) return deletions;
  return [
    ...deletions.map(({ link, owner }) => ({ line: `link set dev ${link} group 1`, owner })),
    { line: "link delete group 1", owner: "host" },
  ];
}

/**
 * Returns the errors of `ip -force -batch` or `tc -force -batch`, by line. Each error ends with
 * `Command failed -:LINE`. However, an unknown keyword ends the batch without a line number. That error then applies to
 * all lines after the last numbered error.
 */
export function batchErrors(
  { code, stderr }: Pick<RunResult, "code" | "stderr">,
  lines: readonly string[],
): Map<string, string> {
  const errors = new Map<string, string>();
  let messages: string[] = [];
  let lastNumber = 0;
  for (const text of stderr.split("\n")) {
    const failed = /^Command failed -:(\d+)/.exec(text);
    if (failed === null) {
      if (text.trim() !== "") messages.push(text.trim());
      continue;
    }
    lastNumber = Number(failed[1]);
    const line = lines[lastNumber - 1];
    if (line !== undefined) errors.set(line, messages.join("; ") || "failed");
    messages = [];
  }
  const hasReachedEnd = code === 0 || (code === 1 && lastNumber > 0 && messages.length === 0);
  if (hasReachedEnd) return errors;
  const error = `its batch ended early with code ${code}: ${messages.join("; ") || "no message"}`;
  for (const line of lines.slice(lastNumber)) errors.set(line, error);
  return errors;
}
