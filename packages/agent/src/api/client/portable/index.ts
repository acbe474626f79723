/** The parts of the client that need nothing of Node, and so also run in a browser. The command and the dashboard share them. */

export {
  hostTagOf,
  type IssuedTicket,
  invitedIdentity,
  prepareTicket,
  proofOf,
  readTicket,
  type Ticket,
  ticketText,
} from "./ticket.ts";
export { entryFor, joinHops, traceBothEnds } from "./trace.ts";
