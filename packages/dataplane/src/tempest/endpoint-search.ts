import { type PathProfile, profileOf } from "../base/path-profiles.ts";
import { ENDPOINT_SEARCH_TIMING, HANDSHAKE_FRESH_MS } from "../base/timing/tempest.ts";
import type { DesiredTunnelPeer } from "../plan/desired/desired.ts";
import { endpointText, isOverLinks, type WireguardEndpoint, type WireguardPeerStatus } from "./wireguard.ts";

/**
 * Finds an endpoint at which a peer answers. WireGuard holds one endpoint per peer, so the search tries the endpoints
 * in turn: the peer's address, then the links between the two hosts, then the peer's other addresses. While the links
 * carry the tunnel, Pegasus looks for a direct path, and WireGuard roams to that path by itself.
 *
 * If many peers do not answer, their searches take turns. A peer that waits for its turn is called absent: WireGuard
 * accepts its handshakes, but sends it only user traffic. A handshake, traffic or a link gives the peer a turn at once.
 * A silent peer on a metered path is also absent for a minute between its turns.
 */

interface Search {
  /** The endpoints to try, in order. */
  readonly endpoints: readonly WireguardEndpoint[];
  at: number;
  /** When the current endpoint was chosen. */
  chosenAt: number;
  /** When the search began. The search pauses after `ENDPOINT_SEARCH_TIMING.searchMs`. */
  begunAt: number;
  isSettled: boolean;
  /** Whether this search may try all endpoints, even if many peers do not answer. */
  hasTurn: boolean;
  activity: Activity | undefined;
  profile: PathProfile["tunnel"];
  /** How often all endpoints have failed since the peer last answered. */
  failedRounds: number;
  /** An absent peer gets no turn before this time, unless it shows a sign of life. */
  restsUntil: number;
}

interface Activity {
  /** When the peer last sent something, or when this host last had no unanswered data. */
  readonly at: number;
  readonly bytesIn: number;
  /** The bytes that this host had sent when the peer last sent something. */
  readonly bytesOut: number;
}

/** The maximum number of searches that run continuously. */
export const MAX_SEARCHES = 16;
const UNANSWERED_BYTES = 1_000;

export class EndpointSearch {
  readonly #searchByPeer = new Map<string, Search>();
  /** The peers that wait for their turn, in the order in which they began to wait. */
  readonly #absent = new Set<string>();

