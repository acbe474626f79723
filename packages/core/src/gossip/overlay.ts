import * as LIMITS from "../base/limits.ts";
import { HOUR_MS, type Millis } from "../base/time.ts";
import type { PeerId } from "../identity/id.ts";

/** The members with which a peer keeps links. */
export interface Neighbours {
  readonly targets: ReadonlySet<PeerId>;
  /** The targets that this peer dials. The other targets dial this peer, by the same rule. */
  readonly dialled: ReadonlySet<PeerId>;
  /** The targets that this peer watches, with the ping interval of each. */
  readonly pingEveryMs: ReadonlyMap<PeerId, Millis>;
}

/** How long a ring lasts before it is reshuffled. */
const RING_MS = 24 * HOUR_MS;

/**
 * Chooses a peer's neighbours. With up to 32 members, every member is a neighbour. A larger cluster arranges its
 * members on log2(N) + 3 rings, each in a different order that every peer can compute. A peer's neighbours are its
 * predecessor and successor on each ring. Each ring alone connects all members, and both ends agree on every link. The
 * rings are reshuffled one at a time, so links change slowly.
 *
 * Each member is watched by its predecessor on the first ring, and less often by its predecessor on the second ring. Of
 * two neighbours, the predecessor on the first ring where they are adjacent dials, so that all peers dial equally many
 * links. With up to 32 members, the peer with the smaller id dials.
 *
 * Source: Law and Siu, "Distributed Construction of Random Expander Networks" (INFOCOM 2003).
 */
export function neighboursOf(self: PeerId, members: readonly PeerId[], now: Millis): Neighbours {
  const count = members.length;
  if (count < 2) return { targets: new Set(), dialled: new Set(), pingEveryMs: new Map() };
  const isSmall = count <= LIMITS.fullMeshPeers;
  const rings = ringCount(count);
  const targets = new Set<PeerId>(isSmall ? members.filter((peer) => peer !== self) : []);
  const dialled = new Set<PeerId>(isSmall ? members.filter((peer) => self < peer) : []);
  const pingEveryMs = new Map<PeerId, Millis>();
  const places = placesOf(members);
  const own = members.indexOf(self);
  for (let ring = 0; ring < rings; ring += 1) {
    const { before, after } = nextTo(own, members, places, saltOf(ring, rings, now));
    if (after !== undefined && !targets.has(after)) dialled.add(after);
    if (!isSmall) for (const peer of [after, before]) if (peer !== undefined) targets.add(peer);
    const everyMs = PING_EVERY_MS[ring];
    if (everyMs !== undefined && after !== undefined && !pingEveryMs.has(after)) pingEveryMs.set(after, everyMs);
  }
  return { targets, dialled, pingEveryMs };
}

/** Returns the time at which the next ring is reshuffled. */
export function nextDrawAt(members: number, now: Millis): Millis {
  const stepMs = RING_MS / ringCount(members);
  return (Math.floor(now / stepMs) + 1) * stepMs;
}

function ringCount(members: number): number {
  return members <= LIMITS.fullMeshPeers ? 2 : Math.ceil(Math.log2(members)) + 3;
}

const PING_EVERY_MS = [LIMITS.pingEveryMs, LIMITS.backupPingEveryMs];

/**
 * Derives a salt from the ring's number and how often the ring was reshuffled. The rings are reshuffled one at a time.
 */
function saltOf(ring: number, rings: number, now: Millis): number {
  const draw = Math.floor((now + Math.floor((ring * RING_MS) / rings)) / RING_MS);
  return mix(ring * 0x9e3779b1 + draw);
}

/** Hashes each id to 32 bits. The last 16 characters of an id are already a hash. */
function placesOf(members: readonly PeerId[]): Uint32Array {
  return Uint32Array.from(members, (peer) => {
    let word = 0;
    for (let at = peer.length - 16; at < peer.length; at += 1) word = Math.imul(word, 31) + peer.charCodeAt(at);
    return mix(word);
  });
}

function nextTo(own: number, members: readonly PeerId[], places: Uint32Array, salt: number) {
  const self = members[own] ?? "";
  const ownPlace = mix((places[own] ?? 0) ^ salt);
  let before = -1;
  let after = -1;
  let beforeBy = Number.POSITIVE_INFINITY;
  let afterBy = Number.POSITIVE_INFINITY;
  for (let index = 0; index < places.length; index += 1) {
    if (index === own) continue;
    // Members with the same position are ordered by id.
    const ahead = (mix((places[index] ?? 0) ^ salt) - ownPlace) >>> 0 || ((members[index] ?? "") > self ? 0.5 : LAST);
    if (ahead < afterBy) {
      after = index;
      afterBy = ahead;
    }
    if (2 ** 32 - ahead < beforeBy) {
      before = index;
      beforeBy = 2 ** 32 - ahead;
    }
  }
  return { before: members[before], after: members[after] };
}

/** A distance that is greater than that of any other position on a ring. */
const LAST = 2 ** 32 - 0.5;

/** The finalizer of MurmurHash3 (Appleby, public domain): every bit of the word depends on every other. */
function mix(word: number): number {
  let hash = word | 0;
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
