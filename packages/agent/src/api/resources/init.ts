import type { InitiatedCluster } from "@arctic/client/schema";
import { createSecret } from "@arctic/client/signing";
import { type Losses, lossesWithout } from "@arctic/controlplane";
import { Refusal } from "@arctic/controlplane/agent";
import { founderOf, LIMITS, operatorKeyFrom, rfc3339FromMs } from "@arctic/core";
import { foundClosedCluster } from "@arctic/core/access";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { throwIfRejected } from "../http/refusals.ts";
import { surveyUpgrade, upgradeCluster } from "./cluster-upgrade.ts";
import { type Call, type Handlers, reply } from "./context.ts";

export const initHandlers: Pick<Handlers, "initCluster" | "reopen" | "surveyUpgrade" | "upgradeCluster"> = {
  reopen: ({ peer, context, body }) => {
    if (body.accept_key === undefined && body.accept_anybody !== true)
      throw new Refusal(
        "MISSING_FIELD",
        "body: set accept_key to the key of the peer that may take over this one, or set accept_anybody",
      );
    const until = context.clock.now() + LIMITS.openMs;
    peer().open(until, body.accept_key);
    return reply({ open_until: rfc3339FromMs(until), loses: lossesOf(peer()) });
  },
  surveyUpgrade: ({ peer, context, body }) => reply(surveyUpgrade(peer(), body, context.clock.now())),
  upgradeCluster: ({ peer, context, body }) => {
    upgradeCluster(context.crypto, peer(), body, context.clock.now());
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

function lossesOf(peer: LocalPeer): Losses {
  const { networks, allDevices: devices, failovers, rules, servers, domains } = peer.policy;
  const members = peer.otherMembers().map(({ peerId }) => peerId);
  return lossesWithout(peer.identity.peerId, {
    members,
    networks,
    devices,
    failovers,
    rules,
    names: [...servers, ...domains],
  });
}

function requireAlone(peer: LocalPeer): void {
  const others = peer.otherMembers();
  const [first] = others;
  if (first === undefined) return;
  throw new Refusal(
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
  const by = { crypto, operator, customerId: peer.node.cluster.license.customer_id, now };
  const { clusterId, records } = foundClosedCluster(by, peer.identity.peerId);
  throwIfRejected(peer.feed({ type: "move", cluster: clusterId, records }));
  return { cluster_id: clusterId, client_id: operator.clientId, client_secret: secret };
}
