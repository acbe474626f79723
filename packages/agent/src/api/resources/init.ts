import {
  base64urlFromBytes,
  foundCluster,
  founderOf,
  LIMITS,
  operatorKeyFrom,
  rfc3339FromMs,
  type SignedRecord,
} from "@arctic/core";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { createSecret, hashSecret } from "../access/secret.ts";
import { Problem, throwIfRejected } from "../http/problem.ts";
import type { InitiatedCluster } from "../schema/cluster.ts";
import { type Call, type Handlers, reply } from "./context.ts";

export const initHandlers: Pick<Handlers, "initCluster" | "reopen" | "upgradeCluster"> = {
  reopen: ({ peer, context, body }) => {
    if (body.accept_key === undefined && body.accept_anybody !== true)
      throw new Problem(
        "MISSING_FIELD",
        "body: set accept_key to the key of the peer that may take over this one, or set accept_anybody",
      );
    const until = context.clock.now() + LIMITS.openMs;
    peer().open(until, body.accept_key);
    return reply({ open_until: rfc3339FromMs(until), fresh_until: rfc3339FromMs(until) });
  },
  upgradeCluster: ({ peer, body }) => {
    // The secrets have 256 random bits and are hashed, so the time of a comparison reveals nothing useful.
    const shown = base64urlFromBytes(hashSecret(body.client_secret));
    if (peer().metadata.old_secrets?.includes(shown) !== true)
      throw new Problem("UNAUTHORIZED", "this is not the secret of an admin client from before the upgrade");
    const records = body.records as unknown as readonly SignedRecord[];
    throwIfRejected(peer().upgrade(body.cluster_id, records));
    return reply(undefined);
  },
  initCluster: (call) => {
    const peer = call.peer();
    requireAlone(peer);
    const { id } = peer.node.cluster;
    if (call.body.force !== true) return reply({ cluster_id: id, client_id: founderOf(id) });
    const made = foundNewCluster(call, peer);
    return reply(made, { cluster_id: made.cluster_id, client_id: made.client_id });
  },
};

function requireAlone(peer: LocalPeer): void {
  const others = peer.otherMembers();
  const [first] = others;
  if (first === undefined) return;
  throw new Problem(
    "CONFLICT",
    `this peer is not standalone: it shares the cluster ${peer.node.cluster.id} with ${others.length === 1 ? first.peerId : `${others.length} others`}. Remove them first, or leave with DELETE /v1/peers/self`,
    { cluster_id: peer.node.cluster.id, members: others.length },
  );
}

/** Founds a new cluster with this peer. The operators of the old cluster have no rights in it. */
function foundNewCluster({ context }: Call<"initCluster">, peer: LocalPeer): InitiatedCluster {
  const { crypto, clock } = context;
  const now = clock.now();
  const secret = createSecret(crypto);
  const operator = operatorKeyFrom(crypto, secret, { now });
  const by = { crypto, operator, customerId: peer.metadata.customer_id, now };
  const { clusterId, records } = foundCluster(by, peer.identity.peerId);
  throwIfRejected(peer.feed({ type: "move", cluster: clusterId, records }));
  return { cluster_id: clusterId, client_id: operator.clientId, client_secret: secret };
}
