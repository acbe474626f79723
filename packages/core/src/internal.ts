/** For Arctic's own packages of the same version. These exports are not for applications, and may change in any version. */

export { DEFAULTS_FIELDS, isClientIpv6 } from "./access/devices.ts";
export { answersItself, DNS_LIMITS, isDnsName, OWN_NAMES } from "./access/dns.ts";
export { readDnsName, readForwarder, withoutClusterDomain } from "./access/dns-readers.ts";
export { escapesException } from "./access/exceptions.ts";
export { fieldsOf, signedPartsOf } from "./access/fields/table.ts";
export { hostSelectedBy, selectorOfFormer, selectorOfPeer } from "./access/gateway-selectors.ts";
export { connectedLans, ownAddressesIn } from "./access/gateways.ts";
export type { HostPorts } from "./access/grants.ts";
export { LEVEL_FIELDS, REQUIRED_BY_LAST_RELEASE } from "./access/level.ts";
export { networksHiddenAt } from "./access/obstacles.ts";
export { POLICY_FIELDS, type PolicyType } from "./access/policy.ts";
export { endOfRule, mapSelectors, markedServer, type Selectors, selectorsOf, serverMarkedBy } from "./access/rules.ts";
export {
  claimValues,
  DELEGATION_FIELDS,
  DELEGATION_LIMITS,
  delegatedGroups,
  groupsForClaims,
  hasUnverifiedEmail,
} from "./access/sign-in/delegation.ts";
export {
  DEVICE_LOG,
  DEVICE_LOG_RECORDS,
  type DeviceLogBody,
  deviceLogIn,
  type LogEntry,
} from "./access/sign-in/device-log.ts";
export { enrolmentsFrom, peopleIn } from "./access/sign-in/enrolments.ts";
export {
  COMMON_LEASE_ID,
  type DelegationStamp,
  ENROLMENT_RECORDS,
  ENROLMENTS,
  enrolledNameOf,
  isDeviceLabel,
  isEnrolledName,
  isOfPerson,
  isPersonId,
  MAX_LABEL_LENGTH,
  type PeopleBody,
  personIdOf,
  personNamedBy,
  personSelector,
} from "./access/sign-in/records.ts";
export { partsOf, uncut } from "./access/sites.ts";
export { isShadow } from "./access/stored/shadow-records.ts";
export { isName } from "./access/values.ts";
export { CLUSTER_DOMAIN, DELEGATION } from "./access/versions/subjects.ts";
export { isSuspending, RESUMED } from "./access/versions/suspensions.ts";
export { signObject } from "./crypto/signed.ts";
export { predecessorsAfter, withKept } from "./license/kept-licenses.ts";
export { operatorsOf } from "./license/license.ts";
export { nameLike } from "./readers/name-like.ts";
export { VERSION_PER_MS } from "./registry/record.ts";
export { signConsent } from "./trust/consent.ts";
export { authorityAfter, lostByRenewal, type TrustChange } from "./trust/recovery.ts";
export { revokeKeepingRemovals } from "./trust/sign-decision.ts";
export { isClaimValid, isHandOverValid, isSignedWith } from "./trust/succession.ts";
