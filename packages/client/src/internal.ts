/** For Arctic's own packages of the same version. These exports are not for applications, and may change in any version. */

export { createBatch } from "./portable/batch.ts";
export { createDeviceKeys } from "./portable/device-keys.ts";
export { prepareSharedTicket } from "./portable/prepare-shared-ticket.ts";
export { withExplicitRemovals } from "./portable/restrictions.ts";
export {
  PAGE_REFUSALS,
  type PageDevice,
  type PageFile,
  type PageRefusal,
  type PageRefusalCode,
  type PageSession,
} from "./portable/sign-in-page.ts";
export { readSharedTicket, type SharedTicket, sharedSecretOf, sharedTicketText } from "./portable/ticket.ts";
export { changeSetRequestSchema, setSizeOf, signSet, statementsOf, statementsOfSet } from "./signing/change-set.ts";
export { itemStatements } from "./signing/statements.ts";
