/** The pure code that the agent, the CLI and the dashboard share. It is private, and may change in any version. */

export { inheritedRules, reservedAddresses } from "./checks/address-reuse.ts";
export { forbiddenRangeText, refusalsIn } from "./checks/refusals.ts";
export {
  deviceFile,
  deviceFileName,
  isUsableFileName,
  reachText,
  wireguardKeyText,
} from "./devices/device-file.ts";
export { blockedDevicesOf, enrolledDeviceNamed, knownDevicesOf, placeholdersFor } from "./devices/enrolled.ts";
export { type Losses, lossesWithout } from "./devices/losses.ts";
export { batchFrom, changesSince, entriesOf, type HistoryEntry } from "./history/batch.ts";
export {
  ALL_CHANGES,
  closingsUndoneBy,
  idsOf,
  othersChanges,
  undoneFrom,
  undoneText,
  unnamed,
} from "./history/closings.ts";
export { lineagesOf } from "./history/lineages.ts";
export { rollbackPlan } from "./history/rollback-plan.ts";
export { type Described, sentenceOf } from "./history/sentences.ts";
export { serviceClosings } from "./history/service-closings.ts";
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
export { dnsNameOf, selectorShortener } from "./names/selectors.ts";
export { networkState, overviewOf, pathText, siteState } from "./overview/overview.ts";
export { hostIn } from "./overview/reach.ts";
export { effectWarnings, outdatedFileText, shortNames } from "./plan/effect-text.ts";
export {
  differenceOf,
  effects,
  effectsBetween,
  FUTURE_PEER,
  NO_EFFECTS,
  type Opening,
  type Surroundings,
} from "./plan/effects.ts";
export { apply, diff, diffToStored, isChanging, type Step, selectorsIn, subjectAfter } from "./plan/planner.ts";
export { deviceRenaming, rulesNamingDevice, withGroupRenamed } from "./plan/renames.ts";
export { renumbering } from "./plan/renumbering.ts";
export {
  narrowedRuleText,
  revocationText,
  skippedDeviceText,
  withoutAbsentDevices,
} from "./plan/revoked-keys.ts";
export { addressBesideRouter, DEVICE_RANGE, masqueradeOffer, routerDestinations } from "./plan/router-routes.ts";
export { plannedServices, stepsBeforePolicy } from "./plan/service-steps.ts";
export {
  changeOfStep,
  changesOf,
  deviceDeletion,
  expiryChange,
  isPolicyStep,
  withReplacementsJoined,
} from "./plan/step-changes.ts";
export {
  detailsOf,
  inOrder,
  type Plan,
  requestOf,
  type StepDetails,
  stepText,
} from "./plan/steps.ts";
export { CATALOG, entryOf, type ProblemKind } from "./problems/catalog.ts";
export { type ClusterView, problemsOf } from "./problems/cluster-problems.ts";
export { conflictText } from "./problems/conflict-text.ts";
export type { ClusterProblem } from "./problems/problem.ts";
export { isPublicAddress, onlyBareAddress, publicStandIn } from "./problems/public-peers.ts";
export { adviceFor, findGap, gapAt, type HistoryReader, type RollbackPoint } from "./queries/history-gaps.ts";
export {
  type AskLinkHistory,
  type LinkEvent,
  type LinkSurvey,
  linkEventsOf,
  SURVEYED_GATEWAYS,
  type SurveyedLink,
  secondsText,
  surveyLinks,
} from "./queries/link-survey.ts";
export { accessMatrixOf } from "./queries/matrix.ts";
export {
  clientAddresses,
  deadGatewayHop,
  entriesFor,
  entryFor,
  fittingAddresses,
  gatewayFor,
  hopTitle,
  joinHops,
  stepsOf,
  traceBothEnds,
  UNTRACED_HOP,
} from "./queries/trace.ts";
export type { ServiceTerms } from "./records/service-openings.ts";
export {
  accessIn,
  accessOf,
  atSessionGateway,
  connectable,
  pendingAddress,
  rulesOfNetwork,
} from "./resources/access.ts";
export {
  type Configuration,
  isAgent,
  isEnded,
  peersIn,
  reasonForReplacing,
  successorOf,
  withMembers,
  withPeersMapped,
} from "./resources/configuration.ts";
export { delegationFrom, settingsOfDelegation } from "./resources/delegation.ts";
export { type Draft, deviceRangeOf, type Edit, itemsAfter, untouched, written } from "./resources/draft.ts";
export { flawOfExceptions, idleText } from "./resources/exceptions.ts";
export { grantsAccess, peerGrants, serviceGrants, withGrantMark } from "./resources/grants.ts";
export type { PolicyLists } from "./resources/resource.ts";
export { portableRule, selectsAny } from "./resources/rule.ts";
export {
  blocksOf,
  groupsIn,
  itemsOf,
  type State,
  type Subject,
  settingsOf,
  stateOf,
  subjectOf,
  subjectsIn,
  titleOf,
} from "./resources/state.ts";
export {
  clusterDomainIn,
  type ItemByType,
  RESOURCE_TYPES,
  RESOURCES,
  type ResourceType,
  recordSubjectOf,
  resourceOf,
} from "./resources/table.ts";
