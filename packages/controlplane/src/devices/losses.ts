/** Finds the configuration that stops working when a peer leaves its cluster. Pure. */

import type { PeerId } from "@arctic/core";
import { failoverOf } from "@arctic/core/access";

interface Configured {
  /** The members that have not left and were not revoked. */
  readonly members: readonly PeerId[];
  readonly networks: readonly { readonly name: string; readonly peer_ids: readonly PeerId[] }[];
  readonly devices: readonly { readonly name: string; readonly peer_id: PeerId; readonly person?: unknown }[];
  readonly failovers: readonly { readonly peer_ids: readonly PeerId[] }[];
  readonly rules: readonly {
    readonly name: string;
    readonly from: readonly string[];
    readonly to: readonly string[];
  }[];
  /** The named servers and the forwarded domains. */
  readonly names?: readonly { readonly name: string }[];
}

/** Names of networks, devices and rules. `names` has servers and domains, and is absent if none is lost. */
export type Losses = Record<"networks" | "devices" | "rules", string[]> & { names?: string[] };

/**
 * Returns the networks and devices that have no other gateway than the peer, and the rules that name them. If the peer
 * is the last member, the cluster loses everything.
 */
export function lossesWithout(peer: PeerId, { members, failovers, names = [], ...all }: Configured): Losses {
  const others = new Set(members.filter((id) => id !== peer));
  const isLast = others.size === 0;
  const isLost = (gateways: readonly PeerId[]) =>
    isLast || (gateways.includes(peer) && !gateways.some((id) => others.has(id)));
  const networks = namesOf(all.networks.filter(({ peer_ids }) => isLost(peer_ids)));
  const devices = namesOf(
    // An enrolled device ends with the records of its gateway, even in a failover.
    all.devices.filter(({ peer_id, person }) =>
      isLost((person ? undefined : failoverOf(failovers, peer_id))?.peer_ids ?? [peer_id]),
    ),
  );
  const lost = new Set([...networks, ...devices]);
  const rules = all.rules.filter(({ from, to }) => isLast || [...from, ...to].some((name) => lost.has(name)));
  return { networks, devices, rules: namesOf(rules), ...(isLast && names.length > 0 && { names: namesOf(names) }) };
}

function namesOf(all: readonly { readonly name: string }[]): string[] {
  return all.map(({ name }) => name).sort();
}
