import { createSocket, type Socket } from "node:dgram";
import { addressToBytes, parseSocketAddress } from "../base/addresses/cidr.ts";
import type { Within } from "../base/linux/namespace.ts";
import { kernelSetLookup } from "../base/linux/netlink/set-lookup.ts";
import type { PathProfile } from "../base/path-profiles.ts";
import { PATH_PROFILES, profileOf } from "../base/path-profiles.ts";
import { PATH_PROBES_TIMING } from "../base/timing/tempest.ts";
import type { DesiredTunnel, DesiredTunnelPeer } from "../plan/desired/desired.ts";
import { NFT_TABLE, PATH_PROBE_PORT } from "../plan/desired/names.ts";
import { fragmentSendersSet, tunnelBytes, UNFRAGMENTED_MTUS } from "../plan/desired/tunnel.ts";
import { PathMtu, SMALL } from "./path-mtu.ts";
import { Offers } from "./plain-offers.ts";
import { MESSAGE_TYPE, offerMessage, parseMessage, SMALL_BYTES, smallMessage } from "./probe-messages.ts";
import { isOverLinks, type WireguardEndpoint, type WireguardPeerStatus } from "./wireguard.ts";

/** What the probes use of a path's model. */
interface PathActivity {
  readonly profile: PathProfile;
  readonly tunnelBytesSent: number;
  readonly budget: { readonly hasCheck: boolean; spendOnCheck(bytes: number): void };
}

/**
 * Sends probes through the tunnel to each peer, and echoes the peers' probes. A probe or an answer that arrives in
 * fragments counts as lost. The small probes also keep the offers for plain packets current.
 */

export interface PathProbesOptions {
  /** Enters the namespace of the tunnel's interface. */
  readonly within: Within;
  /** Without it, no path has traffic. */
  readonly activity?: { of(peerId: string): PathActivity | undefined };
  /** Returns the peer's UDP endpoint, or undefined if it has none. */
  endpointOf(peerId: string): WireguardEndpoint | undefined;
  /** Called when a peer asks this host to check its side of the path. */
  onAsked?(peerId: string): void;
  /** Called when a peer's offer has changed. `delayMs` is then 0. */
  onOffered?(): void;
}

/** The headers of IPv6 and UDP. */
const HEADER_BYTES = 48;

const bytesOf = (size: number): number => tunnelBytes(size) - HEADER_BYTES;
const sizeOf = (bytes: number): number => (bytes <= SMALL_BYTES ? SMALL : bytes - bytesOf(0));

export class PathProbes {
  readonly offers = new Offers();
  readonly #options: PathProbesOptions;
  readonly #isInSet = kernelSetLookup();
  #pathByPeer = new Map<string, PathMtu>();
  #peerIdByAddress = new Map<string, string>();
  /** The users' bytes in the tunnel at the last call of `advance`. */
  readonly #bytesSentByPath = new WeakMap<PathMtu, number>();
  /**
   * The peers with a session. Other peers are not probed, because WireGuard would queue their probes, using 64 kB each.
   */
  #reachable: ReadonlySet<string> = new Set();
  /** The peers whose packets the links carried at the last call of `advance`. */
  readonly #overLinks = new Set<string>();
  #socket: Socket | undefined;
  #hasNewOffers = false;

  constructor(options: PathProbesOptions) {
    this.#options = options;
  }

  /** The paths by peer id. */
  get paths(): ReadonlyMap<string, Pick<PathMtu, "mtu" | "answeredAt">> {
    return this.#pathByPeer;
  }

