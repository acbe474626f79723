/** For Arctic's own packages of the same version. These exports are not for applications, and may change in any version. */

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
export { beginSyncCheck } from "./node/records-node.ts";
