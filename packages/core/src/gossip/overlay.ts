import * as LIMITS from "../base/limits.ts";
import { HOUR_MS, type Millis } from "../base/time.ts";
import type { PeerId } from "../identity/id.ts";

/** The members with which a peer keeps links. */
export interface Neighbours {
  readonly targets: ReadonlySet<PeerId>;
  /** Those of them that this peer dials; the others dial it, by the same rule. */
  readonly dialled: ReadonlySet<PeerId>;
  /** Those of them that it watches, and how often it pings each. */
  readonly pingEveryMs: ReadonlyMap<PeerId, Millis>;
}

/** How long a ring stays before it is redrawn. */
const RING_MS = 24 * HOUR_MS;

/**
 * Chooses a peer's neighbours. Up to 32 members every member is one. In a larger cluster all members stand on log2(N) +
 * 3 rings, each in another order that every peer can compute, and a peer's neighbours are the two next to it on each
 * ring. Each ring alone connects all members, and both ends agree on every link. The rings are redrawn one after the
 * other, so links change slowly.
 * On the first ring each member is watched by the one before it, and on the second ring too, less often. Of two
 * neighbours the one that stands before the other on the first ring they share dials, so that all dial equally many. Up
 * to 32 members the smaller id dials.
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

/** When the next ring is redrawn. */
export function nextDrawAt(members: number, now: Millis): Millis {
  const stepMs = RING_MS / ringCount(members);
  return (Math.floor(now / stepMs) + 1) * stepMs;
}

function ringCount(members: number): number {
  return members <= LIMITS.fullMeshPeers ? 2 : Math.ceil(Math.log2(members)) + 3;
}

const PING_EVERY_MS = [LIMITS.pingEveryMs, LIMITS.backupPingEveryMs];

/** The ring's number and how often it was redrawn. The rings are redrawn one after the other. */
function saltOf(ring: number, rings: number, now: Millis): number {
  const draw = Math.floor((now + Math.floor((ring * RING_MS) / rings)) / RING_MS);
  return mix(ring * 0x9e3779b1 + draw);
}

/** A 32-bit word of each id. The last 16 characters are already a hash. */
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
    // Two that share a place stand in the order of their ids.
    const ahead = (mix((places[index] ?? 0) ^ salt) - ownPlace) >>> 0 || ((members[index] ?? "") > self ? 0.5 : LAST);
    if (ahead < afterBy) [after, afterBy] = [index, ahead];
    if (2 ** 32 - ahead < beforeBy) [before, beforeBy] = [index, 2 ** 32 - ahead];
  }
  return { before: members[before], after: members[after] };
}

/** Behind every other place of a ring. */
const LAST = 2 ** 32 - 0.5;

/** The finalizer of MurmurHash3 (Appleby, public domain): every bit of the word depends on every other. */
function mix(word: number): number {
  let hash = word | 0;
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
