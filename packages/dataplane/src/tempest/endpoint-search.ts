import type { DesiredTunnelPeer } from "../planning/desired.ts";
import {
  endpointText,
  HANDSHAKE_FRESH_MS,
  isOverLinks,
  type WireguardEndpoint,
  type WireguardPeerStatus,
} from "./wireguard.ts";

/**
 * Finds an endpoint at which a peer answers. WireGuard knows one endpoint for each peer, so they are tried in turn: the
 * peer's address, then the links between the two hosts, then its other addresses. Over the links, Pegasus looks for a
 * direct path, and WireGuard moves there by itself.
 */

interface Search {
  /** The endpoints to try, in order. */
  readonly endpoints: readonly WireguardEndpoint[];
  at: number;
  /** When the present endpoint was chosen. */
  chosenAt: number;
  /** When the search began. After some time it pauses. */
  begunAt: number;
  isSettled: boolean;
  activity: Activity | undefined;
}

interface Activity {
  /** When the peer last sent something, or when this host last had no unanswered data. */
  readonly at: number;
  readonly bytesIn: number;
  /** The bytes that this host had sent when the peer last sent something. */
  readonly bytesOut: number;
}

const DIRECT_MS = 1_000;
/** The links may still have to be dialled. */
const OVER_LINKS_MS = 6_000;
const SEARCH_MS = 25_000;
const SEARCHING_POLL_MS = 200;
const SETTLED_POLL_MS = 3_000;
/** WireGuard answers data within ten seconds, if only with an empty packet. Handshakes and keepalives are not answered. */
const SILENT_MS = 12_000;
const UNANSWERED_BYTES = 1_000;

export class EndpointSearch {
  readonly #searchByPeer = new Map<string, Search>();

  /** Follows a change of the plan. Searches that have paused begin again. */
  setPeers(peers: readonly DesiredTunnelPeer[], now: number): void {
    const planned = new Set(peers.map(({ peerId }) => peerId));
    for (const peerId of [...this.#searchByPeer.keys()]) if (!planned.has(peerId)) this.#searchByPeer.delete(peerId);
    for (const peer of peers) {
      const endpoints = inOrder(peer);
      const known = this.#searchByPeer.get(peer.peerId);
      const isSame = known !== undefined && textOf(known.endpoints) === textOf(endpoints);
      if (!isSame) this.#searchByPeer.set(peer.peerId, begin(endpoints, now, known));
      else if (now - known.begunAt > SEARCH_MS) known.begunAt = now;
    }
  }

  endpointOf(peer: DesiredTunnelPeer): WireguardEndpoint {
    const search = this.#searchByPeer.get(peer.peerId);
    return search?.endpoints[search.at] ?? peer.endpoint;
  }

  /** How soon to call `advance` again. */
  delayMs(now: number): number {
    const searches = [...this.#searchByPeer.values()];
    const isSearching = searches.some(({ isSettled, begunAt }) => !isSettled && now - begunAt <= SEARCH_MS);
    return isSearching ? SEARCHING_POLL_MS : SETTLED_POLL_MS;
  }

  /**
   * Evaluates the present endpoints by the peers' status. Returns the peers whose next endpoint is due. WireGuard must forget
   * them first, or it repeats the handshake only after 5 s.
   * @param narrow peers whose present path drops large packets. The links carry those, too.
   */
  advance(
    statusOf: (peerId: string) => WireguardPeerStatus | undefined,
    narrow: ReadonlySet<string>,
    now: number,
  ): ReadonlySet<string> {
    const moved = new Set<string>();
    for (const [peerId, search] of this.#searchByPeer) {
      const status = statusOf(peerId);
      const overLinks = search.endpoints.findIndex((one) => isOverLinks(endpointText(one)));
      if (narrow.has(peerId) && overLinks >= 0 && !isOverLinks(status?.endpoint)) {
        Object.assign(search, { at: overLinks, chosenAt: now, begunAt: now, isSettled: false, activity: undefined });
        moved.add(peerId);
        continue;
      }
      const wasSettled = search.isSettled;
      search.isSettled = isAnswering(search, status, now);
      if (wasSettled && !search.isSettled) search.begunAt = now;
      const chosen = search.endpoints[search.at];
      const endpoint = chosen && endpointText(chosen);
      if (search.isSettled || now - search.chosenAt < (isOverLinks(endpoint) ? OVER_LINKS_MS : DIRECT_MS)) continue;
      // If WireGuard has left the chosen endpoint for another one, that one is silent now.
      const hasRoamed = wasSettled && status?.endpoint !== endpoint;
      if (!hasRoamed) search.at = (search.at + 1) % search.endpoints.length;
      search.chosenAt = now;
      search.activity = undefined;
      moved.add(peerId);
    }
    return moved;
  }
}

function begin(endpoints: readonly WireguardEndpoint[], now: number, known: Search | undefined): Search {
  const current = known?.endpoints[known.at];
  // A peer that answers keeps its endpoint.
  const at = known?.isSettled === true && current !== undefined ? endpoints.findIndex(isSame(current)) : -1;
  return { endpoints, chosenAt: now, begunAt: now, activity: undefined, at: Math.max(0, at), isSettled: at >= 0 };
}

const isSame = (a: WireguardEndpoint) => (b: WireguardEndpoint) => endpointText(a) === endpointText(b);
const textOf = (endpoints: readonly WireguardEndpoint[]): string => endpoints.map(endpointText).join();

/** The links come second: they work wherever any address does, and the tunnel should start within seconds. */
function inOrder({ endpoint, alternatives = [] }: DesiredTunnelPeer): WireguardEndpoint[] {
  const overLinks = alternatives.filter((one) => isOverLinks(endpointText(one)));
  return [endpoint, ...overLinks, ...alternatives.filter((one) => !overLinks.includes(one))];
}

/** Whether a session exists and data that was sent over it is answered. */
function isAnswering(search: Search, status: WireguardPeerStatus | undefined, now: number): boolean {
  if (status?.handshakeAt === undefined || now - status.handshakeAt >= HANDSHAKE_FRESH_MS) return false;
  const { bytesIn, bytesOut } = status;
  const before = search.activity;
  const hasReceived = before === undefined || bytesIn !== before.bytesIn;
  const answeredBytes = hasReceived ? bytesOut : before.bytesOut;
  if (hasReceived || bytesOut - answeredBytes < UNANSWERED_BYTES)
    search.activity = { at: now, bytesIn, bytesOut: answeredBytes };
  return now - (search.activity?.at ?? now) < SILENT_MS;
}
