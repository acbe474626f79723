/** Lists and changes the groups of gateways that share a key for devices. */

import type { Failover } from "@arctic/client/schema";
import { announcedKeysOf, etagFor, existing, gatewaysWithoutKey, isMember } from "@arctic/controlplane/agent";
import type { Authored, Failover as FailoverValue } from "@arctic/core/access";
import { faultText } from "@arctic/core/faults";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { announcementsFor } from "../changes/plan.ts";
import { enactChange } from "../changes/single.ts";
import { type Handlers, reply } from "../resources/context.ts";

export const failoverHandlers: Pick<Handlers, "listFailovers" | "putFailover" | "deleteFailover"> = {
  listFailovers: ({ peer }) => reply({ failovers: peer().policy.failovers.map((one) => failoverFrom(peer(), one)) }),
  putFailover: async (call) => {
    const { name } = call.params;
    const change = { type: "failover", name, value: call.body, force: call.query.force === "true" } as const;
    await announcementsFor(call, [change]);
    enactChange(call, change);
    return reply(failoverFrom(call.peer(), existing("failover", name, call.peer().policy.failovers)));
  },
  deleteFailover: (call) => {
    enactChange(call, { type: "failover", name: call.params.name, value: null });
    return reply(undefined);
  },
};

function failoverFrom(peer: LocalPeer, failover: FailoverValue & Authored): Failover {
  const { public_key, peer_ids } = failover;
  return {
    ...failover,
    peer_ids: [...peer_ids],
    key_owner_id: peer_ids.find((id) => isMember(peer, id) && announcedKeysOf(peer.bodyOf(id))?.own_key === public_key),
    without_key: gatewaysWithoutKey(peer, failover).map(({ peer_id, fault }) => ({
      peer_id,
      reason: faultText(fault),
    })),
    etag: etagFor(peer.policy, failover),
  };
}
