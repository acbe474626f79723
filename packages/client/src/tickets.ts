/** The client's methods for the tickets with which hosts join. */
import { admitPeer, createClient, type PeerId, revoke } from "@arctic/core";
import { systemClock } from "./base/clock.ts";
import type { Call, Decided } from "./merge.ts";
import { prepareSharedTicket } from "./portable/prepare-shared-ticket.ts";
import type { BodyOf } from "./schema/operations.ts";

/** @param decided sends a request, and signs its decision if the agent asks for that */
export function ticketMethods(call: Call, decided: Decided) {
  return {
    /** Creates a ticket, and signs the admission of the peer whose key is derived from it. */
    createTicket: (body: BodyOf<"createTicket">) =>
      decided("createTicket", { body }, (by) => admitPeer(by, body.peer_id as PeerId)),
    /** Creates a ticket for several hosts. No agent learns its secret, so `ticket` cannot be retrieved later. */
    createSharedTicket: async ({ uses, expires_at }: Omit<BodyOf<"createSharedTicket">, "id" | "key">) => {
      const { key, textFor } = prepareSharedTicket(systemClock.now());
      const id = key.clientId;
      const terms = await decided("createSharedTicket", { body: { id, uses, expires_at } }, (by) =>
        createClient(by, key, [], { uses, expires_at }),
      );
      return { ...terms, ticket: textFor(terms), id, uses };
    },
    /** Lists the open tickets of all peers, limited to the tickets that the caller may read. */
    listTickets: () => call("listTickets"),
    /** Withdraws the ticket that `listTickets` lists under this id. Also deletes the network prepared for the ticket. */
    deleteTicket: (id: string) =>
      decided("deleteTicket", { params: { id } }, (by) => revoke(by, id as PeerId, "its ticket was withdrawn")),
    redeemTicket: (body: BodyOf<"redeemTicket">) => call("redeemTicket", { body }),
    redeemSharedTicket: (body: BodyOf<"redeemSharedTicket">) => call("redeemSharedTicket", { body }),
  };
}