  /** Applies a new plan, and restarts the searches that have paused. */
  setPeers(peers: readonly DesiredTunnelPeer[], now: number): void {
    const planned = new Set(peers.map(({ peerId }) => peerId));
    for (const peerId of [...this.#searchByPeer.keys()]) {
      if (planned.has(peerId)) continue;
      this.#searchByPeer.delete(peerId);
      this.#absent.delete(peerId);
    }
    for (const peer of peers) {
      const endpoints = inOrder(peer);
      const known = this.#searchByPeer.get(peer.peerId);
      const isSame = known !== undefined && textOf(known.endpoints) === textOf(endpoints);
      if (!isSame) {
        this.#searchByPeer.set(peer.peerId, begin(endpoints, now, known));
        this.#absent.delete(peer.peerId);
      } else if (now - known.begunAt > ENDPOINT_SEARCH_TIMING.searchMs && this.#absent.size === 0) known.begunAt = now;
      const search = this.#searchByPeer.get(peer.peerId);
      if (search !== undefined) search.profile = profileOf({ isMetered: peer.metered !== undefined }).tunnel;
    }
  }

  get absent(): ReadonlySet<string> {
    return this.#absent;
  }

  /** Gives an absent peer its turn at once. */
  wake(peerId: string, now: number): void {
    this.#resume(peerId, now, now);
  }

  endpointOf(peer: DesiredTunnelPeer): WireguardEndpoint {
    const search = this.#searchByPeer.get(peer.peerId);
    return search?.endpoints[search.at] ?? peer.endpoint;
  }

  /** How soon to call `advance` again. */
  delayMs(now: number): number {
    const isSearching = [...this.#searchByPeer].some(
      ([peerId, { isSettled, begunAt }]) =>
        !isSettled && now - begunAt <= ENDPOINT_SEARCH_TIMING.searchMs && !this.#absent.has(peerId),
    );
    return isSearching ? ENDPOINT_SEARCH_TIMING.searchingPollMs : ENDPOINT_SEARCH_TIMING.settledPollMs;
  }

  /**
   * Evaluates the current endpoints by the peers' status. Returns the peers that are due to change their endpoint. The
   * caller must first remove these peers from WireGuard, which would otherwise retry the handshake only after 5 s.
   * @param narrow peers whose current path drops large packets. The links carry their packets, too.
   */
  advance(
    statusOf: (peerId: string) => WireguardPeerStatus | undefined,
    narrow: ReadonlySet<string>,
    now: number,
  ): ReadonlySet<string> {
    const due = new Map<string, Search>();
    const moved = new Set<string>();
    for (const [peerId, search] of this.#searchByPeer) {
      const status = statusOf(peerId);
      if (status !== undefined && status.bytesIn + status.bytesOut > 0) this.wake(peerId, now);
      if (this.#absent.has(peerId)) continue;
      const step = evaluate(search, status, narrow.has(peerId), now);
      if (step !== "stay") moved.add(peerId);
      if (step === "next") due.set(peerId, search);
    }
    const unanswered = [...this.#searchByPeer.values()].filter(({ isSettled }) => !isSettled).length;
    for (const [peerId, search] of due) {
      search.at = (search.at + 1) % search.endpoints.length;
      if (search.at === 0) search.failedRounds += 1;
      const { searchPauseMs } = search.profile;
      const rests =
        searchPauseMs > 0 && search.at === 0 && search.failedRounds > ENDPOINT_SEARCH_TIMING.directMs.length;
      if (!rests && (unanswered <= MAX_SEARCHES || (search.hasTurn && search.at > 0))) continue;
      Object.assign(search, {
        at: 0,
        hasTurn: false,
        restsUntil: rests ? now + searchPauseMs : 0,
      });
      this.#absent.add(peerId);
    }
    const free = Math.max(0, MAX_SEARCHES - (unanswered - this.#absent.size));
    const rested = [...this.#absent].filter((peerId) => now >= (this.#searchByPeer.get(peerId)?.restsUntil ?? 0));
    for (const peerId of rested.slice(0, free)) this.#resume(peerId, now, Number.NEGATIVE_INFINITY);
    return moved;
  }

  #resume(peerId: string, now: number, begunAt: number): void {
    const search = this.#searchByPeer.get(peerId);
    if (search !== undefined && this.#absent.delete(peerId))
      Object.assign(search, { chosenAt: now, begunAt, hasTurn: true });
  }
}

/**
 * Returns whether the search should `stay` at its endpoint, start `again` at that endpoint, or try the `next` endpoint.
 */
function evaluate(
  search: Search,
  status: WireguardPeerStatus | undefined,
  isNarrow: boolean,
  now: number,
): "stay" | "again" | "next" {
  const overLinks = isNarrow ? search.endpoints.findIndex((one) => isOverLinks(endpointText(one))) : -1;
  if (overLinks >= 0 && !isOverLinks(status?.endpoint)) {
    Object.assign(search, { at: overLinks, chosenAt: now, begunAt: now, isSettled: false, activity: undefined });
    return "again";
  }
  const wasSettled = search.isSettled;
  search.isSettled = isAnswering(search, status, now);
  if (wasSettled && !search.isSettled) Object.assign(search, { begunAt: now, hasTurn: false });
  if (search.isSettled) {
    search.failedRounds = 0;
    return "stay";
  }
  const chosen = search.endpoints[search.at];
  const endpoint = chosen && endpointText(chosen);
  if (now - search.chosenAt < (isOverLinks(endpoint) ? ENDPOINT_SEARCH_TIMING.overLinksMs : directMs(search, status)))
    return "stay";
  Object.assign(search, { chosenAt: now, activity: undefined });
  // If WireGuard has roamed away from the chosen endpoint, only the other endpoint has failed. Retry the chosen
  // endpoint.
  return wasSettled && status?.endpoint !== endpoint ? "again" : "next";
}

/**
 * Returns the time allowed for a direct handshake. If the peer has sent a handshake message, the path works but is
 * slow, so allow the maximum.
 */
function directMs({ failedRounds }: Search, status: WireguardPeerStatus | undefined): number {
  const isShakingHands = status !== undefined && status.handshakeAt === undefined && status.bytesIn > 0;
  return (
    (isShakingHands ? undefined : ENDPOINT_SEARCH_TIMING.directMs[failedRounds]) ??
    Math.max(...ENDPOINT_SEARCH_TIMING.directMs)
  );
}

function begin(endpoints: readonly WireguardEndpoint[], now: number, known: Search | undefined): Search {
  const current = known?.endpoints[known.at];
  // A peer that answers keeps its endpoint.
  const at = known?.isSettled === true && current !== undefined ? endpoints.findIndex(isSame(current)) : -1;
  return {
    endpoints,
    at: Math.max(0, at),
    chosenAt: now,
    begunAt: now,
    isSettled: at >= 0,
    hasTurn: known !== undefined,
    activity: undefined,
    profile: profileOf().tunnel,
    failedRounds: 0,
    restsUntil: 0,
  };
}

const isSame = (a: WireguardEndpoint) => (b: WireguardEndpoint) => endpointText(a) === endpointText(b);
const textOf = (endpoints: readonly WireguardEndpoint[]): string => endpoints.map(endpointText).join();

/**
 * Orders the endpoints to try. The links come second, because they work wherever any address does, and the tunnel
 * should start within seconds.
 */
function inOrder({ endpoint, alternatives = [] }: DesiredTunnelPeer): WireguardEndpoint[] {
  const overLinks = alternatives.filter((one) => isOverLinks(endpointText(one)));
  return [endpoint, ...overLinks, ...alternatives.filter((one) => !overLinks.includes(one))];
}

/** Whether a session exists and the peer answers the data sent over it. */
function isAnswering(search: Search, status: WireguardPeerStatus | undefined, now: number): boolean {
  if (status?.handshakeAt === undefined) return false;
  // WireGuard renews a session only when it has something to send, which is rare without keepalives.
  if (search.profile.keepsAliveOverLinks && now - status.handshakeAt >= HANDSHAKE_FRESH_MS) return false;
  const { bytesIn, bytesOut } = status;
  const before = search.activity;
  const hasReceived = before === undefined || bytesIn !== before.bytesIn;
  const answeredBytes = hasReceived ? bytesOut : before.bytesOut;
  if (hasReceived || bytesOut - answeredBytes < UNANSWERED_BYTES)
    search.activity = { at: now, bytesIn, bytesOut: answeredBytes };
  return now - (search.activity?.at ?? now) < search.profile.silentMs;
}
