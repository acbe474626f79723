/**
 * Networks, rules and approvals: the records that operators sign, and the access that follows from them.
 *
 * ```ts
 * const access = new Access(networks, rules);
 * access.check({ source, destination, protocol: PROTOCOLS.tcp, port: 443 }).rules; // the rules that allow it
 * access.connections(); // the pairs of networks that rules connect
 * ```
 */

export {
  Access,
  type AllowedConnection,
  type AllowedConnection as Connection,
  accessFrom,
  isCarried,
  type ResolvedRule,
  type Verdict,
} from "./access/access.ts";
export { approvedRoutes } from "./access/approval.ts";
export { DEVICE_IPV6_PREFIX, deviceIpv6Address } from "./access/device-ipv6.ts";
export {
  type AnyDevice,
  DEFAULT_DEVICE_MTU,
  type Device,
  type DeviceSettings,
  deviceVersionsIn,
  endOfDevice,
  freeAddress,
  type IssuedFile,
  isSuspended,
  lanNameOf,
  lansBehind,
  MTU_RANGE,
  networksOfDevice,
  SUSPENDED_EXPIRY,
  selectorsInside,
  signedPartsOfDevice,
  usualRange,
  wireguardPublicKey,
} from "./access/devices.ts";
export { type AccessDifference, accessDifference } from "./access/difference.ts";
export {
  DEFAULT_CLUSTER_DOMAIN,
  DEVICE_RESOLVER_ADDRESS,
  type ForwardedDomain,
  isAlias,
  type NamedServer,
  serverWithAlias,
} from "./access/dns.ts";
export { type Failover, failoverOf } from "./access/failover/failover.ts";
export { type KeyTransfer, openDeviceKey, sealDeviceKey } from "./access/failover/sealed-key.ts";
export { SESSION_CLAIMS, SessionClaims } from "./access/failover/session-claims.ts";
export {
  faultsOf,
  type Gateway,
  type GatewayRecords,
  type Gateways,
  gatewaysFrom,
  hostRoutesInto,
  twinAddresses,
  whyNotCarried,
} from "./access/gateways.ts";
export { isFollower, isOutdated, LEVEL, levelOf } from "./access/level.ts";
export * from "./access/match.ts";
export {
  atItsSite,
  matchesAt,
  type SelectedMatch,
} from "./access/matches-at-gateway.ts";
export {
  firstNames,
  firstNamesFor,
  type GatewayHost,
  gatewayNamedBy,
  gatewaySelector,
} from "./access/names.ts";
export { isMappable, isOwnAddress, type Network } from "./access/networks.ts";
export { faultsOfRule, obstacleTexts } from "./access/obstacles.ts";
export { type Authored, Policy, type PolicySource } from "./access/policy.ts";
export { readAddressOrName, readDomain, readName, readPortList, readPorts, readSelector } from "./access/readers.ts";
export { type Rule, withNames } from "./access/rules.ts";
export {
  type Delegation,
  type EnrollingGateway,
  type GroupMapping,
  SIGNING_IN_GROUP,
} from "./access/sign-in/delegation.ts";
export type { EnrolledDevice, Person } from "./access/sign-in/enrolments.ts";
export { type GatewayAddress, hostsIn, partsOf, type Selection, type Site } from "./access/sites.ts";
export { ALL, type Approval, MOST } from "./access/values.ts";
export { gatewaysOfContainer } from "./access/verdicts/containers.ts";
export { followConnection } from "./access/verdicts/follow.ts";
export { ownSourceOf } from "./access/verdicts/own-source.ts";
export type { Followed, Hop, HopLeg, HopVerdict, Topology } from "./access/verdicts/topology.ts";
export { type Basis, basisOf, type RemovalVector, versionIdOf } from "./access/versions/basis.ts";
export { keyTarget, type RemovalSubject, removalSubject } from "./access/versions/removals.ts";
export {
  foundClosedCluster,
  noProxyValue,
  policyBody,
  signNoProxy,
  signPolicy,
} from "./access/versions/sign-policy.ts";
export { APPROVALS_REQUIRED, DEVICE_DEFAULTS, DEVICE_RANGE, type Subject } from "./access/versions/subjects.ts";
export type { Suspension } from "./access/versions/suspensions.ts";
export type { Conflict, DeviceOrigin, RevokedKey, SubjectVersion } from "./access/versions/versions.ts";
export { policySubjectOf } from "./kinds/policy.ts";
