/** For Arctic's own packages of the same version. These exports are not for applications, and may change in any version. */

export { ChaCha20Poly1305 } from "./crypto/noble-crypto.ts";
export type { SyncCheck, SyncStatus } from "./node/dissemination/sync-checks.ts";
export {
  type Checkpoint,
  checkpointIn,
  isPlainCredential,
  MOST_KEPT,
  signCheckpoint,
} from "./node/fleet/checkpoint.ts";
export { Dots } from "./node/fleet/dots.ts";
export { signForgotten } from "./node/fleet/forgotten.ts";
export { type Lease, leaseIn, signLease } from "./node/fleet/lease.ts";
export { RENEWED_AFTER } from "./node/fleet/leases.ts";
export { obsoleteIn, obsoleteKind, signObsolete } from "./node/fleet/obsolete-writes.ts";
export { createFleetNode, createFleetRegistry, withPresence } from "./node/fleet-node.ts";
export { beginSyncCheck, hasBacklog } from "./node/records-node.ts";
export type { Summaries, WithSummaries } from "./node/state/summaries.ts";
export { BUCKETS } from "./registry/digest.ts";
export { frozenBeside } from "./registry/entry.ts";
export { issueRecord } from "./registry/record.ts";
export { isExpired } from "./registry/retention.ts";
export { expiryOfKey, withExpiry } from "./trust/invites.ts";
