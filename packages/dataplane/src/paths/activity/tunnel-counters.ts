/**
 * Caches the kernel's counters of the tunnels to peers: those of a peer's VXLAN device, plus those of its plain packets.
 * A single read returns the counters of all tunnels.
 */

import type { Within } from "../../base/linux/namespace.ts";
import type { ElementCounter, SetCounters } from "../../base/linux/netlink/set-counters.ts";
import type { Allocations } from "../../plan/desired/allocation.ts";
import type { DesiredTunnel } from "../../plan/desired/desired.ts";
import { peerMark } from "../../plan/desired/mark.ts";
import { NFT_TABLE, vxlanName } from "../../plan/desired/names.ts";
import { PLAIN_COUNTERS } from "../../plan/nftables/tunnel-chains.ts";
import { type InterfaceCounters, InterfaceReading } from "./interface-counters.ts";

/** How old the counters may be. The limit grows with the number of interfaces, as does the cost of a read. */
export interface MaxAge {
  readonly perInterfaceMs: number;
  /** The limit's lower bound. Defaults to 0. */
  readonly leastMs?: number;
}

interface Reading {
  readonly atMs: number;
  readonly interfaces: InterfaceReading;
  /** By the peer's mark. */
  readonly plainIn: ReadonlyMap<number, ElementCounter>;
  readonly plainOut: ReadonlyMap<number, ElementCounter>;
}

export class TunnelCounters {
  readonly #within: Within;
  readonly #setCounters: SetCounters | undefined;
  /** The marks of the peers that may send plain packets. */
  #markByPeer: ReadonlyMap<string, number> = new Map();
  #cached: Reading | undefined;

  /** Both arguments act in the namespace of the tunnel's interfaces. */
  constructor(within: Within, setCounters?: SetCounters) {
    this.#within = within;
    this.#setCounters = setCounters;
  }

  follow(tunnel: DesiredTunnel | undefined, allocations: Allocations): void {
    const peers = tunnel?.peers.filter(({ plain }) => (plain?.accepted.length ?? 0) > 0) ?? [];
    this.#markByPeer = new Map(peers.map(({ peerId }) => [peerId, peerMark(allocations.peers.taken[peerId] ?? 0)]));
  }

  /** Returns the counters of the tunnel to a peer, or undefined if the peer has no tunnel. */
  get(peerId: string, maxAge: MaxAge, nowMs: number): InterfaceCounters | undefined {
    if (this.#cached === undefined || nowMs - this.#cached.atMs > this.limitMs(maxAge))
      this.#cached = this.#read(nowMs);
    const vxlan = this.#cached.interfaces.get(vxlanName(peerId));
    const mark = this.#markByPeer.get(peerId);
    if (vxlan === undefined || mark === undefined) return vxlan;
    const received = this.#cached.plainIn.get(mark);
    const sent = this.#cached.plainOut.get(mark);
    return {
      bytesIn: vxlan.bytesIn + (received?.bytes ?? 0),
      packetsIn: vxlan.packetsIn + (received?.packets ?? 0),
      bytesOut: vxlan.bytesOut + (sent?.bytes ?? 0),
      packetsOut: vxlan.packetsOut + (sent?.packets ?? 0),
    };
  }

  /** How old the counters may be with the present number of interfaces. */
  limitMs({ perInterfaceMs, leastMs = 0 }: MaxAge): number {
    return Math.max(leastMs, perInterfaceMs * (this.#cached?.interfaces.size ?? 0));
  }

  #read(atMs: number): Reading {
    const byMark = (set: string): Map<number, ElementCounter> => {
      const elements = this.#markByPeer.size === 0 ? [] : (this.#setCounters?.(NFT_TABLE, set) ?? []);
      return new Map(elements.map((element) => [element.key.readUInt32LE(), element]));
    };
    return {
      atMs,
      interfaces: this.#within(() => new InterfaceReading()),
      plainIn: byMark(PLAIN_COUNTERS.received),
      plainOut: byMark(PLAIN_COUNTERS.sent),
    };
  }
}
