import type { PeerId } from "@arctic/core";
import { failoverOf, type Policy } from "@arctic/core/access";
import type { PlanAccess } from "@arctic/dataplane";

const NO_ACCESS: PlanAccess = { address_sets: [], matches: [], captured: [], networks: [] };

/**
 * Adds the devices whose sessions are at other gateways of this host's failover. They may complete a handshake here,
 * but have no addresses until this host has claimed their sessions. Call it only if this host has the failover's key.
 * Pure.
 */
export function withStandbyDevices(
  access: PlanAccess | undefined,
  policy: Pick<Policy, "access"> & Partial<Pick<Policy, "devices" | "failovers">>,
  self: PeerId,
): PlanAccess | undefined {
  const gateways = failoverOf(policy.failovers ?? [], self)?.peer_ids ?? [];
  const inForce = new Set(policy.access.networks.map(({ device }) => device));
  const peerByKey = new Map(access?.devices?.peers.map((peer) => [peer.public_key, peer]));
  for (const { name, peer_id, public_key, expires_at } of policy.devices ?? [])
    if (gateways.includes(peer_id) && inForce.has(name) && !peerByKey.has(public_key))
      peerByKey.set(public_key, { public_key, cidrs: [], ...(expires_at && { expires_at }) });
  if (peerByKey.size === 0) return access;
  const { devices = { masqueraded: [], has_internet: false }, ...rest } = access ?? NO_ACCESS;
  return { ...rest, devices: { ...devices, peers: [...peerByKey.values()], is_shared: true } };
}