  /** How soon to call `advance` again. */
  delayMs(now: number): number {
    if (this.#hasNewOffers) return 0;
    const dueAt = [...this.#reachable].flatMap((peerId) => this.#pathByPeer.get(peerId)?.dueAt ?? []);
    return Math.max(Math.min(now + PATH_PROBES_TIMING.longestDelayMs, ...dueAt) - now, 0);
  }

  /** Applies the plan's list of peers. */
  setPeers({ peers }: DesiredTunnel): void {
    this.#pathByPeer = new Map(peers.map(({ peerId }) => [peerId, this.#pathByPeer.get(peerId) ?? new PathMtu()]));
    this.#peerIdByAddress = new Map(peers.map(({ overlayAddress, peerId }) => [overlayAddress, peerId]));
  }

  /**
   * Evaluates the paths and sends the next probes.
   * @param statusOf returns WireGuard's status of a peer. The first probes of a session are due at once.
   * @param now a monotonic time.
   * @returns the peers whose paths have turned out to be too narrow.
   */
  advance(
    { overlayAddress, peers }: DesiredTunnel,
    statusOf: (peerId: string) => WireguardPeerStatus | undefined,
    now: number,
  ): string[] {
    this.#socket ??= this.#open(overlayAddress);
    this.#hasNewOffers = false;
    const reachable = new Set<string>();
    for (const peer of peers) {
      const status = statusOf(peer.peerId);
      if (status?.handshakeAt === undefined)
        this.#pathByPeer.get(peer.peerId)?.setPace(PATH_PROFILES.active.tunnel.probes);
      else {
        reachable.add(peer.peerId);
        this.#follow(peer, status);
      }
    }
    this.#reachable = reachable;
    return peers.flatMap(({ peerId, overlayAddress: address }) => {
      const { sizes = [], isNarrow = false } = this.#pathByPeer.get(peerId)?.advance(now) ?? {};
      for (const size of reachable.has(peerId) ? sizes : []) {
        this.#send(
          size === SMALL ? this.#smallProbe(peerId) : Buffer.alloc(bytesOf(size), MESSAGE_TYPE.probe),
          address,
        );
        // The answer is as large as the probe.
        this.#options.activity?.of(peerId)?.budget.spendOnCheck(2 * size);
      }
      return isNarrow ? [peerId] : [];
    });
  }

  /** Sends a small probe to each of these peers. */
  greet(peers: DesiredTunnel["peers"]): void {
    for (const { peerId, overlayAddress } of peers) this.#send(this.#smallProbe(peerId), overlayAddress);
  }

  /** Whether the peer had a session at the last call of `advance`. */
  isReachable(peerId: string): boolean {
    return this.#reachable.has(peerId);
  }

  /** Asks a peer with a session to check its side of the path, and probes the tunnel at the next call of `advance`. */
  ask({ peerId, overlayAddress }: DesiredTunnelPeer): void {
    if (!this.#reachable.has(peerId)) return;
    this.#send(this.#smallProbe(peerId, true), overlayAddress);
    this.#pathByPeer.get(peerId)?.check();
  }

  close(): void {
    this.#socket?.close();
    this.#socket = undefined;
    this.#pathByPeer.clear();
    this.#peerIdByAddress.clear();
  }

  /** Adapts the probes of a peer with a session to its path and its traffic. */
  #follow(peer: DesiredTunnelPeer, status: WireguardPeerStatus): void {
    const path = this.#pathByPeer.get(peer.peerId);
    if (path === undefined) return;
    const wasOverLinks = this.#overLinks.delete(peer.peerId);
    if (isOverLinks(status.endpoint)) this.#overLinks.add(peer.peerId);
    const isNewPath = !this.#reachable.has(peer.peerId) || wasOverLinks !== isOverLinks(status.endpoint);
    if (isNewPath) path.restart();
    const model = this.#options.activity?.of(peer.peerId);
    const { tunnel } = model?.profile ?? profileOf({ isMetered: peer.metered !== undefined, isResting: true });
    path.setPace(isOverLinks(status.endpoint) ? tunnel.probesOverLinks : tunnel.probes);
    const { tunnelBytesSent = 0, budget } = model ?? {};
    if (budget?.hasCheck) path.noteTraffic(tunnelBytesSent - (this.#bytesSentByPath.get(path) ?? 0));
    this.#bytesSentByPath.set(path, tunnelBytesSent);
  }

  /**
   * Opens the socket. Binding fails until the tunnel's interface has an address, and the next call of `advance` then
   * retries.
   */
  #open(ownAddress: string): Socket {
    const socket = createSocket({
      type: "udp6",
      // Node creates the socket in the lookup's callback, so run the callback in the tunnel's namespace.
      lookup: (address, _options, done) => process.nextTick(() => this.#options.within(() => done(null, address, 6))),
    });
    socket.on("message", (packet, { address }) => this.#receive(packet, address));
    socket.on("error", () => {
      if (this.#socket !== socket) return;
      this.#socket = undefined;
      socket.close();
    });
    return socket.bind(PATH_PROBE_PORT, ownAddress).unref();
  }

  #receive(packet: Buffer, address: string): void {
    const peerId = this.#peerIdByAddress.get(address);
    const message = parseMessage(packet);
    if (peerId === undefined || message === undefined) return;
    if (message.type === "offer") {
      this.#hear(peerId, message.networks);
      return;
    }
    const size = sizeOf(packet.length);
    if (this.#wasFragmented(peerId, size)) return;
    const { type, knownOffer, isAsking } = message;
    if (type === "answer") this.#pathByPeer.get(peerId)?.receive(size, performance.now());
    else if (knownOffer === undefined) this.#send(Buffer.alloc(packet.length, MESSAGE_TYPE.answer), address);
    else this.#send(smallMessage("answer", this.offers.of(peerId)), address);
    if (knownOffer === undefined) return;
    if (type === "probe") this.#pathByPeer.get(peerId)?.notePeerProbe(performance.now());
    const correction = this.offers.correctionFor(peerId, knownOffer);
    if (correction !== undefined) this.#send(offerMessage(correction), address);
    if (isAsking) this.#options.onAsked?.(peerId);
  }

  #hear(peerId: string, networks: readonly string[]): void {
    if (!this.offers.hear(peerId, networks) || this.#hasNewOffers) return;
    this.#hasNewOffers = true;
    this.#options.onOffered?.();
  }

  #smallProbe(peerId: string, isAsking = false): Buffer {
    return smallMessage("probe", this.offers.of(peerId), isAsking);
  }

  /**
   * Whether a packet of this size from the peer arrived in fragments. Reads the nftables sets that
   * gateway/ruleset/tunnel-port.ts fills.
   */
  #wasFragmented(peerId: string, size: number): boolean {
    const endpoint = this.#options.endpointOf(peerId);
    if (endpoint === undefined || !UNFRAGMENTED_MTUS.includes(size)) return false;
    const address = parseSocketAddress(endpoint.address);
    if (address === undefined) return false;
    const port = Buffer.alloc(2);
    port.writeUInt16BE(endpoint.port);
    return this.#isInSet(NFT_TABLE, fragmentSendersSet(address.family, size), [addressToBytes(address), port]);
  }

  #send(packet: Buffer, address: string): void {
    this.#socket?.send(packet, PATH_PROBE_PORT, address, () => {});
  }
}
