/**
 * Chooses the ids of a node's records. A tombstone stays for 30 days, so a node that keeps adding and deleting entries would
 * fill every member's memory. A deletion therefore only empties its record, and the next entry takes that record.
 */

import type { SignedRecord } from "@arctic/core";
import { base64urlFromBytes, isTombstone } from "@arctic/core";

/** The content of an empty record. Readers ignore it, because it has no id. */
export const VACANT = "null";

/** Empty records are renewed like any other, so further deletions become tombstones. */
const MOST_VACANT = 1_024;

export class Slots {
  readonly #vacant = new Set<string>();
  /** The start of the ids that this run creates. */
  readonly #prefix = base64urlFromBytes(crypto.getRandomValues(new Uint8Array(9)));
  #created = 0;

  /** Call it whenever one of this node's records changes. */
  note(id: string, record: SignedRecord | undefined): void {
    if (record !== undefined && !isTombstone(record) && record.body.json === VACANT) this.#vacant.add(id);
    else this.#vacant.delete(id);
  }

  clear(): void {
    this.#vacant.clear();
  }

  /** @param knowsEarlierRuns false if the store may be an old copy, whose empty records have been filled since */
  next(knowsEarlierRuns: () => boolean): string {
    const isAny = this.#vacant.size > 0 && knowsEarlierRuns();
    for (const id of this.#vacant) if (isAny || id.startsWith(this.#prefix)) return id;
    return this.#prefix + (this.#created++).toString(36);
  }

  /** A record from an earlier run needs a tombstone, which also beats versions that a restored store has forgotten. */
  mayVacate(id: string): boolean {
    return id.startsWith(this.#prefix) && this.#vacant.size < MOST_VACANT;
  }
}
