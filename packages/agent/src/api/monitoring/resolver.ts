/** This gateway's resolver: remembers that it has started, and lets an operator see its clients and turn it off. */

import { isDeepStrictEqual } from "node:util";
import { hasNames } from "@arctic/controlplane/agent";
import type { Policy } from "@arctic/core/access";
import { StoreError } from "@arctic/core/host";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { LocalMetadata } from "../../storage/store/store.ts";
import type { Handlers } from "../resources/context.ts";
import { reply } from "../resources/context.ts";
import { askDataplane } from "../resources/report.ts";

const MAX_LANS = 256;

export const resolverHandlers: Pick<Handlers, "getResolver" | "putResolver"> = {
  getResolver: async (call) => {
    const { metadata, policy } = call.peer();
    const report = await askDataplane(call, async (dataplane) => dataplane.resolver());
    const { is_running = false, upstreams = [], clients = [] } = report ?? {};
    const nameByAddress = new Map(policy.allDevices.map(({ address, name }) => [address, name]));
    return reply({
      is_off: metadata.resolver?.is_off === true,
      is_running,
      upstreams,
      clients: clients.map((one) => nameByAddress.get(one) ?? one),
    });
  },
  putResolver: ({ peer, body: { is_off } }) => {
    const { metadata, dataplane } = peer();
    peer().storeMetadata({ ...metadata, resolver: { is_off, lans: is_off ? [] : (metadata.resolver?.lans ?? []) } });
    dataplane.changed();
    return reply(undefined);
  },
};

/** Stores the LANs that the resolver serves, so that it goes on after their networks and the last name are deleted. */
export function rememberResolver(peer: LocalPeer): void {
  let seen: { readonly policy: Policy; readonly metadata: LocalMetadata } | undefined;
  peer.subscribe(({ type }) => {
    if (type !== "services_observed") return;
    const { policy, metadata, identity } = peer;
    if (seen?.policy === policy && seen.metadata === metadata) return;
    const own = policy.access.networks.filter(({ peer_ids }) => peer_ids.includes(identity.peerId));
    const isOn = metadata.resolver ? !metadata.resolver.is_off : own.length > 0 && hasNames(policy);
    const present = own.flatMap(({ device, isInternet, cidr }) => (device !== undefined || isInternet ? [] : cidr));
    const lans = [...new Set([...present, ...(metadata.resolver?.lans ?? [])])].slice(0, MAX_LANS);
    try {
      if (isOn && !isDeepStrictEqual(lans, metadata.resolver?.lans))
        peer.storeMetadata({ ...metadata, resolver: { is_off: false, lans } });
      seen = { policy, metadata };
    } catch (error) {
      // The next observation tries again.
      if (!(error instanceof StoreError)) throw error;
    }
  });
}
