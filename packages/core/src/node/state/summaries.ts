/** A summary is a record that stands in for other records of its owner. A peer drops those records, and refuses them if they come back. */
import type { LiveRecord, RecordKey, SignedRecord } from "../../registry/record.ts";
import type { Registry } from "../../registry/registry.ts";

/** A library's summaries. All peers of a cluster must read them in the same way. */
export interface Summaries {
  readonly kind: string;
  /** @param summaries the registry's live records of `kind` */
  covers(summaries: readonly LiveRecord[], record: SignedRecord): boolean;
  /** The keys of the records that this summary may cover. */
  keysIn(summary: LiveRecord): Iterable<RecordKey>;
}

export interface WithSummaries {
  readonly summaries?: Summaries | undefined;
}

export function isCovered(registry: Registry, summaries: Summaries | undefined, record: SignedRecord): boolean {
  return summaries?.covers(registry.live(summaries.kind), record) === true;
}

/** Drops the covered records among those with these keys. */
export function dropCovered(registry: Registry, summaries: Summaries, keys: Iterable<RecordKey>): void {
  for (const key of keys) {
    const held = registry.entry(key);
    if (held !== undefined && isCovered(registry, summaries, held.record)) registry.drop(key);
  }
}
