/** The pure code that the agent, the CLI and the dashboard share. It is private, and may change in any version. */

export { inheritedRules, reservedAddresses } from "./checks/address-reuse.ts";
export {
  type Draft,
  delegationAfter,
  deviceRangeOf,
  type Edit,
  itemsAfter,
  networksToEnforce,
  untouched,
  written,
} from "./checks/draft.ts";
export { forbiddenRangeText } from "./checks/forbidden-range.ts";
export { mistakesIn } from "./checks/mistakes.ts";
export { withDetail, withDetailOnly } from "./compat/fault-detail.ts";
export { reasonForReplacing } from "./compat/old-revocations.ts";
export { isUnknownField } from "./compat/refusals.ts";
export {
  createDeviceKeys,
  deviceFile,
  deviceFileName,
  isUsableFileName,
  reachText,
  wireguardKeyText,
} from "./devices/device-file.ts";
export {
  blockedDevicesOf,
  enrolledDeviceNamed,
  isEnrolledName,
  knownDevicesOf,
  placeholdersFor,
} from "./devices/enrolled.ts";
export { type Losses, lossesWithout } from "./devices/losses.ts";
export {
  type AskLinkHistory,
  type LinkEvent,
  type LinkSurvey,
  linkEventsOf,
  SURVEYED_GATEWAYS,
  type SurveyedLink,
  secondsText,
  surveyLinks,
} from "./diagnosis/link-survey.ts";
export {
  clientAddresses,
  deadGatewayHop,
  entryFor,
  fittingAddresses,
  gatewayFor,
  hopTitle,
  joinHops,
  stepsOf,
  traceBothEnds,
  traceToName,
  UNTRACED_HOP,
} from "./diagnosis/trace.ts";
export { batchFrom, changesSince, createBatch, entriesOf, type HistoryEntry } from "./history/batch.ts";
export { adviceFor, findGap, gapAt, type HistoryReader, type RollbackPoint } from "./history/gaps.ts";
export { rollbackPlan } from "./history/rollback-plan.ts";
export {
  addressesByGateway,
  faultsOfDomain,
  forwardersOf,
  forwardingRules,
  gatewayIdsOf,
  type Located,
  located,
  mappingOffsetOf,
} from "./names/forwarding.ts";
export { accessMatrixOf } from "./overview/matrix.ts";
export { networkState, overviewOf, pathText, siteState } from "./overview/overview.ts";
export { hostIn } from "./overview/reach.ts";
export { accessOf, atSessionGateway, differenceOf, type Preview, previewOf } from "./plan/preview.ts";
export { deviceRenaming, rulesNamingDevice } from "./plan/renames.ts";
export {
  narrowedRuleText,
  revocationText,
  selectsAny,
  skippedDeviceText,
  withoutAbsentDevices,
} from "./plan/revoked-keys.ts";
export { changeOfStep, isPolicyStep, withReplacementsJoined } from "./plan/step-changes.ts";
export { detailsOf, inOrder, type Plan, requestOf, type Step, type StepDetails, stepText } from "./plan/steps.ts";
export { CATALOG, entryOf, type ProblemKind } from "./problems/catalog.ts";
export { type ClusterView, problemsOf } from "./problems/cluster-problems.ts";
export { conflictText } from "./problems/conflict-text.ts";
export type { ClusterProblem } from "./problems/problem.ts";
export {
  type Configuration,
  clusterDomainIn,
  clusterDomainSubjects,
  configurationOf,
  defaultsSubjects,
  isAgent,
  isEnded,
  POLICY_TYPES,
  peersIn,
  type Subject,
  settingsOf,
  successorOf,
  withPeersMapped,
} from "./resources/configuration.ts";
export { grantsAccess, peerGrants, serviceGrants, withGrantMark } from "./resources/grants.ts";
