/** The typed client of the agent's HTTP API. */

export type { ClientId, License, PeerId, ServiceId, SignedRecord } from "@arctic/core";
export { parseScope, ROLES, SCOPES, type Scope, scopeName } from "@arctic/core";
export type { ChangesOptions, ResourceChange, Resources, SyncState } from "./changes.ts";
export { type Client, createClient, type FoundPeer, type OnSecret } from "./client.ts";
export { isLoopbackHost, parseEndpoint } from "./http/endpoint.ts";
export { ApiError, ConnectionError, type ErrorCode, TlsMismatchError } from "./http/error.ts";
export { fetchCertificate, fetchTlsFingerprint, firstListening, type Trust } from "./http/opening.ts";
export type { ClientAuth, ClientOptions } from "./http/session.ts";
export { differencesOf, settingsText } from "./portable/describe.ts";
export { hideSecrets } from "./portable/hide-secrets.ts";
export { type Membership, redeemTicket } from "./redeem-ticket.ts";
export type { AccessStatus, AccessVerdict } from "./schema/access.ts";
export type { Bootstrap, Bootstrapped } from "./schema/bootstrap.ts";
export type { ChangeEffects } from "./schema/change-set.ts";
export {
  type ChangeSetOutcome,
  MAX_CHANGES,
  type PolicyChange,
  type UndoneChange,
} from "./schema/change-set.ts";
export type { ClusterIdentity, ClusterStatus, InitCluster, InitiatedCluster, OldPeer } from "./schema/cluster.ts";
export { MAX_DIALLED, type MemberAddress } from "./schema/cluster.ts";
export { readBy } from "./schema/common/fields.ts";
export { PROBLEM_CODES, type ProblemCode } from "./schema/common/problem.ts";
export type {
  ClusterCredentials,
  CreateCredential,
  CreatedCredential,
  Credential,
  Rotated,
  Token,
} from "./schema/credential.ts";
export {
  type Device,
  type DeviceDefaults,
  type DeviceInput,
  type DeviceSettings,
  type DeviceWithTunnel,
  deviceInputSchema,
  deviceSettingsSchema,
  type Failover,
  type FailoverInput,
  type FileFinding,
  type FileStatus,
  inputOfDevice,
  valueOfDefaults,
} from "./schema/device.ts";
export type { Change, ClusterEvent, History } from "./schema/event.ts";
export type { Fault, Readiness } from "./schema/health.ts";
export type { LicenseReply } from "./schema/license.ts";
export type { FlowFilter, FlowList, FlowLog, LoggedFlow } from "./schema/monitoring/flows.ts";
export type {
  LinkHistory,
  LinkHistoryQuery,
  LinkOutage,
  LinkPoint,
  LinkRecord,
} from "./schema/monitoring/link-history.ts";
export type { AccessMatrix } from "./schema/monitoring/matrix.ts";
export type { Overview } from "./schema/monitoring/overview.ts";
export type { Machine, Top } from "./schema/monitoring/top.ts";
export {
  type ClusterDomain,
  type DnsName,
  type Domain,
  type DomainInput,
  domainInputSchema,
  type Server,
  type ServerInput,
  serverInputSchema,
  valueOfDomain,
  valueOfServer,
} from "./schema/names.ts";
export { inputOfNetwork, type Network, type NetworkInput, networkInputSchema } from "./schema/network.ts";
export { type AddPeer, addPeerSchema, type Peer, type UpdatePeer, updatePeerSchema } from "./schema/peer.ts";
export type { DeviceState, Hop, NamedEnd, Report, Trace, TraceRequest } from "./schema/report.ts";
export type { Conflict, RevokedKey } from "./schema/revocation.ts";
export { inputOfRule, type Rule, type RuleInput, ruleInputSchema } from "./schema/rule.ts";
export {
  type CreateService,
  createServiceSchema,
  type Route,
  type RouteInput,
  routeInputSchema,
  type Service,
  type Traffic,
  type UpdateService,
  updateServiceSchema,
} from "./schema/service.ts";
export { sizeProblemOfNew } from "./schema/service-body.ts";
export {
  DELEGATION_DEFAULTS,
  type Delegation,
  type DelegationInput,
  delegationInputSchema,
  type Person,
  type SignInCheck,
  type SignInGateway,
  type SignInTest,
} from "./schema/sign-in.ts";
export { type ListedTicket, MAX_TICKET_USES, type Redeemed, type RedeemedShared } from "./schema/ticket.ts";
export { createSecret } from "./signing/secret.ts";
export {
  type UpgradedClient,
  upgradedClientId,
} from "./stored/cluster-upgrade.ts";
