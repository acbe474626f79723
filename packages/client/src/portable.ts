/** Tickets and display texts. They use no Node APIs, so they also run in a browser. */
export * from "./portable/describe.ts";
export { createEventReader } from "./portable/event-reader.ts";
export * from "./portable/hide-secrets.ts";
export * from "./portable/issued-file.ts";
export * from "./portable/local-moment.ts";
export * from "./portable/quantities.ts";
export {
  clientSecretOf,
  hostTagOf,
  type IssuedTicket,
  invitedIdentity,
  LOGIN_PREFIX,
  prepareLogin,
  prepareTicket,
  proofOf,
  readTicket,
  type Ticket,
  ticketText,
} from "./portable/ticket.ts";
export * from "./portable/traffic/gateway-poll.ts";
export * from "./portable/traffic/merge-flows.ts";
export * from "./portable/traffic/merge-top.ts";
export * from "./portable/traffic/texts.ts";
export { isUnknownField } from "./portable/unknown-field.ts";
