/**
 * Removes expired records in two steps. First a record leaves the registry but stays on disk, so that it can be
 * restored if the clocks were wrong. It is erased once the host's running time proves its age.
 */
import { isTombstone } from "../../registry/record.ts";
import type { RegistryEntry } from "../../registry/registry.ts";
import { isDurable, isExpired } from "../../registry/retention.ts";
import type { NodeState } from "../state/state.ts";
import type { Apply } from "./apply.ts";

/**
 * Takes expired records out of the registry, except durable records and this peer's live records. Returns true if there
 * were any.
 */
export function expire({ registry, kinds, self, time, outbox }: NodeState): boolean {
  const now = time.forExpiry;
  if (!isExpired({ version: registry.oldestVersion }, now)) return false;
  let hasExpired = false;
  registry.oldestVersion = Number.POSITIVE_INFINITY;
  for (const { key, record } of registry.all()) {
    if (isDurable(kinds.get(record.kind), record) || (record.owner === self && !isTombstone(record))) continue;
    if (!isExpired(record, now)) {
      registry.oldestVersion = Math.min(registry.oldestVersion, record.version);
      continue;
    }
    registry.expire(key);
    outbox.hide(key);
    hasExpired = true;
  }
  return hasExpired;
}

/** Erases expired records, or restores those that are no longer expired. Returns true if any were restored. */
export function reviewExpired(state: NodeState, apply: Apply): boolean {
  const { registry, time, outbox, self } = state;
  const forExpiry = time.forExpiry;
  const forErasure = time.forErasure;
  const back: RegistryEntry[] = [];
  for (const entry of registry.expired()) {
    const { key, record } = entry;
    if (!isExpired(record, forExpiry)) back.push(entry);
    else if (!isExpired(record, forErasure)) continue;
    else if (record.owner === self && record.version > (state.flags.erasedUntil ?? 0))
      state.setFlags({ erasedUntil: record.version });
    registry.forgetExpired(key);
    outbox.erase(key);
  }
  // Check restored records like new records, because their owners' membership may have ended in the meantime.
  const records = back.map(({ record }) => record);
  apply.applyAll(records, undefined, records.length);
  return records.length > 0;
}
