/** Caches the kernel's counters of the tunnels to peers. A single read returns the counters of all tunnels. */

import type { Within } from "../linux/namespace.ts";
import { vxlanName } from "../planning/names.ts";
import { type InterfaceCounters, InterfaceReading } from "./interface-counters.ts";

/** How old the counters may be. The limit grows with the number of interfaces, as does the cost of a read. */
export interface MaxAge {
  readonly perInterfaceMs: number;
  /** The limit's lower bound. Defaults to 0. */
  readonly leastMs?: number;
}

export class TunnelCounters {
  readonly #within: Within;
  #cached: { readonly atMs: number; readonly reading: InterfaceReading } | undefined;

  /** @param within enters the namespace of the tunnel's interfaces. */
  constructor(within: Within) {
    this.#within = within;
  }

  /** Returns the counters of the tunnel to a peer, or undefined if the peer has no tunnel. */
  get(peerId: string, maxAge: MaxAge, nowMs: number): InterfaceCounters | undefined {
    if (this.#cached === undefined || nowMs - this.#cached.atMs > this.limitMs(maxAge))
      this.#cached = { atMs: nowMs, reading: this.#within(() => new InterfaceReading()) };
    return this.#cached.reading.get(vxlanName(peerId));
  }

  /** How old the counters may be with the present number of interfaces. */
  limitMs({ perInterfaceMs, leastMs = 0 }: MaxAge): number {
    return Math.max(leastMs, perInterfaceMs * (this.#cached?.reading.size ?? 0));
  }
}
