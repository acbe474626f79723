import type { ClusterCredentials } from "@arctic/client/schema";
import { createSecret } from "@arctic/client/signing";
import { Refusal } from "@arctic/controlplane/agent";
import {
  type Client,
  type ClientKey,
  founderOf,
  LIMITS,
  type Millis,
  operatorKeyFrom,
  rfc3339FromMs,
  rotateKey,
  scopeName,
} from "@arctic/core";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { applyDecisions } from "../access/decision.ts";
import { type Call, type Handlers, reply } from "./context.ts";

export const sharedClientHandlers: Pick<Handlers, "getClusterCredentials" | "rotateClusterCredentials"> = {
  getClusterCredentials: ({ peer, context }) => {
    const client = sharedClient(peer());
    return reply({
      client_id: client.clientId,
      cluster_id: peer().node.cluster.id,
      scopes: client.scopes.map(scopeName),
      created_at: rfc3339FromMs(client.createdAt),
      secrets: secretsOf(client, context.clock.now()),
    });
  },
  rotateClusterCredentials: rotate,
};

function sharedClient(peer: LocalPeer): Client {
  const { id, clients } = peer.node.cluster;
  const client = clients.get(founderOf(id));
  if (client === undefined)
    throw new Refusal("CONFLICT", `this peer does not hold the record of the shared credential of the cluster ${id}`);
  return client;
}

/** Returns the secrets that are accepted now, ordered by expiry, latest first. */
function secretsOf(client: Client, now: Millis): ClusterCredentials["secrets"] {
  return client.keys
    .filter(({ opensUntil }) => now < opensUntil)
    .toSorted((a, b) => (a.opensUntil === b.opensUntil ? 0 : b.opensUntil - a.opensUntil))
    .map(({ keyId, opensUntil }) => ({
      secret_id: keyId,
      is_current: opensUntil === Number.POSITIVE_INFINITY,
      ...(opensUntil === Number.POSITIVE_INFINITY ? {} : { accepted_until: rfc3339FromMs(opensUntil) }),
    }));
}

/** Gives the shared client a new secret. All older secrets expire, either after 24 hours or at once. */
function rotate(call: Call<"rotateClusterCredentials">) {
  const peer = call.peer();
  const { clientId, keys } = sharedClient(peer);
  if (call.caller?.clientId !== clientId)
    throw new Refusal(
      "FORBIDDEN",
      `only the shared credential ${clientId} can rotate its own secret: send the request with that credential`,
    );
  const { crypto, clock } = call.context;
  const secret = createSecret(crypto);
  const key = operatorKeyFrom(crypto, secret, { clientId });
  const isAtOnce = call.body.now === true;
  const graceMs = isAtOnce ? 0 : LIMITS.secretGraceMs;
  // Leave out secrets that expire soon anyway, because the record can name only a few keys.
  const isToEnd = ({ opensUntil }: ClientKey) => opensUntil > (isAtOnce ? clock.now() : clock.now() + graceMs);
  const replaced = keys.filter(isToEnd).map(({ keyId }) => keyId);
  const record = call.decide({
    kind: "rotation",
    details: { replaces: replaced },
    sign: (by) => rotateKey(by, key, replaced, graceMs),
  });
  applyDecisions(peer, record);
  const { body } = record as { readonly body?: Readonly<Record<string, unknown>> };
  const notes = { client_id: clientId, rotation_id: record.id };
  return reply(
    {
      client_id: clientId,
      ...(record.id === key.keyId ? { client_secret: secret } : {}),
      rotation_id: record.id,
      rotated_at: String(body?.rotated_at),
      previous_accepted_until: String(body?.replaced_until),
    },
    notes,
  );
}
