import * as LIMITS from "../base/limits.ts";
import { DAY_MS, type Millis } from "../base/time.ts";
import type { KindDefinition } from "./kind.ts";
import { isTombstone, type SignedRecord, versionAt } from "./record.ts";

/** True if a record stays after the retention window and after its owner's end. */
export function isDurable(kind: KindDefinition | undefined, record: SignedRecord): boolean {
  // A kind that is unknown here says by its name whether it lasts.
  if (kind === undefined) return record.kind.endsWith("!");
  return kind.retention === "durable" || (kind.retention === "durable_tombstone" && isTombstone(record));
}

/**
 * True if the record is older than 30 days. Such records are neither accepted nor kept, except durable ones and the
 * owner's own.
 */
export function isExpired({ version }: Pick<SignedRecord, "version">, now: Millis): boolean {
  return versionAt(version) < now - LIMITS.retentionMs;
}

export function isAhead(
  { version }: Pick<SignedRecord, "version">,
  now: Millis,
  byMs = LIMITS.versionAheadMs,
): boolean {
  return versionAt(version) > now + byMs;
}

/**
 * When an owner signs its live record again: at 8 to 14 days of age. `spread` (0 to 1, from a hash of the id) picks the
 * day, so that the records of one owner do not come all at once.
 */
export function renewAt(record: SignedRecord, spread: number): Millis {
  const days = LIMITS.renewFromDays + spread * (LIMITS.renewUntilDays - LIMITS.renewFromDays);
  return versionAt(record.version) + days * DAY_MS;
}
