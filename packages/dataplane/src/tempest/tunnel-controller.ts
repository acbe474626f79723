import { createSocket } from "node:dgram";
import { isDeepStrictEqual } from "node:util";
import { type Fault, fault } from "@arctic/core/faults";
import { messageOf } from "@arctic/core/internal/base";
import type { StateDir } from "../base/linux/state-dir.ts";
import { profileOf } from "../base/path-profiles.ts";
import { METERED_KEEPALIVE_S, TUNNEL_CONTROLLER_TIMING } from "../base/timing/tempest.ts";
import type { DesiredTunnel, DesiredTunnelPeer } from "../plan/desired/desired.ts";
import { EndpointSearch } from "./endpoint-search.ts";
import { PathProbes, type PathProbesOptions } from "./path-probes.ts";
import { type LocatedPeer, type OwnKey, PeerKeys, peerKeysSchema } from "./peer-keys.ts";
import { storedOffersSchema } from "./plain-offers.ts";
import { SteadyClock } from "./steady-clock.ts";
import type { TunnelKey } from "./tunnel-key.ts";
import {
  directEndpoint,
  isOverLinks,
  type Wireguard,
  type WireguardEndpoint,
  type WireguardPeerStatus,
} from "./wireguard.ts";

export interface TunnelControllerOptions extends Omit<PathProbesOptions, "endpointOf"> {
  /** Undefined if the host has no WireGuard. */
  readonly wireguard: Wireguard | undefined;
  /** The tunnel's current key. */
  readonly tunnelKey: () => TunnelKey;
  readonly state: StateDir;
  /** Called when a peer's packets arrive from another endpoint, or arrive again after the session was lost. */
  onMoved?(peerId: string): void;
}

export interface TunnelPeerStatus extends WireguardPeerStatus {
  /** How long ago a probe came back through the tunnel. Undefined if none has, or if the later probes were lost. */
  readonly probeAgeMs: number | undefined;
  readonly mtu: number | undefined;
}

const NONE: ReadonlySet<string> = new Set();
const PEER_KEYS_FILE = "peer-keys.json";
const OFFERS_FILE = "peer-offers.json";

/** Keeps the host's WireGuard interface as desired, and tracks the peers' keys. Call one method at a time. */
export class TunnelController {
  readonly #options: TunnelControllerOptions;
  /** Unknown at first, because a killed predecessor may have left an interface. */
  #state: "unknown" | "up" | "down" = "unknown";
  #tunnel: DesiredTunnel | undefined;
  #fault: Fault<"wireguard_failed"> | undefined;
  #peerKeys: PeerKeys | undefined;
  readonly #clock = new SteadyClock();
  readonly #endpoints = new EndpointSearch();
  readonly #probes: PathProbes;
  #directEndpoints: ReadonlyMap<string, WireguardEndpoint> = new Map();
  /** The endpoint of each peer's session, or an empty text if the peer has lost its session. */
  #sessionEndpoints: ReadonlyMap<string, string> = new Map();
  #ownKey: OwnKey | undefined;
  /** The peers that are absent in WireGuard's current configuration. */
  #absent: ReadonlySet<string> = NONE;
  /** The metered peers that have a session over the links. No NAT has a UDP mapping for them, so they need no keepalives. */
  #withoutKeepalive: ReadonlySet<string> = NONE;

  constructor(options: TunnelControllerOptions) {
    this.#options = options;
    this.#probes = new PathProbes({ ...options, endpointOf: (peerId) => this.#directEndpoints.get(peerId) });
  }

  /** Why the tunnel is not as desired. Undefined if it is. */
  get fault(): Fault<"wireguard_failed"> | undefined {
    return this.#fault;
  }

