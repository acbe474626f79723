/** For Arctic's own packages of the same version. These exports are not for applications, and may change in any version. */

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
export { forbiddenRangeText } from "../../changes/forbidden-range.ts";
export { mistakesIn } from "../../changes/mistakes.ts";
export { deviceRenaming, rulesNamingDevice } from "../../changes/rename-device.ts";
export { isEnrolledName, placeholdersFor } from "../../devices/enrolled.ts";
export { type Losses, lossesWithout } from "../../devices/losses.ts";
export { changeOfStep, isPolicyStep, withReplacementsJoined } from "../../history/step-changes.ts";
export { siteState } from "../../overview/overview.ts";
export { hostIn } from "../../overview/reach.ts";
export { differenceOf } from "./portable/preview.ts";
export { clientAddresses, stepsOf, traceToName } from "./portable/trace.ts";
