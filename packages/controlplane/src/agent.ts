/** The decisions that only the agent needs. They read a cluster's records through a `RecordView`. */

export type { ConnectionEnd } from "./access-check/device-ends.ts";
export { endAt, isAbsent, isLapsed, isLockedOut, missingRoute } from "./access-check/device-ends.ts";
export { endsOf, isSameFamily, type NamedEnds, namedEndsOf, resolverVerdict } from "./access-check/named-ends.ts";
export { checkTraffic, topologyOf } from "./access-check/topology.ts";
export {
  type CheckedPair,
  connectionChecker,
  followPairs,
  joinVerdicts,
  withDevices,
} from "./access-check/verdicts.ts";
export { jsonFromBody } from "./base/json-body.ts";
export { fieldRefusal, Refusal } from "./base/refusal.ts";
export { type Conditions, checkConditions, etagOf } from "./changes/conditions.ts";
export { gatewayFault, issuedFileOf, refuseIfEnrolled } from "./changes/devices.ts";
export { effectsAt, stateOfPolicy, stepsOfPlan } from "./changes/effects.ts";
export { emptyDraft } from "./changes/empty-draft.ts";
export { etagFor, etagOfDefaults, existing, type Requested } from "./changes/items.ts";
export type { ChangeScene, Planned } from "./changes/planned.ts";
export { revocationOf } from "./changes/reopenings.ts";
export { checkServiceWrite } from "./changes/service-writes.ts";
export { etagOfDelegation, termsOf } from "./changes/sign-in.ts";
export { isSameValue, knowledgeFor, needsWrite, recordsFor } from "./changes/statements.ts";
export { firstMismatch, type Unsigned, unsignedSetOf } from "./changes/unsigned-set.ts";
export { type ValidPlan, validateChanges } from "./changes/validate.ts";
export { fileSourceOf } from "./device-files/file-source.ts";
export { type DeviceFiles, deviceFilesOf } from "./device-files/files.ts";
export { endpointOf, hostOf, isPrivateHost } from "./device-files/fresh-file.ts";
export { approvalsIn, changeOf, gapsRevealedBy, type HistoryScene, historyKeyOf } from "./history/entries.ts";
export { ENROLMENT_TYPES, hasPeople } from "./history/people.ts";
export { SCOPE_BY_TYPE, serviceSubjectsOf, subjectsOf } from "./history/subjects.ts";
export { legNameInto, networkEntries, serviceIdsInto } from "./host-plan/network-legs.ts";
export { gatewaysIn, isApproved, planFromRegistry } from "./host-plan/plan-from-registry.ts";
export { addressSeenFrom, nameRecordsOf } from "./host-plan/plan-resolver.ts";
export { hasNames } from "./names/resolver-users.ts";
export { serviceEffects } from "./plan/service-effects.ts";
export { clientNames } from "./records/client-names.ts";
export {
  type AnnouncedKeys,
  announcedKeysOf,
  type DeviceService,
  deviceServiceOf,
} from "./records/device-service.ts";
export { gatewaysAhead, gatewaysWithoutKey, isMember } from "./records/failover-state.ts";
export { GATEWAY_REPORT, withFormerNames } from "./records/gateway-hosts.ts";
export {
  fittedReport,
  gatewayReportOf,
  isReport,
  probesOfTwins,
  REPORT_KINDS,
  reportBodyOf,
  TICKET_REPORT,
  twinsOf,
} from "./records/gateway-record.ts";
export { type HostPort, hostPortText, type LinkEnd, parseHostPort } from "./records/host-port.ts";
export { bodyOf, heldServices, liveService, liveServices, type ServiceRecord } from "./records/live-services.ts";
export { servesDashboard } from "./records/peer-fields.ts";
export { plannedPolicyOf, policyOf } from "./records/policy-cache.ts";
export { serviceTermsOf } from "./records/service-openings.ts";
export { endOfSharedTicket, isSharedTicket, openSharedTickets } from "./records/shared-ticket.ts";
export type { ServiceEnd } from "./records/state-report.ts";
export {
  type EndState,
  isDown,
  MAX_REPORT_BYTES,
  STATE_REPORT,
  type StateReport,
  stateIn,
  stateOfEnds,
  stateReportOf,
} from "./records/state-report.ts";
export type { PlanSource, RecordView } from "./records/view.ts";
export {
  conflictsOf,
  deviceFrom,
  dnsNamesOf,
  domainFrom,
  failoverFrom,
  ownerFrom,
  type RuleScene,
  resolversOf,
  ruleFrom,
  serverFrom,
} from "./replies/policy.ts";
