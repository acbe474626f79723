import { isDeepStrictEqual } from "node:util";
import * as z from "zod";
import { digestOf } from "./probe-messages.ts";

/**
 * Keeps the offers for plain packets that this host and its peers have made to each other. Every small probe and answer
 * has the digest of the offer that its sender knows, so a lost offer is sent again, and an unchanged offer is not. Pure.
 */

/** The peers' offers by peer id, so that a restart does not lower the MTU for a moment. */
export const storedOffersSchema = z.record(z.string(), z.array(z.string()));

type OfferByPeer = ReadonlyMap<string, readonly string[]>;

export class Offers {
  /** The peers' offers. The object stays the same until an offer changes. */
  heard: OfferByPeer = new Map();
  /** Undefined until the kernel is ready for a plan. */
  #own: OfferByPeer | undefined;

  /** Sets this host's offer to each of its peers, and forgets other peers. Returns the peers whose offer has changed. */
  setOwn(own: OfferByPeer): string[] {
    const before = this.#own;
    this.#own = own;
    for (const peerId of this.heard.keys()) if (!own.has(peerId)) this.hear(peerId, []);
    return [...own.keys()].filter((peerId) => !isDeepStrictEqual(own.get(peerId), before?.get(peerId) ?? []));
  }

  /** Records a peer's offer. Returns whether it has changed. */
  hear(peerId: string, networks: readonly string[]): boolean {
    if (isDeepStrictEqual(this.of(peerId), networks)) return false;
    const heard = new Map(this.heard).set(peerId, networks);
    if (networks.length === 0) heard.delete(peerId);
    this.heard = heard;
    return true;
  }

  of(peerId: string): readonly string[] {
    return this.heard.get(peerId) ?? [];
  }

  /** Returns this host's offer if the peer knows another one. */
  correctionFor(peerId: string, knownDigest: number): readonly string[] | undefined {
    const own = this.#own?.get(peerId);
    return own === undefined || digestOf(own) === knownDigest ? undefined : own;
  }
}
