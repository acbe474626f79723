/** The parts of the client that need nothing of Node, and so also run in a browser. The command and the dashboard share them. */

export {
  clientSecretOf,
  hostTagOf,
  type IssuedTicket,
  invitedIdentity,
  LOGIN_PREFIX,
  prepareTicket,
  proofOf,
  readTicket,
  type Ticket,
  ticketText,
} from "./ticket.ts";
export { entryFor, joinHops, traceBothEnds } from "./trace.ts";
