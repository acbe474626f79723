import * as LIMITS from "../../base/limits.ts";
import type { KindDefinition } from "../../registry/kind.ts";
import { isTombstone, type SignedRecord } from "../../registry/record.ts";
import type { RegistryEntry } from "../../registry/registry.ts";
import { isDurable } from "../../registry/retention.ts";
import type { NodeState } from "../state/state.ts";

/** Whether an owner may have another record of a kind, and which record it evicts. */
export type QuotaResult =
  | { readonly type: "free" }
  | { readonly type: "evict"; readonly entry: RegistryEntry }
  | { readonly type: "full"; readonly limit: number };

/**
 * Checks a record against its owner's quota. Over the limit, the lowest records stay: durable kinds by (version, id),
 * other kinds by id. All peers therefore keep the same records, whatever the order of arrival. Tombstones have a
 * separate limit. Unknown kinds share a limit, within which equal ids are ordered by kind.
 */
export function checkQuota(
  { registry, unknownKinds }: Pick<NodeState, "registry" | "unknownKinds">,
  record: SignedRecord,
  kind: KindDefinition | undefined,
): QuotaResult {
  const isDead = isTombstone(record);
  const limit = limitOf(kind ?? unknownKinds, isDead);
  if (registry.countOf(record.kind, record.owner, isDead) < limit) return { type: "free" };
  const isLower = isDurable(kind, record) ? isLowerByVersion : isLowerById;
  const quota = registry.quotaOf(record.kind);
  const last = registry
    .ofOwner(record.owner)
    .filter((entry) => registry.quotaOf(entry.record.kind) === quota && isTombstone(entry.record) === isDead)
    .reduce((a, b) => (isLower(a.record, b.record) ? b : a));
  return isLower(record, last.record) ? { type: "evict", entry: last } : { type: "full", limit };
}

/** The number of live records, or tombstones, that one owner may have of a kind. */
export function limitOf({ limitPerOwner }: Pick<KindDefinition, "limitPerOwner">, isDead: boolean): number {
  return limitPerOwner * (isDead ? LIMITS.tombstonesPerLive : 1);
}

function isLowerByVersion(a: SignedRecord, b: SignedRecord): boolean {
  return a.version === b.version ? isLowerById(a, b) : a.version < b.version;
}

function isLowerById(a: SignedRecord, b: SignedRecord): boolean {
  return a.id === b.id ? a.kind < b.kind : a.id < b.id;
}
