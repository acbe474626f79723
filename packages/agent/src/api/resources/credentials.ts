import type { Credential } from "@arctic/client/schema";
import { createNamedClient, createSecret } from "@arctic/client/signing";
import { clientNames, isSharedTicket, Refusal } from "@arctic/controlplane/agent";
import {
  type Client,
  type ClientId,
  founderOf,
  includesScope,
  type Millis,
  msFromRfc3339,
  operatorKeyFrom,
  parseScopes,
  revoke,
  rfc3339FromMs,
  type Scope,
  type SignedRecord,
  scopeName,
} from "@arctic/core";
import { REQUIRED_BY_LAST_RELEASE, revokeKeepingRemovals } from "@arctic/core/internal";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { clientsWithShownIds } from "../../stored/hashed-secrets.ts";
import { applyDecisions } from "../access/decision.ts";
import { callerName } from "../access/token.ts";
import { pageOf } from "../http/page.ts";
import { checkRecovery } from "../recovery/check-recovery.ts";
import { checkRemainingAccess } from "../recovery/remaining-access.ts";
import { type Call, type Handlers, reply } from "./context.ts";

export const credentialHandlers: Pick<Handlers, "listCredentials" | "createCredential" | "deleteCredential"> = {
  listCredentials: (call) => {
    const { peer, query } = call;
    const all = clientsOf(peer()).sort((a, b) => (a.shownId < b.shownId ? -1 : 1));
    const wanted = all.filter(({ ended }) => query.include_revoked === "true" || ended === undefined);
    const { items, ...next } = pageOf(wanted, (client) => client.shownId, query);
    return reply({ credentials: items.map((client) => credentialFrom(call, client)), ...next });
  },
  createCredential: (call) => {
    const peer = call.peer();
    const scopes = scopesFor(call.body.scopes, call.caller?.scopes ?? []);
    const { crypto, clock } = call.context;
    const secret = createSecret(crypto);
    const key = operatorKeyFrom(crypto, secret, { now: clock.now() });
    const record = call.decide({
      kind: "credential",
      details: { scopes },
      sign: (by) => createNamedClient(by, key, scopes, call.body.name),
    });
    applyDecisions(peer, record);
    const client = clientOrProblem(peer, record.id as ClientId);
    const made = client.clientId === key.clientId ? { client_secret: secret } : {};
    const notes = { client_id: client.clientId, scopes: client.scopes.join(" ") };
    return reply({ ...credentialFrom(call, client), ...made }, notes);
  },
  deleteCredential: (call) => {
    const peer = call.peer();
    const client = clientOrProblem(peer, call.params.client_id);
    const { clientId: client_id, shownId, ended } = client;
    if (client_id === call.caller?.clientId)
      throw new Refusal("CANNOT_REVOKE_CURRENT", `${shownId} cannot revoke itself: use a credential that outranks it`);
    const until = msFromRfc3339(call.query.decisions_until ?? "");
    if (ended !== undefined && until === undefined) {
      checkRemainingAccess(call, [client_id], {});
      return reply(undefined);
    }
    const caller = call.caller?.hasStandIn ? undefined : call.caller?.clientId;
    if (caller !== undefined && !peer.node.cluster.clients.isAbove(caller, client))
      throw notAboveProblem(peer, client, `revoke ${labelOf(client)}`);
    const reason = `revoked by ${callerName(call.caller)}`;
    const record =
      until === undefined
        ? call.decide({ kind: "revocation", id: client_id, sign: (by) => revoke(by, client_id, reason) })
        : backdatedRevocation(call, client_id, reason, until);
    checkRemainingAccess(call, [client_id], { decisions: [record] });
    if ("body" in record && record.body.decisions_until !== undefined) checkRecovery(call, { decisions: [record] });
    if (call.query.dry_run !== "true") applyDecisions(peer, record);
    return reply(undefined);
  },
};

/** Returns a revocation that undoes a client's decisions after `until`. */
function backdatedRevocation(
  call: Call<"deleteCredential">,
  id: ClientId,
  reason: string,
  until: Millis,
): SignedRecord {
  const keepsRemovals = call.query.removals !== "undo";
  return call.decide({
    kind: "revocation",
    id,
    details: REQUIRED_BY_LAST_RELEASE.revocationSigning,
    sign: (by) => (keepsRemovals ? revokeKeepingRemovals : revoke)(by, id, reason, until),
  });
}

/** A client under the id that its users know. If it has a stand-in, `clientId` is the id of the stand-in. */
type ShownClient = Client & { readonly shownId: ClientId; readonly name?: string | undefined };

function clientsOf({ node }: LocalPeer): ShownClient[] {
  const names = clientNames(node);
  return clientsWithShownIds(node)
    .filter((client) => !isSharedTicket(client))
    .map((client) => ({ ...client, name: names.get(client.shownId) }));
}

function clientOrProblem(peer: LocalPeer, clientId: ClientId): ShownClient {
  const client = clientsOf(peer).find((one) => one.shownId === clientId || one.clientId === clientId);
  if (client === undefined) throw new Refusal("NOT_FOUND", `no credential ${clientId} is known here`);
  return client;
}

const labelOf = ({ name, shownId }: ShownClient): string => (name === undefined ? shownId : `${name} (${shownId})`);

/**
 * Returns the refusal for a caller that is not above the client in the chain of creators. It names the clients that
 * are.
 * @param action completes "only these clients can …"
 */
export function notAboveProblem(peer: LocalPeer, client: Client, action: string): Refusal {
  const { clients } = peer.node.cluster;
  const above = clientsOf(peer).filter(
    ({ clientId, ended }) => ended === undefined && clients.isAbove(clientId, client),
  );
  const who = above.map(labelOf).join(" or ") || "an operator listed in the license";
  const what = isSharedTicket(client) ? "ticket" : "credential";
  return new Refusal(
    "FORBIDDEN",
    `only ${who} can ${action}: that right belongs to a ${what}'s creator, and to that creator's creators`,
    { revocable_by: above.map(({ shownId }) => shownId) },
  );
}

/** Returns the named scopes. Throws Refusal if the caller lacks one of them. */
export function scopesFor(named: readonly string[], granted: readonly Scope[]): readonly Scope[] {
  const scopes = parseScopes(named);
  const beyond = scopes.filter((scope) => !includesScope(granted, scope));
  if (beyond.length === 0) return scopes;
  throw new Refusal(
    "FORBIDDEN",
    `body.scopes: you cannot give a credential scopes that you do not have: ${beyond.map(scopeName).join(" ")}`,
  );
}

function credentialFrom(call: Pick<Call<"listCredentials">, "peer" | "caller">, client: ShownClient): Credential {
  const { caller } = call;
  const peer = call.peer();
  const { clientId, scopes, createdAt, madeBy, ended } = client;
  return {
    client_id: client.shownId,
    name: client.name,
    scopes: scopes.map(scopeName),
    created_at: rfc3339FromMs(createdAt),
    ...(madeBy === undefined ? {} : { created_by: madeBy }),
    is_shared: clientId === founderOf(peer.node.cluster.id),
    is_current: clientId === caller?.clientId,
    ...(ended === undefined ? {} : { revoked_at: rfc3339FromMs(ended.at), revoked_by: ended.by, reason: ended.reason }),
  };
}
