import { isDown, Refusal } from "@arctic/controlplane/agent";
import { type Decider, type PeerId, revoke } from "@arctic/core";
import { applyDecisions } from "../access/decision.ts";
import { type Handlers, relayTo, reply } from "../resources/context.ts";
import { hasScope } from "../resources/report.ts";
import { endTicket, openTickets } from "./open-tickets.ts";
import { listedSharedTickets, sharedTicketOf, withdrawSharedTicket } from "./shared.ts";

const TOPIC = { peer: "peers", client: "credentials" } as const;

export const openTicketHandlers: Pick<Handlers, "listTickets" | "deleteTicket"> = {
  listTickets: (call) => {
    const now = call.context.clock.now();
    const { tickets, partial_at } = openTickets(call.peer(), call.context.tickets, now);
    const all = [...tickets, ...listedSharedTickets(call.peer(), now)];
    return reply({ tickets: all.filter(({ type }) => hasScope(call, `${TOPIC[type]}.read`)), partial_at });
  },
  deleteTicket: (call) => {
    const peer = call.peer();
    const { tickets, clock } = call.context;
    const { id } = call.params;
    const shared = sharedTicketOf(peer, id);
    if (shared !== undefined) {
      withdrawSharedTicket(call, shared);
      return reply(undefined);
    }
    const listed = openTickets(peer, tickets, clock.now()).tickets.find((ticket) => ticket.id === id);
    if (listed === undefined)
      throw new Refusal("NOT_FOUND", `no open ticket for ${id} is known here: it was used, or is no longer valid`);
    const scope = `${TOPIC[listed.type]}.write` as const;
    if (!hasScope(call, scope)) throw new Refusal("FORBIDDEN", `withdrawing this ticket needs the scope ${scope}`);
    const issuer = peer.node.peers.get(listed.issued_by);
    const isOwn = listed.issued_by === peer.identity.peerId;
    const isCutOff = !isOwn && listed.type === "peer" && issuer !== undefined && isDown(issuer);
    if (!isOwn && !isCutOff) return relayTo(listed.issued_by);
    const ticket = tickets.ofHosts.find(({ peer_id }) => peer_id === id);
    // Revoke the invited peer if a host already has its admission, or can still get it from an unreachable issuer.
    if (ticket?.host !== undefined || isCutOff) {
      const sign = (by: Decider) => revoke(by, id as PeerId, "its ticket was withdrawn");
      applyDecisions(peer, call.decide({ kind: "revocation", id, sign }));
    }
    if (ticket === undefined) tickets.forget(id);
    else endTicket(peer, tickets, ticket);
    return reply(undefined);
  },
};
