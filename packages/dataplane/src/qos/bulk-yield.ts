/**
 * Tells Pegasus for which peers bulk data must yield to interactive traffic. Supplies {@link InteractivePeers} with the
 * clock and the tunnel's counters.
 */

import type { LinkSample } from "../contract/loss-repair.ts";
import type { NetworkPlan } from "../contract/plan.ts";
import type { Within } from "../linux/namespace.ts";
import { vxlanName } from "../planning/names.ts";
import { LinkReading } from "../uplinks/link-traffic.ts";
import { InteractivePeers } from "./interactive-peers.ts";

/** A single read returns the counters of all tunnels. Cache the counters for longer as the number of tunnels grows. */
const CACHE_MS = { least: 150, perInterface: 5 } as const;

export class BulkYield {
  readonly #within: Within;
  readonly #yieldToward: (fingerprints: readonly string[]) => void;
  readonly #peers = new InteractivePeers((fingerprint) => this.#tunnelPacketsTo(fingerprint));
  #peerIdByFingerprint = new Map<string, string>();
  #reading: { readonly counters: LinkReading; readonly untilMs: number } | undefined;

  /** @param within enters the namespace of the tunnel's interfaces. */
  constructor(within: Within, yieldToward: (fingerprints: readonly string[]) => void) {
    this.#within = within;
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
    const nowMs = performance.now();
    if (this.#reading === undefined || nowMs > this.#reading.untilMs) {
      const counters = this.#within(() => new LinkReading());
      this.#reading = { counters, untilMs: nowMs + Math.max(CACHE_MS.least, CACHE_MS.perInterface * counters.size) };
    }
    return this.#reading.counters.get(vxlanName(peerId))?.packetsOut;
  }
}
