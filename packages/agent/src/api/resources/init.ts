import type { InitiatedCluster } from "@arctic/client/schema";
import { createSecret, oldHashOf, proofOfOldHash } from "@arctic/client/signing";
import {
  foundCluster,
  founderOf,
  LIMITS,
  operatorKeyFrom,
  recordKey,
  rfc3339FromMs,
  type SignedRecord,
} from "@arctic/core";
import { foundClosedCluster } from "@arctic/core/access";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { Problem, throwIfRejected } from "../http/problem.ts";
import { confirmedDecisions, oldAdminHashes, oldPeersOf } from "../upgrade/old-decisions.ts";
import { type Call, type Handlers, reply } from "./context.ts";

export const initHandlers: Pick<Handlers, "initCluster" | "reopen" | "surveyUpgrade" | "upgradeCluster"> = {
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
  // The secrets have 256 random bits and are hashed, so the timing of a comparison reveals nothing useful.
  surveyUpgrade: ({ peer, context, body }) => {
    const { metadata, node } = peer();
    const isUpgraded = metadata.old_secrets === undefined;
    const hashes = oldAdminHashes(metadata, context.clock.now());
    if (isUpgraded && metadata.before_0_2 === undefined) return reply({ peers: [], cluster_id: node.cluster.id });
    if (!hashes.some((hash) => proofOfOldHash("client", hash) === body.proof)) throw notAnOldAdmin();
    return reply({ peers: oldPeersOf(metadata), ...(isUpgraded ? { cluster_id: node.cluster.id } : {}) });
  },
  upgradeCluster: ({ peer, context: { crypto, clock }, body }) => {
    const { metadata } = peer();
    const now = clock.now();
    if (!oldAdminHashes(metadata, now).includes(oldHashOf(body.client_secret))) throw notAnOldAdmin();
    const operator = operatorKeyFrom(crypto, body.client_secret, { clientId: founderOf(body.cluster_id) });
    if (operator.keyId !== operator.clientId)
      throw new Problem("INVALID_REQUEST", "body.cluster_id: not the cluster that this secret founds");
    const own = confirmedDecisions(
      { crypto, operator, customerId: metadata.customer_id, now },
      body.client_secret,
      metadata,
    );
    const ownKeys = new Set(own.map(recordKey));
    const given = (body.records as unknown as readonly SignedRecord[]).filter((one) => !ownKeys.has(recordKey(one)));
    // Apply admissions last, so that a peer that is both admitted and revoked is never briefly a member.
    const records = [...given, ...own].sort((a, b) => Number(a.kind === "admission") - Number(b.kind === "admission"));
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

function notAnOldAdmin(): Problem {
  return new Problem("UNAUTHORIZED", "this is not the secret of an admin client from before the upgrade");
}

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
function foundNewCluster({ context, isOldClient }: Call<"initCluster">, peer: LocalPeer): InitiatedCluster {
  const { crypto, clock } = context;
  const now = clock.now();
  const secret = createSecret(crypto);
  const operator = operatorKeyFrom(crypto, secret, { now });
  const by = { crypto, operator, customerId: peer.metadata.customer_id, now };
  const { clusterId, records } = (isOldClient ? foundCluster : foundClosedCluster)(by, peer.identity.peerId);
  throwIfRejected(peer.feed({ type: "move", cluster: clusterId, records }));
  return { cluster_id: clusterId, client_id: operator.clientId, client_secret: secret };
}
