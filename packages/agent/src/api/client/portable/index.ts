/**
 * The parts of the client that do not depend on Node, and so also run in a browser. The CLI and the dashboard share
 * them.
 */

export type { Settings } from "@arctic/client/portable";
export {
  type BusyMachine,
  capabilitiesOfPeer,
  clientSecretOf,
  createGatewayPoll,
  type FlowsView,
  flowDurationText,
  flowNotes,
  type GatewayPoll,
  type GatewayReply,
  hostTagOf,
  type IssuedTicket,
  invitedIdentity,
  isMissing,
  issuedFileOf,
  isUnknownRoute,
  LOGIN_PREFIX,
  localMomentReader,
  type MergedFlow,
  machineAddressText,
  machineNameText,
  mergeFlows,
  mergeTop,
  prepareTicket,
  proofOf,
  readTicket,
  type Ticket,
  type TopView,
  type TrafficNote,
  type TrafficRate,
  ticketText,
  topNotes,
  topRowsToAsk,
} from "@arctic/client/portable";
export { reasonForReplacing } from "../../../compat/old-revocations.ts";
export { isUnknownField } from "../../../compat/refusals.ts";
export { changesSince, createBatch, entriesOf, type HistoryEntry } from "../../../history/batch.ts";
export {
  type Configuration,
  configurationOf,
  isAgent,
  isEnded,
  peersIn,
  type Subject,
  settingsOf,
  successorOf,
  withPeersMapped,
} from "../../../history/configuration.ts";
export { adviceFor, findGap, gapAt, type HistoryReader, type RollbackPoint } from "../../../history/gaps.ts";
export { grantsAccess, peerGrants, serviceGrants, withGrantMark } from "../../../history/grants.ts";
export {
  narrowedRuleText,
  revocationText,
  selectsAny,
  skippedDeviceText,
  withoutAbsentDevices,
} from "../../../history/revoked-keys.ts";
export { rollbackPlan } from "../../../history/rollback-plan.ts";
export {
  detailsOf,
  inOrder,
  type Plan,
  requestOf,
  type Step,
  type StepDetails,
  stepText,
} from "../../../history/steps.ts";
export { accessMatrixOf } from "../../../overview/matrix.ts";
export { networkState, overviewOf, pathText } from "../../../overview/overview.ts";
export { CATALOG } from "../../../problems/catalog.ts";
export { type ClusterView, problemsOf } from "../../../problems/cluster-problems.ts";
export { conflictText } from "../../../problems/conflict-text.ts";
export type { ClusterProblem } from "../../../problems/problem.ts";
export {
  createDeviceKeys,
  deviceFile,
  deviceFileName,
  isUsableFileName,
  reachText,
  wireguardKeyText,
} from "./device-file.ts";
export {
  type AskLinkHistory,
  type LinkEvent,
  type LinkSurvey,
  linkEventsOf,
  SURVEYED_GATEWAYS,
  type SurveyedLink,
  secondsText,
  surveyLinks,
} from "./link-survey.ts";
export { accessOf, atSessionGateway, type Preview, previewOf } from "./preview.ts";
export { deadGatewayHop, entryFor, gatewayFor, hopTitle, joinHops, traceBothEnds } from "./trace.ts";
