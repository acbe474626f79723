import { formatAddress, parseAddress } from "../../base/addresses/cidr.ts";
import { profileOf } from "../../base/path-profiles.ts";
import {
  type LinkAlert,
  NO_PLAN,
  type PegasusCounters,
  type PegasusPeer,
  type PegasusPlan,
  type PegasusService,
  type PegasusUplink,
} from "../contract.ts";
import type { Flow } from "../flows/flow.ts";
import type { MemoryBudget } from "../flows/memory-budget.ts";
import type { OpenRequest } from "../frames/frame.ts";
import { decodeRequest, encodeRequest } from "../frames/request.ts";
import type { TlsIdentity } from "../link/certificate.ts";
import { LinkServer } from "../link/link-server.ts";
import { systemNetwork } from "../link/system-network.ts";
import { WaitingClients } from "../liveness/waiting-clients.ts";
import { Keepalives } from "../peers/keepalives.ts";
import { LinksByPeer } from "../peers/links-by-peer.ts";
import type { HandOver } from "../peers/lost-connections.ts";
import { isDialError, type Network } from "../peers/network.ts";
import type { PeerLinks } from "../peers/peer-links.ts";
import { RELAY_WORKER } from "../peers/preface.ts";
import { ReverseDialer } from "../peers/reverse-dialer.ts";
import { ServedLinks } from "../peers/served-links.ts";
import { LinkRelay } from "./link-relay.ts";
import { PacketCarriers } from "./packet-carriers.ts";
import { RelayClient } from "./relay-client.ts";

/** The links of one worker to other hosts, whichever side dials them, and the relays between hosts. */

export interface PeerNetworkOptions {
  readonly identity: TlsIdentity;
  readonly linkPort: number;
  /** The number of this worker, from 0, and the number of all workers. */
  readonly worker: number;
  readonly workers: number;
  readonly memory: MemoryBudget;
  /** Whether workers of a former data plane of this host still serve their sessions on the link port. */
  hasFormerWorkers(): boolean;
  /** Handles a client's connection from the peer with this certificate. */
  onConnection(flow: Flow, request: OpenRequest, fingerprint: string): void;
  /** Called when the entry with this certificate has lost a connection that ended here. */
  onAbortFromEntry?(request: OpenRequest, fingerprint: string): void;
  /** Called when an exit has lost a connection that started here. */
  onAbortFromExit?(request: OpenRequest, peerId: string): void;
  /** Passes an alert to {@link PeerNetwork.handleAlert} in the other workers of this host. */
  onAlert?(alert: LinkAlert): void;
  /** Called when this host refuses a peer's request. */
  onRefused(reason: string): void;
}

export class PeerNetwork {
  readonly #options: PeerNetworkOptions;
  readonly #network: Network;
  readonly #keepalives: Keepalives;
  readonly #waitingClients: WaitingClients;
  readonly #relay: LinkRelay;
  readonly #served: ServedLinks;
  /** The links to the exits of this host's entries. */
  readonly #links: LinksByPeer;
  /** The links to the relays that this host uses. */
  readonly #relayLinks: LinksByPeer;
  /** For each peer that opens flows to this host: one dialer, plus one for each of this host's uplinks. */
  #reverseDialers = new Map<string, ReverseDialer>();
  readonly #relayClients = new Map<string, RelayClient>();
  /** Only the first worker carries packets, because WireGuard sends them to one port. */
  readonly #packetCarriers: PacketCarriers | undefined;
  #isRetired = false;
  #server: LinkServer | undefined;
  #plan = NO_PLAN;
  #peersByFingerprint: ReadonlyMap<string, PegasusPeer> = new Map();
  #peerAddresses: ReadonlySet<string> = new Set();

