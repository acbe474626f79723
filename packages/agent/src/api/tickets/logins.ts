/**
 * Handles login tickets. An operator signs a credential that is not in force yet. Its secret is derived from a half
 * that this peer keeps and a secret that only the ticket contains. So a used ticket is worthless, and this peer cannot
 * log in by itself.
 */

import { clientNames, Refusal } from "@arctic/controlplane/agent";
import { base64urlFromBytes, bytesFromBase64url, type ClientId } from "@arctic/core";
import { applyDecisions } from "../access/decision.ts";
import { type Handlers, reply } from "../resources/context.ts";
import { scopesFor } from "../resources/credentials.ts";
import { TICKET_MS, ticketTerms } from "./hosts.ts";
import { isInviterValid } from "./open-tickets.ts";

export const loginHandlers: Pick<Handlers, "createLogin" | "redeemLogin"> = {
  createLogin: (call) => {
    const { body, context } = call;
    const scopes = scopesFor(body.scopes, call.caller?.scopes ?? []);
    const credential = call.decide({ kind: "credential", id: body.client_id, details: { scopes }, sign: cannotSign });
    const expiresAt = context.clock.now() + TICKET_MS;
    context.tickets.addLogin(
      { credential, keyHalf: body.key_half, proofHash: body.proof_hash, expiresAt },
      context.clock.now(),
    );
    return reply(ticketTerms(call, expiresAt), { client_id: body.client_id });
  },
  redeemLogin: ({ peer, body, context }) => {
    const hash = base64urlFromBytes(context.crypto.sha256(bytesFromBase64url(body.proof) ?? new Uint8Array()));
    const login = context.tickets.findLogin(hash, context.clock.now());
    const { node, metadata } = peer();
    if (login === undefined || !isInviterValid(peer(), login.credential, context.clock.now()))
      throw new Refusal(
        "NOT_FOUND",
        "this ticket is not valid: it was used or withdrawn, it is over an hour old, or the agent has restarted",
      );
    applyDecisions(peer(), login.credential);
    context.tickets.forget(login.credential.id);
    const client_id = login.credential.id as ClientId;
    const { peer_id } = metadata;
    const { customer_id } = peer().node.cluster.license;
    const name = clientNames(node).get(client_id) ?? "";
    return reply(
      { client_id, name, key_half: login.keyHalf, customer_id, peer_id, peer_name: peer().nameOf(peer_id) },
      { client_id },
    );
  },
};

function cannotSign(): never {
  throw new Refusal(
    "SIGNATURE_NEEDED",
    "only the caller knows the new credential's key: use arctic credentials invite",
  );
}
