/**
 * An operator signs a client that does not count yet. Its secret needs the half that is kept here, and the secret that only
 * the ticket contains. So a ticket is worth nothing once it is used, and this peer cannot log in by itself.
 */

import {
  base64urlFromBytes,
  bytesFromBase64url,
  type ClientId,
  type Millis,
  type OperatorKeyId,
  type SignedRecord,
} from "@arctic/core";
import { clientNames } from "../access/client-names.ts";
import { applyDecisions } from "../access/decision.ts";
import { Problem } from "../http/problem.ts";
import { type ApiContext, type Handlers, reply } from "../resources/context.ts";
import { scopesFor } from "../resources/credentials.ts";
import { TICKET_MS, ticketTerms } from "../resources/tickets.ts";

interface OpenLogin {
  readonly credential: SignedRecord;
  readonly keyHalf: string;
  readonly expiresAt: Millis;
}

/** By the hash of their proof. They are never on disk, so a restart voids them. */
const loginsByAgent = new WeakMap<ApiContext, Map<string, OpenLogin>>();

export const loginHandlers: Pick<Handlers, "createLogin" | "redeemLogin"> = {
  createLogin: (call) => {
    const { body, context } = call;
    const scopes = scopesFor(body.scopes ?? [], call.caller?.scopes ?? []);
    const credential = call.decide({ kind: "credential", id: body.client_id, details: { scopes }, sign: cannotSign });
    const expiresAt = context.clock.now() + TICKET_MS;
    openLogins(context).set(body.proof_hash, { credential, keyHalf: body.key_half, expiresAt });
    return reply(ticketTerms(call, expiresAt), { client_id: body.client_id });
  },
  redeemLogin: ({ peer, body, context }) => {
    const hash = base64urlFromBytes(context.crypto.sha256(bytesFromBase64url(body.proof) ?? new Uint8Array()));
    const login = openLogins(context).get(hash);
    const { node, metadata } = peer();
    // The earlier decisions of a revoked operator still count, so its open tickets have to end here.
    const inviter = login && node.cluster.clients.key(login.credential.owner as OperatorKeyId);
    if (login === undefined || inviter === undefined || inviter.opensUntil <= context.clock.now())
      throw new Problem(
        "NOT_FOUND",
        "this ticket is not valid: it was used, it is over an hour old, or the agent has restarted",
      );
    applyDecisions(peer(), login.credential);
    openLogins(context).delete(hash);
    const client_id = login.credential.id as ClientId;
    const { peer_id, customer_id } = metadata;
    const name = clientNames(node).get(client_id) ?? "";
    return reply(
      { client_id, name, key_half: login.keyHalf, customer_id, peer_id, peer_name: peer().nameOf(peer_id) },
      { client_id },
    );
  },
};

function openLogins(context: ApiContext): Map<string, OpenLogin> {
  const logins = loginsByAgent.get(context) ?? new Map<string, OpenLogin>();
  loginsByAgent.set(context, logins);
  for (const [hash, { expiresAt }] of logins) if (expiresAt <= context.clock.now()) logins.delete(hash);
  return logins;
}

function cannotSign(): never {
  throw new Problem("SIGNATURE_NEEDED", "only the caller knows the new client's key: use arctic credentials invite");
}
