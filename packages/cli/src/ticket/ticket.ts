import { readTicket, type Ticket } from "@arctic/agent/client/portable";
import { usageFailure } from "../host/failure.ts";

const FAILURES = {
  missing: ["this is not a ticket: tickets begin with arctic1:", "Make one on a member: arctic peers invite"],
  newer: ["this ticket comes from a newer version of Arctic.", "Upgrade this host first."],
  damaged: ["the ticket is incomplete or was changed.", "Copy the whole text again."],
} as const;

/** Finds the ticket in a text. Throws a usage failure if there is none. */
export function ticketFrom(text: string): Ticket {
  const found = readTicket(text);
  if (typeof found !== "string") return found;
  const [message, next] = FAILURES[found];
  throw usageFailure(message, next);
}
