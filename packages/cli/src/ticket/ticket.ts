import { readSharedTicket, type SharedTicket } from "@arctic/client/internal";
import { LOGIN_PREFIX, readTicket, type Ticket } from "@arctic/client/portable";
import { usageFailure } from "../host/failure.ts";

const FAILURES = {
  missing: ["this is not a ticket: tickets begin with arctic1:", "Make one on a member: arctic peers invite"],
  newer: ["this ticket comes from a newer version of Arctic.", "Upgrade this host first."],
  damaged: ["the ticket is incomplete or was changed.", "Copy the whole text again."],
} as const;

/** Finds an operator's ticket in a text. Throws a usage failure if there is none. */
export function loginTicketFrom(text: string): Ticket {
  if (text.includes(LOGIN_PREFIX)) return ticketFrom(text.replaceAll(LOGIN_PREFIX, "arctic"));
  if (readTicket(text) !== "missing" || readSharedTicket(text) !== "missing")
    throw usageFailure("this ticket is for a host.", "On that host, run: arctic join TICKET");
  throw usageFailure(
    `this is not a ticket: tickets begin with ${LOGIN_PREFIX}1:`,
    "Ask for one: arctic credentials invite --name NAME --role operator",
  );
}

/** Finds a host's ticket in a text. Throws a usage failure if there is none. */
export function ticketFrom(text: string): Ticket {
  if (text.includes(LOGIN_PREFIX))
    throw usageFailure("this ticket is for an operator.", "To use it, run: arctic login TICKET");
  return orFailure(readTicket(text));
}

/** Finds a shared ticket in a text. Returns `undefined` if there is none, and throws a usage failure if it is unusable. */
export function sharedTicketFrom(text: string): SharedTicket | undefined {
  const found = readSharedTicket(text);
  return found === "missing" ? undefined : orFailure(found);
}

function orFailure<T extends object>(found: T | keyof typeof FAILURES): T {
  if (typeof found !== "string") return found;
  const [message, next] = FAILURES[found];
  throw usageFailure(message, next);
}
