export { LIMITS } from "./base/public-limits.ts";
export type { Rejection, RejectionCode } from "./base/rejection.ts";
export type { Result } from "./base/result.ts";
export { type Millis, msFromRfc3339, type Now, rfc3339FromMs } from "./base/time.ts";
export type { Crypto } from "./crypto/crypto.ts";
export { nobleCrypto, sha256 } from "./crypto/noble-crypto.ts";
export { cryptoFromNode, type NodeCryptoModule } from "./crypto/node-crypto.ts";
export { verifySignature } from "./crypto/strict-ed25519.ts";
export { base64urlFromBytes, bytesFromBase64url } from "./encoding/base64url.ts";
export { canonicalJson } from "./encoding/canonical-json.ts";
export { type Cidr, type IpAddress, isInCidr, parseAddress, parseCidr } from "./encoding/cidr.ts";
export { isJsonObject, type JsonObject, type JsonValue } from "./encoding/json.ts";
export { parseJson } from "./encoding/parse-json.ts";
export {
  type ClientId,
  type ClusterId,
  type CustomerId,
  createId,
  doesIdCommitToKey,
  founderOf,
  isId,
  isOperatorKeyId,
  type LicenseId,
  mintedAt,
  type OperatorKeyId,
  type OwnerId,
  type PeerId,
  peerIdFromKey,
  type RotationId,
  type ServiceId,
  ulidOf,
} from "./identity/id.ts";
export { createIdentity, type Identity, type OperatorKey, operatorKeyFrom } from "./identity/identity.ts";
export type { CredentialBody } from "./kinds/credential.ts";
export { kindTable } from "./kinds/kinds.ts";
export { isPeerBody, type PeerBody } from "./kinds/peer.ts";
export { subjectOf } from "./kinds/revocation.ts";
export { isServiceBody, type ServiceBody } from "./kinds/service.ts";
export {
  checkLicense,
  complaintOfLicense,
  complaintOfLicenseRoot,
  isSuccessor,
  issueLicense,
  type License,
  type LicenseRoot,
  type LicenseTerms,
  licenseHash,
} from "./license/license.ts";
export { type LicenseProgress, type LicenseState, licenseStateAt } from "./license/license-state.ts";
export type { ClusterNode, NodeOptions, Step } from "./node/contract/cluster-node.ts";
export type { Effect, NodeFlags, Notice } from "./node/contract/effect.ts";
export type { Address, Authored, CallId, DialId, Input, LinkId } from "./node/contract/input.ts";
export type {
  ClusterView,
  Equivocation,
  PeersView,
  PeerView,
  RegistryHashes,
  RegistryView,
} from "./node/contract/view.ts";
export { createClusterNode } from "./node/node.ts";
export type { DigestGroup, KindDefinition, UnknownKinds } from "./registry/kind.ts";
export { mergeRecords } from "./registry/merge.ts";
export {
  checkRecordProof,
  checkRecordShape,
  issueRecord,
  isTombstone,
  type LiveRecord,
  type NewRecordHead,
  nextVersion,
  type RecordBody,
  type RecordContent,
  type RecordKey,
  recordKey,
  type SignedRecord,
  type Tombstone,
  versionAt,
} from "./registry/record.ts";
export { signRecord, verifyRecord } from "./registry/validation.ts";
export type { Standing } from "./trust/authority.ts";
export type { Client, ClientKey, Clients, Ending, InviteTerms } from "./trust/clients.ts";
export {
  type AnsweredHandshake,
  answerHandshake,
  type Greeting,
  type HandshakeOptions,
  type ProvenPeer,
  type StartedHandshake,
  startHandshake,
} from "./trust/handshake.ts";
export type { PeerBookEntry } from "./trust/peer-book.ts";
export { includesScope, parseScope, parseScopes, ROLES, SCOPES, type Scope, scopeName } from "./trust/scope.ts";
export {
  admitPeer,
  createClient,
  type Decider,
  foundCluster,
  replacePeer,
  revoke,
  rotateKey,
} from "./trust/sign-decision.ts";
export { checkVoucher, complaintOfVoucher, issueVoucher, type Voucher } from "./trust/voucher.ts";
