/**
 * Tells Pegasus for which peers bulk data must yield to interactive traffic. Supplies {@link InteractivePeers} with the
 * clock and the tunnel's counters.
 */

import type { LinkSample } from "../contract/loss-repair.ts";
import type { NetworkPlan } from "../contract/plan.ts";
import type { Within } from "../linux/namespace.ts";
import { type MaxAge, TunnelCounters } from "../uplinks/tunnel-counters.ts";
import { InteractivePeers } from "./interactive-peers.ts";

/** A single read returns the counters of all tunnels. Cache the counters for longer as the number of tunnels grows. */
const COUNTERS_MAX_AGE: MaxAge = { leastMs: 150, perInterfaceMs: 5 };

export class BulkYield {
  readonly #counters: TunnelCounters;
  readonly #yieldToward: (fingerprints: readonly string[]) => void;
  readonly #peers = new InteractivePeers((fingerprint) => this.#tunnelPacketsTo(fingerprint));
  #peerIdByFingerprint = new Map<string, string>();

  /** @param within enters the namespace of the tunnel's interfaces. */
  constructor(within: Within, yieldToward: (fingerprints: readonly string[]) => void) {
    this.#counters = new TunnelCounters(within);
    this.#yieldToward = yieldToward;
  }

  follow({ peers }: NetworkPlan): void {
    this.#peerIdByFingerprint = new Map(
      peers.flatMap(({ pegasus, peer_id }) => (pegasus ? [[pegasus.tls_fingerprint, peer_id]] : [])),
    );
    this.#peers.keepOnly(this.#peerIdByFingerprint);
  }

  noteLinks(samples: readonly LinkSample[]): void {
    const fingerprints = this.#peers.noteLinks(samples, performance.now());
    if (fingerprints.length > 0) this.#yieldToward(fingerprints);
  }

  #tunnelPacketsTo(fingerprint: string): number | undefined {
    const peerId = this.#peerIdByFingerprint.get(fingerprint);
    if (peerId === undefined) return undefined;
    return this.#counters.get(peerId, COUNTERS_MAX_AGE, performance.now())?.packetsOut;
  }
}
