import { backoffMs } from "@arctic/core/internal/base";
import * as z from "zod";
import { HANDSHAKE_FRESH_MS, PEER_KEYS_TIMING } from "../base/timing/tempest.ts";
import type { DesiredTunnelPeer } from "../plan/desired/desired.ts";
import type { WireguardPeer, WireguardPeerStatus } from "./wireguard.ts";

/**
 * Decides which key of a peer carries its traffic. A peer announces its next key some minutes before it uses it. During
 * that time WireGuard accepts handshakes with both keys, but only one key can have the overlay address. The announced
 * key gets the address with its first handshake, because a peer does not return to its previous key.
 */

/** The keys in use by peer id, so that a restart during a rotation continues with them. */
export const peerKeysSchema = z.record(z.string(), z.string());
export type StoredPeerKeys = z.infer<typeof peerKeysSchema>;

interface PeerKey {
  /** The key in the plan. */
  readonly announced: string;
  /** The previous key, until the peer uses the announced key. */
  readonly previous: string | undefined;
  /** The key in use. */
  readonly carrying: string;
  /** When the key was selected, in milliseconds since the epoch. */
  readonly chosenAt: number;
  /** How many times in a row neither key had a session. */
  readonly tries: number;
}

/** Two handshakes that cross both fail. To avoid that, the host with the higher key waits longer by this factor. */
const YIELDING_FACTOR = 2;

/** A peer at the endpoint that the search has chosen. */
export type LocatedPeer = DesiredTunnelPeer & { readonly keepaliveS?: number };

/** This host's key, and when it began to use it. */
export interface OwnKey {
  readonly publicKey: string;
  readonly at: number;
}

export class PeerKeys {
  readonly #keysByPeer = new Map<string, PeerKey>();

  constructor(stored: StoredPeerKeys) {
    for (const [peerId, key] of Object.entries(stored))
      this.#keysByPeer.set(peerId, { announced: key, previous: undefined, carrying: key, chosenAt: 0, tries: 0 });
  }

  /** Whether any peer has two keys. If so, the caller should watch the handshakes. */
  get isWatching(): boolean {
    return [...this.#keysByPeer.values()].some(({ previous }) => previous !== undefined);
  }

  /** The keys to store. */
  get stored(): StoredPeerKeys {
    return Object.fromEntries([...this.#keysByPeer].map(([peerId, { carrying }]) => [peerId, carrying]));
  }

  /** Returns the key in use for a peer. Undefined for an unknown peer. */
  carrying(peerId: string): string | undefined {
    return this.#keysByPeer.get(peerId)?.carrying;
  }

  /** The status of the peer's key in use, or of its other key if only that key has had a handshake. */
  statusOf(peerId: string, statusByKey: ReadonlyMap<string, WireguardPeerStatus>): WireguardPeerStatus | undefined {
    const key = this.#keysByPeer.get(peerId);
    if (key === undefined) return undefined;
    const carrying = statusByKey.get(key.carrying);
    const other = statusByKey.get(otherOf(key) ?? "");
    return carrying?.handshakeAt === undefined && other?.handshakeAt !== undefined ? other : carrying;
  }

  /** Returns the WireGuard peers for the peers of a plan, and forgets all other peers. */
  wireguardPeers(peers: readonly LocatedPeer[], now: number, absent?: ReadonlySet<string>): WireguardPeer[] {
    const named = new Set(peers.map(({ peerId }) => peerId));
    for (const peerId of [...this.#keysByPeer.keys()]) if (!named.has(peerId)) this.#keysByPeer.delete(peerId);
    return peers.flatMap((peer): WireguardPeer[] => {
      const key = keyOf(peer.publicKey, this.#keysByPeer.get(peer.peerId), now);
      this.#keysByPeer.set(peer.peerId, key);
      const { endpoint, overlayAddress, keepaliveS, plain } = peer;
      const carrying: WireguardPeer = {
        type: "carrying",
        publicKey: key.carrying,
        endpoint,
        overlayAddress,
        ...(plain === undefined ? {} : { networks: plain.accepted }),
        ...(absent?.has(peer.peerId) === true ? { isAbsent: true } : {}),
        ...(keepaliveS === undefined ? {} : { keepaliveS }),
      };
      const other = otherOf(key);
      return other === undefined ? [carrying] : [carrying, { type: "standby", publicKey: other }];
    });
  }

  /**
   * Selects keys by their handshakes. Returns the ids of the peers whose keys have changed in `changed`. `trying` lists
   * the changed peers whose selected key has no session yet.
   */
  follow(statusByKey: ReadonlyMap<string, WireguardPeerStatus>, now: number, own: OwnKey) {
    const changed: string[] = [];
    const trying: string[] = [];
    for (const [peerId, key] of this.#keysByPeer) {
      const next = followed(key, statusByKey, now, own);
      if (next === key) continue;
      this.#keysByPeer.set(peerId, next);
      changed.push(peerId);
      if (next.tries > 0) trying.push(peerId);
    }
    return { changed, trying };
  }
}

/** Compares the plan's key with the known keys. The old key stays in use until the new key has had a handshake. */
function keyOf(announced: string, known: PeerKey | undefined, now: number): PeerKey {
  if (known === undefined) return { announced, previous: undefined, carrying: announced, chosenAt: now, tries: 0 };
  if (known.announced === announced) return known;
  if (known.carrying === announced) return { ...known, announced, previous: undefined };
  return { announced, previous: known.carrying, carrying: known.carrying, chosenAt: now, tries: 0 };
}

/** Selects a peer's key by its handshakes. Returns the same object if nothing changes. */
function followed(
  key: PeerKey,
  statusByKey: ReadonlyMap<string, WireguardPeerStatus>,
  now: number,
  own: OwnKey,
): PeerKey {
  const { announced, previous, carrying } = key;
  if (previous === undefined) return key;
  // This handshake proves that the peer has switched, even if a change of this host's key has since ended the session.
  if (statusByKey.get(announced)?.handshakeAt !== undefined) return chosen(key, announced, now);
  if (hasSession(statusByKey.get(previous), now, own)) return carrying === previous ? key : chosen(key, previous, now);
  const other = carrying === announced ? previous : announced;
  const tryMs = backoffMs(key.tries, PEER_KEYS_TIMING.tryMs.first, PEER_KEYS_TIMING.tryMs.most);
  const dueAt = Math.max(key.chosenAt, own.at) + tryMs * (own.publicKey > key.announced ? YIELDING_FACTOR : 1);
  return now < dueAt ? key : { ...key, carrying: other, chosenAt: now, tries: key.tries + 1 };
}

/** Whether the key has a live session. A session ends when it expires, or when this host changes its own key. */
function hasSession(status: WireguardPeerStatus | undefined, now: number, own: OwnKey): boolean {
  const { handshakeAt, precisionMs = 1 } = status ?? {};
  return handshakeAt !== undefined && handshakeAt + precisionMs > own.at && now - handshakeAt < HANDSHAKE_FRESH_MS;
}

/** Selects the key in use. If that is the announced key, forgets the previous key. */
function chosen(key: PeerKey, carrying: string, now: number): PeerKey {
  const previous = carrying === key.announced ? undefined : key.previous;
  return { ...key, previous, carrying, chosenAt: now, tries: 0 };
}

function otherOf({ announced, previous, carrying }: PeerKey): string | undefined {
  return carrying === announced ? previous : announced;
}