  /** How soon to call `poll`. Undefined if there is no tunnel. */
  get pollDelayMs(): number | undefined {
    if (this.#tunnel === undefined || this.#state !== "up" || this.#peerKeys === undefined) return undefined;
    const dueInMs = this.#peerKeys.isWatching
      ? TUNNEL_CONTROLLER_TIMING.watchEveryMs
      : Math.min(this.#endpoints.delayMs(this.#clock.now()), this.#probes.delayMs(performance.now()));
    return Math.max(dueInMs, this.#tunnel.peers.length * TUNNEL_CONTROLLER_TIMING.pollMsPerPeer);
  }

  /** The size of the largest packet that passes unfragmented, by peer id. */
  get pathMtus(): ReadonlyMap<string, number> {
    return new Map([...this.#probes.paths].map(([peerId, { mtu }]) => [peerId, mtu]));
  }

  /** The networks from which each peer takes plain packets, by peer id. The object stays the same until an offer changes. */
  get heardOffers(): ReadonlyMap<string, readonly string[]> {
    return this.#probes.offers.heard;
  }

  /** Reads the offers that the last data plane has heard. */
  async recallOffers(): Promise<void> {
    const stored = await this.#options.state.recall(OFFERS_FILE, storedOffersSchema);
    this.#probes.offers.heard = new Map(Object.entries(stored ?? {}));
  }

  /** Makes the tunnel's offers to its peers. Call it once the kernel is ready for their plain packets. */
  makeOffers(): void {
    const peers = this.#tunnel?.peers ?? [];
    const own = new Map(peers.map(({ peerId, plain }) => [peerId, plain?.offered ?? []]));
    const changed = new Set(this.#probes.offers.setOwn(own));
    // The answers show that the peers know another offer. Peers without a session get their first probe later anyway.
    this.#greet(peers.filter(({ peerId }) => changed.has(peerId) && this.#probes.isReachable(peerId)));
  }

  /**
   * WireGuard's UDP endpoints at the last poll, by peer id, without absent peers. The object stays the same until an
   * endpoint changes.
   */
  get endpoints(): ReadonlyMap<string, WireguardEndpoint> {
    return this.#directEndpoints;
  }

  /** Sends packets to all peers, so that they learn this host's current address. May be called at any time. */
  greetPeers(): void {
    this.#greet(this.#tunnel?.peers.filter(({ peerId }) => !this.#endpoints.absent.has(peerId)) ?? []);
  }

  /** Asks a peer to check its side of the path, and probes the tunnel. May be called at any time. */
  ask(peerId: string): void {
    const peer = this.#tunnel?.peers.find((one) => one.peerId === peerId);
    if (peer !== undefined) this.#probes.ask(peer);
  }

  /**
   * Resumes the endpoint search for an absent peer at the next poll, because the peer has shown a sign of life. May be
   * called at any time.
   */
  wake(peerId: string): void {
    this.#endpoints.wake(peerId, this.#clock.now());
  }

  /** Configures the tunnel. Failures are in `fault`. */
  async start(tunnel: DesiredTunnel | undefined): Promise<void> {
    const { wireguard } = this.#options;
    this.#tunnel = tunnel;
    if (tunnel === undefined || wireguard === undefined) return;
    this.#probes.setPeers(tunnel);
    try {
      if (this.#state !== "up" && !(await canListen(wireguard, tunnel.listenPort))) {
        this.#fault = fault("wireguard_failed", { cause: "port_taken", port: String(tunnel.listenPort) });
        return;
      }
      const delayMs = await wireguard.up();
      this.#endpoints.setPeers(tunnel.peers, this.#clock.now() + delayMs);
      this.#state = "up";
      await this.#configure(wireguard, tunnel);
      this.#fault = undefined;
    } catch (error) {
      this.#fault = fault("wireguard_failed", { cause: "setup_failed", error: messageOf(error) });
    }
  }

  /** Moves the tunnel to the uplinks' current addresses, and tells the peers. After a failure, the next handshake does that. */
  async followUplinks(): Promise<void> {
    if (this.#state !== "up") return;
    await this.#options.wireguard?.forgetSources?.().catch(() => {});
    this.greetPeers();
  }

  /** Removes the tunnel if none is desired. Returns true if a tunnel was removed. */
  async stopIfUnwanted(tunnel: DesiredTunnel | undefined): Promise<boolean> {
    if (tunnel !== undefined || this.#state === "down") return false;
    await this.stop();
    this.#fault = undefined;
    return true;
  }

  async stop(): Promise<void> {
    await this.#options.wireguard?.down();
    this.#state = "down";
    this.#tunnel = undefined;
    this.#probes.close();
  }

  /**
   * Switches to the next key of each peer that uses it already, and to another endpoint if a peer does not answer or if the
   * path to it drops large packets. Installs this host's own key if it has changed.
   */
  async poll(): Promise<void> {
    const { wireguard } = this.#options;
    const tunnel = this.#tunnel;
    const peerKeys = this.#peerKeys;
    if (wireguard === undefined || tunnel === undefined || peerKeys === undefined || this.#state !== "up") return;
    const status = this.#clock.date(await wireguard.status());
    const now = this.#clock.now();
    this.#noteEndpoints(status);
    const { changed, trying } = peerKeys.follow(status, now, this.#ownKey ?? { publicKey: "", at: 0 });
    // A key that is being tried has no session, but that does not mean that the peer's endpoint has failed.
    const statusOf = (peerId: string) => peerKeys.statusOf(peerId, status);
    const narrow = new Set(this.#probes.advance(tunnel, statusOf, performance.now()));
    this.#noteSessions(tunnel, statusOf);
    const moved = this.#endpoints.advance(statusOf, narrow, now);
    const haveKeepalivesChanged = this.#chooseKeepalives(tunnel, statusOf, moved);
    // The peer may have roamed away from the endpoint that the search chose. Its other key has to start on the path that works.
    const staying = changed.filter((peerId) => !moved.has(peerId));
    const lastEndpoints = new Map(
      staying.map((peerId) => [peerKeys.carrying(peerId) ?? "", statusOf(peerId)?.endpoint]),
    );
    // WireGuard repeats a failed handshake after five seconds, but starts one at once with a peer that is new to it.
    const renewed = new Set([...moved, ...trying]);
    if (renewed.size > 0) await this.#configure(wireguard, tunnel, lastEndpoints, renewed);
    const hasResumed = [...this.#absent].some((peerId) => !this.#endpoints.absent.has(peerId));
    const hasRotated = this.#ownKey?.publicKey !== this.#options.tunnelKey().publicKey;
    if (changed.length + moved.size > 0 || hasResumed || hasRotated || haveKeepalivesChanged)
      await this.#configure(wireguard, tunnel, lastEndpoints);
    // Greet the peers without keepalives. A peer switches to the new key only after a handshake, and nothing else would
    // start that handshake.
    if (hasRotated) this.#probes.greet(tunnel.peers.filter(({ peerId }) => this.#withoutKeepalive.has(peerId)));
    const { heard } = this.#probes.offers;
    await this.#options.state.save(
      OFFERS_FILE,
      heard.size === 0 ? undefined : JSON.stringify(Object.fromEntries(heard)),
    );
  }

  /** Returns the status of each peer by its public key in the plan. Empty if WireGuard does not answer. */
  async status(): Promise<ReadonlyMap<string, TunnelPeerStatus>> {
    const seen = (await this.#options.wireguard?.status().catch(() => undefined)) ?? new Map();
    this.#noteEndpoints(seen);
    return new Map(
      (this.#tunnel?.peers ?? []).flatMap(({ peerId, publicKey }) => {
        const status = seen.get(this.#peerKeys?.carrying(peerId) ?? publicKey);
        const { answeredAt, mtu } = this.#probes.paths.get(peerId) ?? {};
        const probeAgeMs = answeredAt === undefined ? undefined : performance.now() - answeredAt;
        return status === undefined ? [] : [[publicKey, { ...status, probeAgeMs, mtu }] as const];
      }),
    );
  }

  #greet(peers: readonly DesiredTunnelPeer[]): void {
    if (peers.length === 0) return;
    for (const delayMs of TUNNEL_CONTROLLER_TIMING.greetAfterMs)
      setTimeout(() => this.#probes.greet(peers), delayMs).unref();
  }

  /** Chooses the peers that need no keepalives. Returns whether the choice has changed. */
  #chooseKeepalives(
    { peers }: DesiredTunnel,
    statusOf: (peerId: string) => WireguardPeerStatus | undefined,
    moved: ReadonlySet<string>,
  ): boolean {
    const before = this.#withoutKeepalive;
    const needsNone = ({ peerId, metered }: DesiredTunnelPeer): boolean => {
      if (profileOf({ isMetered: metered !== undefined }).tunnel.keepsAliveOverLinks || moved.has(peerId)) return false;
      const status = statusOf(peerId);
      return status?.handshakeAt !== undefined && isOverLinks(status.endpoint);
    };
    this.#withoutKeepalive = new Set(peers.filter(needsNone).map(({ peerId }) => peerId));
    return !isDeepStrictEqual(before, this.#withoutKeepalive);
  }

  #located(peer: DesiredTunnelPeer): LocatedPeer {
    const located = { ...peer, endpoint: this.#endpoints.endpointOf(peer) };
    if (this.#withoutKeepalive.has(peer.peerId)) return { ...located, keepaliveS: 0 };
    return peer.metered === "here" ? { ...located, keepaliveS: METERED_KEEPALIVE_S } : located;
  }

  #noteSessions({ peers }: DesiredTunnel, statusOf: (peerId: string) => WireguardPeerStatus | undefined): void {
    const endpoints = new Map<string, string>();
    for (const { peerId } of peers) {
      const { handshakeAt, endpoint = "" } = statusOf(peerId) ?? {};
      const before = this.#sessionEndpoints.get(peerId);
      if (handshakeAt === undefined && before === undefined) continue;
      endpoints.set(peerId, handshakeAt === undefined ? "" : endpoint);
      if (handshakeAt !== undefined && before !== undefined && before !== endpoint) this.#options.onMoved?.(peerId);
    }
    this.#sessionEndpoints = endpoints;
  }

  #noteEndpoints(status: ReadonlyMap<string, WireguardPeerStatus>): void {
    const endpoints = new Map(
      (this.#tunnel?.peers ?? []).flatMap(({ peerId, publicKey }) => {
        if (this.#absent.has(peerId)) return [];
        const endpoint = directEndpoint(status.get(this.#peerKeys?.carrying(peerId) ?? publicKey)?.endpoint);
        return endpoint === undefined ? [] : [[peerId, endpoint] as const];
      }),
    );
    if (!isDeepStrictEqual(endpoints, this.#directEndpoints)) this.#directEndpoints = endpoints;
  }

  /**
   * @param lastEndpoints by public key, for the keys that take over a peer's traffic.
   * @param without peers to leave out, so that WireGuard forgets them.
   */
  async #configure(
    wireguard: Wireguard,
    tunnel: DesiredTunnel,
    lastEndpoints?: ReadonlyMap<string, string | undefined>,
    without: ReadonlySet<string> = NONE,
  ): Promise<void> {
    const { state, tunnelKey } = this.#options;
    const { privateKey, publicKey } = tunnelKey();
    const now = this.#clock.now();
    this.#peerKeys ??= new PeerKeys((await state.recall(PEER_KEYS_FILE, peerKeysSchema)) ?? {});
    const located = tunnel.peers.map((peer) => this.#located(peer));
    this.#absent = new Set(this.#endpoints.absent);
    const all = this.#peerKeys.wireguardPeers(located, now, this.#absent);
    const omitted = new Set([...without].map((peerId) => this.#peerKeys?.carrying(peerId)));
    const peers = all
      .filter(({ publicKey }) => !omitted.has(publicKey))
      .map((peer) =>
        lastEndpoints?.has(peer.publicKey) ? { ...peer, lastEndpoint: lastEndpoints.get(peer.publicKey) } : peer,
      );
    await wireguard.configure({ privateKey, listenPort: tunnel.listenPort, peers });
    // Changing this host's key ends its sessions. After a restart, the sessions of the existing interface are still
    // valid.
    if (this.#ownKey?.publicKey !== publicKey) this.#ownKey = { publicKey, at: this.#ownKey === undefined ? 0 : now };
    await state.save(PEER_KEYS_FILE, JSON.stringify(this.#peerKeys.stored));
  }
}

/** Returns false if another program has the port. `wireguard-go` would neither report that nor retry. */
async function canListen(wireguard: Wireguard, port: number): Promise<boolean> {
  // The kernel's interface outlives a data plane, with its peers and its port.
  if (!(await isPortTaken(port)) || (await wireguard.status()).size > 0) return true;
  await wireguard.down();
  return !(await isPortTaken(port));
}

function isPortTaken(port: number): Promise<boolean> {
  const probe = createSocket("udp6");
  return new Promise((resolve) => {
    probe.once("error", (error: NodeJS.ErrnoException) => probe.close(() => resolve(error.code === "EADDRINUSE")));
    probe.bind(port, () => probe.close(() => resolve(false)));
  });
}
