/** An operator's decision that several gateways serve each other's devices with one WireGuard key. */
import type { PeerId } from "../../identity/id.ts";

export interface Failover {
  readonly name: string;
  /**
   * The gateways' shared public key for devices: X25519, base64url. A listed gateway that holds the private key passes
   * it to the others.
   */
  readonly public_key: string;
  readonly peer_ids: readonly PeerId[];
}

/** Returns the first failover that lists the gateway. */
export function failoverOf<T extends Pick<Failover, "peer_ids">>(failovers: readonly T[], peer: PeerId): T | undefined {
  return failovers.find(({ peer_ids }) => peer_ids.includes(peer));
}

/** A gateway has only one key for devices. If two failovers list the same gateway, the earlier failover wins. */
export function withoutOverlaps<T extends Failover>(oldestFirst: readonly T[]): T[] {
  const kept: T[] = [];
  for (const failover of oldestFirst)
    if (failover.peer_ids.every((peer) => failoverOf(kept, peer) === undefined)) kept.push(failover);
  return kept;
}
