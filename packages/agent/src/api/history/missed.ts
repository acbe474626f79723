/** Finds the changes to networks, devices and rules that reach this peer too late to be recorded. */

import { LIMITS, type Millis, type SignedRecord, versionAt } from "@arctic/core";
import { type Policy, policySubjectOf } from "@arctic/core/access";
import type { Gap } from "../../storage/history/history-store.ts";

/**
 * Returns the gaps that these records reveal. A record that is already superseded when it arrives never shows as a
 * change.
 */
export function gapsRevealedBy(arrived: readonly SignedRecord[], policy: Policy, now: Millis): Gap[] {
  return arrived.flatMap((record): Gap[] => {
    const subject = record.kind === "policy" ? policySubjectOf(record.id) : "";
    const inForce = /^(network|name|device|rule|server|domain):/.test(subject) ? policy.recordOf(subject) : undefined;
    if (inForce === undefined) return [];
    const until = Math.min(now, versionAt(inForce.version));
    // This record is older than the retention period, so the other peers have erased the records that it replaced.
    if (versionAt(record.version) < now - LIMITS.retentionMs) return [{ from: 0, until }];
    const isSameCommand = batchOf(record) !== undefined && batchOf(record) === batchOf(inForce);
    if (record.version >= inForce.version || isSameCommand) return [];
    // A discarded version was never part of this peer's configuration.
    const { discarded = [] } = policy.conflicts.find((conflict) => conflict.subject === subject) ?? {};
    if (discarded.some(({ changed_at }) => Date.parse(changed_at) === versionAt(record.version))) return [];
    return [{ from: Math.min(versionAt(record.version), until - 1), until }];
  });
}

function batchOf(record: SignedRecord): unknown {
  return (record as { readonly batch?: unknown }).batch;
}
