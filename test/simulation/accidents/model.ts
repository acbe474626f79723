/**
 * The state that a cluster must end in: the last acknowledged write of each record, and every acknowledged deletion or
 * revocation.
 */
import { type ClientId, isId, isTombstone, type PeerId, recordKey, type SignedRecord } from "@arctic/core";
import type { Violation } from "../checkers.ts";
import type { SimPeer } from "../sim-peer.ts";

export class Model {
  /** The acknowledged writes of each record, oldest first. */
  readonly #writesByKey = new Map<string, SignedRecord[]>();
  /**
   * Records whose last write existed only on a disk that was then replaced. Any write to such a record may end up as
   * the final value.
   */
  readonly #doubtful = new Set<string>();

  /** The deletions that have reached a disk other than their owner's. */
  readonly #sharedDeletions = new Set<string>();

  storedAt({ identity }: SimPeer, record: SignedRecord): void {
    if (isTombstone(record) && record.owner !== identity.peerId) this.#sharedDeletions.add(recordKey(record));
  }

  acknowledged(record: SignedRecord): void {
    const key = recordKey(record);
    const writes = this.#writesByKey.get(key) ?? [];
    // A restored host may edit a record that it had deleted, but the deletion still wins.
    if (!writes.some(isTombstone) || this.#doubtful.has(key)) this.#writesByKey.set(key, [...writes, record]);
  }

  /**
   * Records that a disk was replaced by its backup. Writes that only this disk held are lost, which no protocol can
   * prevent.
   */
  diskReplaced(host: SimPeer, before: ReadonlyMap<string, SignedRecord>, all: readonly SimPeer[]): void {
    for (const [key, writes] of this.#writesByKey)
      if (
        writes.some((one) => one.owner === host.identity.peerId && isTombstone(one)) &&
        !this.#sharedDeletions.has(key)
      )
        this.#doubtful.add(key);
    for (const [key, record] of before) {
      const isElsewhere = all.some(({ stored }) => contentOf(stored.get(key)) === contentOf(record));
      if (!isElsewhere) this.#doubtful.add(key);
    }
  }

  /** Compares a peer's state with the model, ignoring the records of the peers in `ended`. */
  violationsAt({ index, node }: SimPeer, ended: ReadonlySet<string>): Violation[] {
    return [...this.#writesByKey].flatMap(([key, writes]) => {
      const last = writes.at(-1);
      if (last === undefined) return [];
      const held = node.registry.get(last.kind, last.owner, last.id);
      const fault = (text: string) => [`peer ${index} ${text} ${key}`];
      const isLive = held !== undefined && !isTombstone(held);
      if (this.#doubtful.has(key))
        return !isLive || writes.map(contentOf).includes(contentOf(held)) ? [] : fault("invented");
      if (last.kind === "revocation") {
        const hasEnded = isId("cli", last.id)
          ? node.cluster.clients.get(last.id as ClientId)?.ended !== undefined
          : !node.peers.isMember(last.id as PeerId);
        return held !== undefined && hasEnded ? [] : fault("undid the");
      }
      if (isTombstone(last)) return isLive ? fault("revived") : [];
      if (ended.has(last.owner)) return [];
      if (!isLive) return fault("lost");
      return contentOf(held) === contentOf(last) ? [] : fault("lost the last write of");
    });
  }
}

/** Returns a record's content without its version, because a renewal changes the version but not the content. */
function contentOf(record: SignedRecord | undefined): string | undefined {
  return record && (isTombstone(record) ? "deleted" : JSON.stringify(record.body));
}
