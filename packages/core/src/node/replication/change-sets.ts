import { DAY_MS, MINUTE_MS, type Millis } from "../../base/time.ts";
import { type SignedRecord, versionAt } from "../../registry/record.ts";
import type { CheckedRecord, NodeState } from "../state/state.ts";

/** Peers erase replaced records after 30 days, so an older set may never be complete again. */
const COMPLETE_FOR_MS = 20 * DAY_MS;
const FORGOTTEN_AFTER_MS = 10 * MINUTE_MS;

interface Waiting {
  readonly byId: Map<string, CheckedRecord>;
  /** The number of the set's records that the registry lacks. */
  readonly missing: number;
  arrivedAt: Millis;
}

/**
 * Holds back the records of a change set until all have arrived, so that a peer stores and enforces them together. The
 * records of a set have the same owner and version, and their signed field `set_size` gives their number.
 */
export class ChangeSets {
  readonly #state: NodeState;
  readonly #waitingBySet = new Map<string, Waiting>();

  constructor(state: NodeState) {
    this.#state = state;
  }

  /** Returns the records that may enter the registry now that this record has arrived. */
  release(checked: CheckedRecord): readonly CheckedRecord[] {
    const { kind, id, owner, version, set_size } = checked.record as SignedRecord & { readonly set_size?: unknown };
    if (kind !== "policy" || typeof set_size !== "number" || !this.#canComplete(checked.record)) return [checked];
    const key = `${owner} ${version}`;
    const isOfSet = ({ record }: CheckedRecord) => record.kind === kind && record.version === version;
    const waiting = this.#waitingBySet.get(key) ?? {
      byId: new Map(),
      missing: set_size - this.#state.registry.ofOwner(owner).filter(isOfSet).length,
      arrivedAt: 0,
    };
    waiting.byId.set(id, checked);
    waiting.arrivedAt = this.#state.now.monotonic;
    this.#waitingBySet.set(key, waiting);
    if (waiting.byId.size < waiting.missing) return [];
    this.#waitingBySet.delete(key);
    return [...waiting.byId.values()];
  }

  /** Forgets the sets that got no record for a while. A peer that has their records offers them again. */
  forgetStale(): void {
    const oldest = this.#state.now.monotonic - FORGOTTEN_AFTER_MS;
    for (const [key, { arrivedAt }] of this.#waitingBySet) if (arrivedAt < oldest) this.#waitingBySet.delete(key);
  }

  /** After a revocation, only some records of a client's set may still count. */
  #canComplete(record: SignedRecord): boolean {
    const { authority, now } = this.#state;
    const author = authority.clients.deciderOf(record, "access.write");
    return author !== undefined && author.ended === undefined && versionAt(record.version) > now.wall - COMPLETE_FOR_MS;
  }
}
