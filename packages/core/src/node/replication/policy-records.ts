import { authorOf, byPrecedence, editsFrom } from "../../access/versions/edits.ts";
import { findHeads } from "../../access/versions/heads.ts";
import { Removals } from "../../access/versions/removals.ts";
import { groupBy } from "../../base/collections.ts";
import * as LIMITS from "../../base/limits.ts";
import { policySubjectOf } from "../../kinds/policy.ts";
import type { SignedRecord } from "../../registry/record.ts";
import { isExpired } from "../../registry/retention.ts";
import type { CheckedRecord, NodeState } from "../state/state.ts";
import { ChangeSets } from "./change-sets.ts";

/**
 * Erases replaced policy records, so that a peer holds one record for each subject and the changes of the last 30 days.
 * Until it is erased, a replaced record comes back into force if its successor's author is revoked retroactively.
 */
export class PolicyRecords {
  readonly #state: NodeState;
  /** The highest version of each subject that counts and is older than 30 days. */
  readonly #settledBySubject = new Map<string, number>();
  readonly #sets: ChangeSets;

  constructor(state: NodeState) {
    this.#state = state;
    this.#sets = new ChangeSets(state);
    state.timers.set(TIMER, 0, () => this.#erase());
  }

  counts(record: SignedRecord): boolean {
    return record.kind === "policy" && authorOf(record, this.#state.authority.clients) !== undefined;
  }

  isObsolete({ kind, id, version }: SignedRecord): boolean {
    return kind === "policy" && version < (this.#settledBySubject.get(policySubjectOf(id)) ?? 0);
  }

  release(checked: CheckedRecord): readonly CheckedRecord[] {
    return this.#sets.release(checked);
  }

  #erase(): void {
    const { registry, time, timers } = this.#state;
    timers.set(TIMER, LIMITS.maintainedEveryMs, () => this.#erase());
    this.#sets.forgetStale();
    const now = time.forExpiry;
    const old = [...registry.ofKind("policy")].filter(({ record }) => isExpired(record, now));
    this.#settledBySubject.clear();
    if (old.length === 0) return;
    const unsettled = this.#unsettledRecords();
    for (const { record } of old)
      if (!this.isObsolete(record) && this.counts(record) && !unsettled.has(record))
        this.#settledBySubject.set(policySubjectOf(record.id), record.version);
    for (const { key, record } of old) if (this.isObsolete(record)) registry.drop(key);
  }

  /**
   * Returns the records that must not erase earlier versions: the void records, and the records of a subject with
   * concurrent edits, whose merge needs both edits and their base.
   */
  #unsettledRecords(): ReadonlySet<SignedRecord> {
    const { registry, authority } = this.#state;
    const edits = editsFrom(registry.live("policy").toSorted(byPrecedence), authority.clients);
    const removals = new Removals(edits);
    const unsettled = [...groupBy(edits, ({ subject }) => subject).values()].flatMap((versions) => {
      const heads = findHeads(versions, (edit) => removals.voids(edit));
      return removals.mergeable(heads).length > 1 ? versions : versions.filter((edit) => removals.voids(edit));
    });
    return new Set(unsettled.map(({ record }) => record));
  }
}

const TIMER = "policy";
