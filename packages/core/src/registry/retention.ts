import * as LIMITS from "../base/limits.ts";
import { DAY_MS, type Millis } from "../base/time.ts";
import type { KindDefinition } from "./kind.ts";
import { isTombstone, type SignedRecord, versionAt } from "./record.ts";

/** True if a record is kept beyond the retention window, and after its owner's membership ends. */
export function isDurable(kind: KindDefinition | undefined, record: SignedRecord): boolean {
  // The name of an unknown kind says whether it is durable.
  if (kind === undefined) return record.kind.endsWith("!");
  return kind.retention === "durable" || (kind.retention === "durable_tombstone" && isTombstone(record));
}

/**
 * True if the record is older than 30 days. Such records are neither accepted nor kept, except durable records and a
 * peer's own records.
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
 * Returns when an owner renews a live record: at an age of 8 to 14 days. `spread` (0 to 1, from a hash of the id) picks
 * the day, so that an owner's records are not all due at once.
 */
export function renewAt(record: SignedRecord, spread: number): Millis {
  const days = LIMITS.renewFromDays + spread * (LIMITS.renewUntilDays - LIMITS.renewFromDays);
  return versionAt(record.version) + days * DAY_MS;
}
