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
export { createRecordsNode } from "./node/records-node.ts";
export { isRestriction } from "./registry/merge.ts";
export type { InviteEnd } from "./trust/invites.ts";
