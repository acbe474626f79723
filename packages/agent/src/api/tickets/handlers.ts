import { revoke } from "@arctic/core";
import { applyDecisions } from "../access/decision.ts";
import { Problem } from "../http/problem.ts";
import { type Handlers, relayTo, reply } from "../resources/context.ts";
import { hasScope } from "../resources/report.ts";
import { endTicket, openTickets } from "./open-tickets.ts";

const TOPIC = { peer: "peers", client: "credentials" } as const;

export const openTicketHandlers: Pick<Handlers, "listTickets" | "deleteTicket"> = {
  listTickets: (call) => {
    const { tickets, partial_at } = openTickets(call.peer(), call.context.tickets, call.context.clock.now());
    return reply({ tickets: tickets.filter(({ type }) => hasScope(call, `${TOPIC[type]}.read`)), partial_at });
  },
  deleteTicket: (call) => {
    const [peer, { tickets, clock }, { id }] = [call.peer(), call.context, call.params];
    const listed = openTickets(peer, tickets, clock.now()).tickets.find((ticket) => ticket.id === id);
    if (listed === undefined)
      throw new Problem("NOT_FOUND", `no open ticket for ${id} is known here: it was used, or it has ended`);
    const scope = `${TOPIC[listed.type]}.write` as const;
    if (!hasScope(call, scope)) throw new Problem("FORBIDDEN", `withdrawing this ticket needs the scope ${scope}`);
    if (listed.issued_by !== peer.identity.peerId) return relayTo(listed.issued_by);
    const ticket = tickets.ofHosts.find(({ peer_id }) => peer_id === id);
    // A host has redeemed it and is about to connect, so it has its admission already.
    if (ticket?.host !== undefined) {
      const sign = (by: Parameters<typeof revoke>[0]) => revoke(by, ticket.peer_id, "its ticket was withdrawn");
      applyDecisions(peer, call.decide({ kind: "revocation", id, sign }));
    }
    if (ticket === undefined) tickets.forget(id);
    else endTicket(peer, tickets, ticket);
    return reply(undefined);
  },
};
