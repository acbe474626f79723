/** Serves the CLI and the dashboard of 0.6, which import `@arctic/agent/internal`. It is not for applications. */

export {
  isUnknownQuery,
  PAGE_REFUSALS,
  type PageDevice,
  type PageFile,
  type PageRefusal,
  type PageRefusalCode,
  type PageSession,
  prepareSharedTicket,
  readSharedTicket,
  type SharedTicket,
  sharedSecretOf,
  sharedTicketText,
  withExplicitRemovals,
} from "@arctic/client/internal";
export {
  changeOfStep,
  clientAddresses,
  deviceRenaming,
  differenceOf,
  forbiddenRangeText,
  hostIn,
  isPolicyStep,
  type Losses,
  lossesWithout,
  placeholdersFor,
  refusalsIn as mistakesIn,
  rulesNamingDevice,
  siteState,
  stepsOf,
  traceToName,
  withReplacementsJoined,
} from "@arctic/controlplane";
export { isEnrolledName } from "@arctic/core/internal";
