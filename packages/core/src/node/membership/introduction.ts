import * as LIMITS from "../../base/limits.ts";
import type { OwnerId, PeerId } from "../../identity/id.ts";
import { recordKey, type SignedRecord } from "../../registry/record.ts";
import type { Registry, RegistryEntry } from "../../registry/registry.ts";
import { admissionIn } from "../../trust/decision.ts";
import type { NodeState } from "../state/state.ts";

/** The admissions of some peers, and the decisions that authorise the keys which signed them. */
export function admissionChain({ registry, hooks }: NodeState, peers: readonly PeerId[]): RegistryEntry[] {
  const admissions = [...registry.ofKind("admission"), ...(hooks.fleet ? registry.ofKind("lease") : [])].filter(
    ({ record }) => (peers as readonly string[]).includes(record.id),
  );
  return [...new Set(admissions.flatMap((entry) => [...keyChain(registry, admissionIn(entry.record).owner), entry]))];
}

/** The credentials and rotations that lead from the founder to an operator's key. */
export function keyChain(registry: Registry, keyId: OwnerId): RegistryEntry[] {
  const made = [...registry.ofKind("credential"), ...registry.ofKind("rotation")];
  const chain = new Set<RegistryEntry>();
  const open: OwnerId[] = [keyId];
  for (let owner = open.pop(); owner !== undefined; owner = open.pop())
    for (const entry of made)
      if (entry.record.id === owner && !chain.has(entry)) {
        chain.add(entry);
        open.push(entry.record.owner);
      }
  return [...chain].reverse();
}

/** Returns the decisions that make this peer and `others` members, and the `peer` records of these peers. */
export function introductionOf(state: NodeState, others: readonly PeerId[] = []): RegistryEntry[] {
  const { registry, self } = state;
  const peers = [self, ...others];
  const own = peers.flatMap((peer) => registry.entry(recordKey({ kind: "peer", owner: peer, id: peer })) ?? []);
  return [...admissionChain(state, peers), ...own];
}

/**
 * Returns a decision about a newcomer (an admission or a credential), after the other records that the newcomer needs.
 */
export function recordsFor(state: NodeState, decision: SignedRecord): SignedRecord[] {
  const reachable = state.members().filter((peer) => peer !== state.self && hasAddress(state.registry, peer));
  const linked = reachable.filter((peer) => state.links.to(peer) !== undefined);
  // Introduce a few other members at once, because this peer may disappear before the newcomer meets them.
  const others = state.someOf(linked.length > 0 ? linked : reachable, LIMITS.introducedAtOnce);
  // Add the signer's key chain: the decision's key may differ from the keys that admitted this peer.
  const entries = new Set([...keyChain(state.registry, decision.owner), ...introductionOf(state, others)]);
  return [...[...entries].map(({ record }) => record).filter(({ id }) => id !== decision.id), decision];
}

function hasAddress(registry: Registry, peer: PeerId): boolean {
  const addresses = registry.liveOne("peer", peer, peer)?.body.addresses;
  return Array.isArray(addresses) && addresses.length > 0;
}