  private constructor(options: PeerNetworkOptions) {
    this.#options = options;
    const { worker, workers, memory } = options;
    const network = this.#withKeepalives(systemNetwork(options.identity));
    this.#network = network;
    const profileFor = (fingerprint: string) => profileOf(this.#peersByFingerprint.get(fingerprint));
    this.#keepalives = new Keepalives({
      clock: network.clock,
      workers,
      // The first worker has links to all peers of services, but another worker may serve the clients of a relay.
      isWatcher: () => worker === 0 || (this.#plan.isRelay === true && worker === RELAY_WORKER % workers),
      profileFor,
      onFailed: (fingerprint) => this.#alert({ fingerprint, cause: "link_failed" }),
    });
    this.#waitingClients = new WaitingClients(network.clock, (peerId) => {
      const peer = this.#plan.peers.find((one) => one.peerId === peerId);
      if (peer !== undefined) this.#alert({ fingerprint: peer.tlsFingerprint, cause: "path_doubted" });
    });
    // A peer's former workers keep their sessions, so nothing else shows that its new workers need reverse links.
    const offerLinks = (fingerprint: string) => this.#alert({ fingerprint, cause: "link_wanted" });
    const handOverAs =
      (role: PegasusService["role"]): HandOver =>
      (fingerprint, lost) => {
        const requests = lost.map((request) => encodeRequest(request, 0).toString("base64"));
        options.onAlert?.({ fingerprint, cause: "connections_lost", role, requests });
      };
    this.#served = new ServedLinks({
      clock: network.clock,
      worker,
      workers,
      memory,
      hasFormerWorkers: () => options.hasFormerWorkers(),
      lostServiceIds: (fingerprint) => this.#lostServiceIds(fingerprint),
      isKnown: (fingerprint) => this.#peersByFingerprint.has(fingerprint),
      profileFor,
      onOpen: (flow, fingerprint) => this.#receive(flow, fingerprint),
      onAbort: (request, fingerprint) => options.onAbortFromEntry?.(request, fingerprint),
      onSession: (fingerprint, opener) => options.onAlert?.({ fingerprint, cause: "session_opened", worker: opener }),
      handOver: handOverAs("exit"),
      onReverse: (connection) => this.#links.offer(connection),
      onLost: (fingerprint) => this.#lost(fingerprint),
      onReserveLost: offerLinks,
    });
    this.#links = new LinksByPeer({
      network,
      worker,
      memory,
      onAbort: (request, peerId) => options.onAbortFromExit?.(request, peerId),
      handOver: handOverAs("entry"),
      onReplaced: offerLinks,
      viaRelays: ({ peerId, tlsFingerprint }) =>
        [...this.#relayClients]
          .filter(([relayId]) => relayId !== peerId)
          .map(([, client]) => client.attemptTo(tlsFingerprint)),
    });
    this.#relayLinks = new LinksByPeer({
      network,
      worker: RELAY_WORKER,
      memory,
      onDown: (peerId) => this.#relayClients.get(peerId)?.lost(),
      onReplaced: offerLinks,
    });
    this.#packetCarriers = worker === 0 ? new PacketCarriers((peerId) => this.#links.linksTo(peerId)) : undefined;
    this.#relay = new LinkRelay({
      mayUse: (fingerprint) => this.#plan.isRelay === true && this.#peersByFingerprint.has(fingerprint),
      refuse: options.onRefused,
    });
  }

  /** Listens on the link port. @throws the system's error. */
  static async listen(options: PeerNetworkOptions): Promise<PeerNetwork> {
    const paths = new PeerNetwork(options);
    paths.#server = await LinkServer.listen({
      identity: options.identity,
      port: options.linkPort,
      isPeerAddress: (address) => paths.#peerAddresses.has(formatAddress(address)),
      onConnection: (connection) => {
        paths.#keepalives.add(connection, false);
        paths.#served.accept(connection);
      },
    });
    return paths;
  }

  /** The links to open flows on. Undefined if no entry leads to the peer. */
  linksTo(peerId: string): PeerLinks | undefined {
    return this.#links.linksTo(peerId);
  }

  /** Whether a peer can still open a client's flow here. */
  get isServing(): boolean {
    return this.#served.isServing;
  }

  get counts(): PegasusCounters["links"] {
    const counts = this.#links.counts;
    const others = this.#relayLinks.counts.filter(({ peerId }) => !counts.some((count) => count.peerId === peerId));
    return [...counts, ...others];
  }

  /**
   * Counts the links that each peer uses to open flows here. An accepted link does not identify its relay, so a peer
   * with relayed links is omitted unless only one relay is possible.
   */
  get servedCounts(): NonNullable<PegasusCounters["servedLinks"]> {
    const linksByFingerprint = Map.groupBy(this.#served.linksInUse, ({ fingerprint }) => fingerprint ?? "");
    return [...linksByFingerprint].flatMap(([fingerprint, links]) => {
      const peerId = this.#peersByFingerprint.get(fingerprint)?.peerId;
      if (peerId === undefined) return [];
      if (!links.some(({ isRelayed }) => isRelayed)) return { peerId, open: links.length };
      const [relayId, another] = [...this.#relayClients.keys()].filter((id) => id !== peerId);
      return relayId === undefined || another !== undefined ? [] : { peerId, open: links.length, relayId };
    });
  }

  apply(plan: PegasusPlan): void {
    const isGone = (old: PegasusUplink) => plan.uplinks?.some(({ name }) => name === old.name) === false;
    for (const { addresses } of this.#plan.uplinks?.filter(isGone) ?? []) this.#served.closeLine(addresses);
    this.#plan = plan;
    this.#peersByFingerprint = new Map(plan.peers.map((peer) => [peer.tlsFingerprint, peer]));
    this.#peerAddresses = new Set(plan.peers.flatMap(({ addresses }) => addresses.map(canonicalAddress)));
    this.#server?.expectPeers(plan.peers.length);
    this.#keepalives.update();
    this.#served.dropRemovedPeers();
    this.#relay.dropRemovedPeers();
    const relays = relaysOf(plan);
    closeStale(this.#relayClients, relays, ({ relay }) => relay.tlsFingerprint);
    this.#dialReverse([...peersOf(plan, "exit").values()], plan.uplinks ?? []);
    // Apply the relays first, because a new dial to another peer may need them.
    this.#relayLinks.apply(relays, plan.uplinks);
    for (const [peerId, peer] of relays) this.#useRelay(peerId, peer);
    this.#links.apply(peersOf(plan, "entry"), plan.uplinks);
    for (const client of this.#relayClients.values()) client.listen();
    if (!this.#isRetired) this.#packetCarriers?.apply(plan);
  }

  handleAlert(alert: LinkAlert): void {
    const { fingerprint } = alert;
    const peer = this.#peersByFingerprint.get(fingerprint);
    if (peer === undefined) return;
    switch (alert.cause) {
      case "link_wanted":
        for (const dialer of this.#dialersTo(fingerprint)) dialer.wake();
        return;
      case "link_failed":
        this.#keepalives.check(fingerprint);
        return;
      case "path_doubted":
        this.#keepalives.check(fingerprint);
        this.#dialMissing(fingerprint);
        return;
      case "worker_died":
        this.#links.renew(peer.peerId);
        return;
      case "reverse_only":
        this.#links.expectOffers(fingerprint);
        return;
      case "peer_dials":
        for (const dialer of this.#dialersTo(fingerprint)) dialer.expectDial();
        return;
      case "session_opened":
        this.#served.endOrphans(fingerprint, alert.worker);
        // A session that is alive may need a reverse link to show that in time.
        if (this.#served.hasFlowsOf(fingerprint)) this.#dialMissing(fingerprint);
        return;
      case "connections_lost": {
        if (this.#options.worker !== 0 || this.#isRetired) return;
        const requests = alert.requests
          .map((text) => decodeRequest(Buffer.from(text, "base64")))
          .filter((request) => "source" in request);
        if (alert.role === "entry") this.#links.addLost(peer, requests);
        else this.#served.addLost(fingerprint, requests);
      }
    }
  }

  /** Notes that a new client needs the path to this peer. */
  clientWaits(peerId: string): void {
    this.#waitingClients.note(peerId, this.#links.linksTo(peerId)?.session);
  }

  /** Leaves new sessions to the other workers on the port. Serves the open sessions until they end. */
  retire(): void {
    this.#isRetired = true;
    // Close the carriers, because the next data plane of this host needs their ports.
    this.#packetCarriers?.close();
    for (const fingerprint of this.#links.reverseOnly) this.#options.onAlert?.({ fingerprint, cause: "reverse_only" });
    for (const fingerprint of this.#served.directDiallers) this.#alert({ fingerprint, cause: "peer_dials" });
    this.#links.retire();
    this.#relayLinks.retire();
    this.#served.retire();
    this.#relay.retire();
  }

  stopListening(): void {
    this.#server?.stopListening();
  }

  close(reason: string): void {
    if (!this.#isRetired) this.#packetCarriers?.close();
    for (const one of [...this.#relayClients.values(), ...this.#reverseDialers.values()]) one.close();
    this.#links.close(reason);
    this.#relayLinks.close(reason);
    this.#served.close(reason);
  }

  #alert(alert: LinkAlert): void {
    this.handleAlert(alert);
    this.#options.onAlert?.(alert);
  }

  #dialersTo(fingerprint: string): ReverseDialer[] {
    return [...this.#reverseDialers.values()].filter((dialer) => dialer.fingerprint === fingerprint);
  }

  /** Ends the backoff of the dials to a peer. */
  #dialMissing(fingerprint: string): void {
    const peerId = this.#peersByFingerprint.get(fingerprint)?.peerId ?? "";
    for (const links of [this.#links, this.#relayLinks]) links.redial(peerId);
    if (!this.#served.isLinkedTo(fingerprint)) for (const dialer of this.#dialersTo(fingerprint)) dialer.hurry();
  }

  #withKeepalives(network: Network): Network {
    return {
      ...network,
      connect: (target, done) =>
        network.connect(target, (result) => {
          if (!isDialError(result)) this.#keepalives.add(result, true);
          done(result);
        }),
    };
  }

  #useRelay(peerId: string, relay: PegasusPeer): void {
    if (this.#relayClients.has(peerId)) return;
    const client = new RelayClient({
      identity: this.#options.identity,
      relay,
      links: () => this.#relayLinks.linksTo(peerId),
      isListening: () => this.#reverseDialers.size > 0,
      accept: (stream) => this.#server?.acceptRelayed(stream),
    });
    this.#relayClients.set(peerId, client);
  }

  #dialReverse(peers: readonly PegasusPeer[], uplinks: readonly PegasusUplink[]): void {
    const before = this.#reverseDialers;
    this.#reverseDialers = new Map();
    for (const peer of peers) {
      for (const uplink of [undefined, ...uplinks]) {
        const key = JSON.stringify([peer.tlsFingerprint, uplink]);
        const dialer = before.get(key) ?? this.#reverseDialer(peer, uplink);
        before.delete(key);
        dialer.update(peer);
        this.#reverseDialers.set(key, dialer);
      }
    }
    for (const dialer of before.values()) dialer.close();
  }

  #reverseDialer(peer: PegasusPeer, uplink: PegasusUplink | undefined): ReverseDialer {
    const { worker, workers } = this.#options;
    return new ReverseDialer(peer, {
      network: this.#network,
      ...(uplink === undefined ? {} : { uplink }),
      isDialledBy: ({ tlsFingerprint }) =>
        uplink === undefined
          ? this.#served.isDialledBy(tlsFingerprint)
          : !this.#served.lacksLine(tlsFingerprint, uplink.addresses),
      isDoneWith: ({ tlsFingerprint }) => this.#isRetired && !this.#served.hasFlowsOf(tlsFingerprint),
      stateOf: ({ tlsFingerprint }) => this.#served.stateOf(tlsFingerprint),
      isOptional: worker > 0,
      serve: (connection, used) =>
        void this.#served.serve(connection, (preface) => {
          used(preface);
          if (preface.worker % workers !== worker)
            this.#alert({ fingerprint: connection.fingerprint, cause: "link_wanted" });
        }),
    });
  }

  #receive(flow: Flow, fingerprint: string): void {
    const { request } = flow;
    if (!("type" in request)) {
      this.#options.onConnection(flow, request, fingerprint);
      return;
    }
    if (request.type !== "packets") this.#relay.open(flow, request, fingerprint);
    else if (this.#packetCarriers === undefined || this.#isRetired) flow.reset("not_admitted");
    else this.#packetCarriers.take(flow, this.#peersByFingerprint.get(fingerprint)?.peerId);
  }

  /** The services for that peer that end here, and whose networks this host cannot reach. */
  #lostServiceIds(fingerprint: string): string[] {
    const peerId = this.#peersByFingerprint.get(fingerprint)?.peerId;
    return this.#plan.services.flatMap((service) =>
      service.role === "exit" && service.peerId === peerId && service.isOut === true ? [service.serviceId] : [],
    );
  }

  #lost(fingerprint: string): void {
    for (const dialer of this.#dialersTo(fingerprint)) dialer.lost();
    if (!this.#served.isLinkedTo(fingerprint)) this.#relay.lost(fingerprint);
  }
}

/** Closes and removes the items of peers that have left the plan or have a new certificate. */
function closeStale<T extends { close(reason: string): void }>(
  itemsByPeer: Map<string, T>,
  peersById: ReadonlyMap<string, PegasusPeer>,
  fingerprintOf: (item: T) => string,
): void {
  for (const [peerId, item] of itemsByPeer) {
    if (peersById.get(peerId)?.tlsFingerprint === fingerprintOf(item)) continue;
    item.close("its peer left the plan");
    itemsByPeer.delete(peerId);
  }
}

/** The peers at the other ends of services, by id. */
function peersOf({ services, peers }: PegasusPlan, role: PegasusService["role"]): Map<string, PegasusPeer> {
  const named = new Set(services.filter((service) => service.role === role).map(({ peerId }) => peerId));
  return new Map(peers.filter(({ peerId }) => named.has(peerId)).map((peer) => [peer.peerId, peer]));
}

/** The relays of this host, by id. A host without services needs none. */
function relaysOf({ services, peers }: PegasusPlan): Map<string, PegasusPeer> {
  const relays = services.length === 0 ? [] : peers.filter(({ isRelay }) => isRelay === true);
  return new Map(relays.map((peer) => [peer.peerId, peer]));
}

function canonicalAddress(text: string): string {
  const address = parseAddress(text);
  return address === undefined ? text : formatAddress(address);
}
