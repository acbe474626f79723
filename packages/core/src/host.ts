export { Driver, type DriverOptions } from "./host/driver.ts";
export {
  type Change,
  type Clock,
  type DialRequest,
  type Log,
  type Store,
  type StoredState,
  StoreError,
  type Transport,
  type TransportEvent,
} from "./host/ports.ts";
export { SignatureChecks, type SignatureChecksOptions } from "./host/signature-checks.ts";
export { identityFromText, textFromIdentity } from "./identity/identity-text.ts";
export type { JoinRefusal } from "./node/contract/effect.ts";
export { withPresence } from "./node/failure-detection/presence.ts";
export {
  type Checkpoint,
  checkpointIn,
  isPlainCredential,
  MOST_KEPT,
  signCheckpoint,
} from "./node/fleet/checkpoint.ts";
export { createFleetNode } from "./node/fleet/fleet-node.ts";
export { signForgotten } from "./node/fleet/forgotten.ts";
export { type Lease, leaseIn, signLease } from "./node/fleet/lease.ts";
export { RENEWED_AFTER } from "./node/fleet/leases.ts";
export { beginSyncCheck, createRecordsNode } from "./node/records-node.ts";
export { isRestriction } from "./registry/merge.ts";
export type { InviteEnd } from "./trust/invites.ts";
