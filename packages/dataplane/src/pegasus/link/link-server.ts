import { once } from "node:events";
import { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { createServer, type Server, type TLSSocket } from "node:tls";
import { type IpAddress, parseSocketAddress } from "../../addresses/cidr.ts";
import type { Flow } from "../flows/flow.ts";
import type { Receiver } from "../flows/lane.ts";
import type { MemoryBudget } from "../flows/memory-budget.ts";
import { MAX_CHANNELS, Session } from "../flows/session.ts";
import type { TlsIdentity } from "./certificate.ts";
import { HandshakeLimit } from "./handshake-limit.ts";
import { LINK_TLS, linkKindOf, PegasusLink, PROTOCOLS, provenFingerprint } from "./link.ts";
import { enlargeBuffers } from "./link-socket.ts";
import { decodePreface, encodeReply, PREFACE_BYTES, type Preface } from "./preface.ts";
import { systemClock } from "./system-clock.ts";

/**
 * Accepts the links that other hosts dial, and keeps their sessions. It disconnects hosts that are not in the plan
 * before it reads any data from them.
 */

export interface LinkServerOptions {
  readonly identity: TlsIdentity;
  readonly port: number;
  /**
   * The number of this worker. With `workers`, it decides which workers of other hosts it serves; see {@link Preface}.
   */
  readonly worker: number;
  readonly workers: number;
  readonly memory: MemoryBudget;
  /** Whether workers of a former data plane of this host still serve their sessions on this port. */
  hasFormerWorkers(): boolean;
  /** Whether a peer in the plan has this certificate. */
  isKnown(fingerprint: string): boolean;
  /** Whether a peer in the plan lists this address. */
  isPeerAddress(address: IpAddress): boolean;
  /** @param fingerprint of the certificate of the peer that opened the flow. */
  onOpen(flow: Flow, fingerprint: string): void;
  /** A peer has dialled a reverse link: this host may use it as if it had dialled the peer. */
  onReverse(socket: TLSSocket, fingerprint: string): void;
  /** A link that a peer used has ended. */
  onLost(fingerprint: string): void;
  /** The services of this peer whose networks this host cannot reach. */
  lostServiceIds?(fingerprint: string): readonly string[];
}

const HANDSHAKE_MS = 5000;
/** A peer that has closed its idle links gets no reverse links for this long, because it has shown that it can dial. */
const RESTING_MS = 60 * 60_000;
const ORPHANED_MS = 10_000;
/** The most handshakes in progress with unknown addresses, and the most with addresses of peers. */
const MAX_HANDSHAKES = 64;
/** One link for each worker and channel of a peer. No peer should have more than 64 workers. */
const MAX_LINKS_PER_PEER = 64 * MAX_CHANNELS;

export class LinkServer {
  readonly #options: LinkServerOptions;
  readonly #server: Server;
  readonly #links = new Set<PegasusLink>();
  /** The links that peers have dialled directly: neither reverse nor relayed. */
  readonly #directLinks = new WeakSet<PegasusLink>();
  /** The links for bulk data. */
  readonly #bulkLinks = new WeakSet<PegasusLink>();
  /** By owner (the peer's fingerprint and the number of its worker) and session id. */
  readonly #sessionsByKey = new Map<string, Session>();
  /** By fingerprint. */
  readonly #restsUntil = new Map<string, number>();
  #isRetired = false;
  readonly #unknownHandshakes = new HandshakeLimit(MAX_HANDSHAKES);
  /** A separate limit for the addresses of peers, so that unknown hosts cannot use it up. */
  readonly #peerHandshakes = new HandshakeLimit(MAX_HANDSHAKES);

  private constructor(options: LinkServerOptions) {
    this.#options = options;
    const { privateKey, certificate } = options.identity;
    this.#server = createServer({
      ...LINK_TLS,
      ALPNProtocols: Object.values(PROTOCOLS).flat(),
      key: privateKey,
      cert: certificate,
      requestCert: true,
      handshakeTimeout: HANDSHAKE_MS,
      noDelay: true,
    });
    this.#server.on("connection", (socket) => {
      if (socket instanceof Socket) this.#trackHandshake(socket);
    });
    this.#server.on("secureConnection", (socket) => this.#receive(socket));
    // After a timeout, Node leaves the socket open.
    this.#server.on("tlsClientError", (_error, socket) => socket.destroy());
  }

  /** Listens on all addresses. The workers share the port. @throws the system's error, such as EADDRINUSE. */
  static async listen(options: LinkServerOptions): Promise<LinkServer> {
    const server = new LinkServer(options);
    try {
      await server.#listen("::");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAFNOSUPPORT") throw error;
      await server.#listen("0.0.0.0");
    }
    await enlargeBuffers(server.#server);
    return server;
  }

  get links(): ReadonlySet<PegasusLink> {
    return this.#links;
  }

  /** Closes the sessions and links of peers that have left the plan. */
  dropRemovedPeers(): void {
    const isKnown = (fingerprint = "") => this.#options.isKnown(fingerprint);
    for (const [key, session] of [...this.#sessionsByKey])
      if (!isKnown(key.split(" ")[0])) session.close("its peer left the plan");
    for (const link of [...this.#links]) if (!isKnown(link.fingerprint)) link.close("its peer left the plan");
  }

  /** Asks all peers for new sessions, which the other workers on this port serve. Serves the open ones to their end. */
  retire(): void {
    this.#isRetired = true;
    for (const session of this.#sessionsByKey.values()) session.mux.goAway();
  }

  /** Accepts no new links. Open links stay. */
  stopListening(): void {
    this.#server.close();
  }

  close(reason: string): void {
    for (const session of [...this.#sessionsByKey.values()]) session.close(reason);
    for (const link of [...this.#links]) link.close(reason);
  }

  async #listen(host: string): Promise<void> {
    await once(this.#server.listen({ port: this.#options.port, host, reusePort: true }), "listening");
  }

  #trackHandshake(socket: Socket): void {
    const address = parseSocketAddress(socket.remoteAddress ?? "");
    if (address === undefined) {
      socket.destroy();
      return;
    }
    const limit = this.#options.isPeerAddress(address) ? this.#peerHandshakes : this.#unknownHandshakes;
    const id = endpointOf(socket);
    limit.take(id, address, () => socket.destroy());
    socket.once("close", () => this.#free(id));
  }

  #free(id: string): void {
    this.#unknownHandshakes.free(id);
    this.#peerHandshakes.free(id);
  }

  #receive(socket: TLSSocket): void {
    this.#free(endpointOf(socket));
    const fingerprint = provenFingerprint(socket);
    if (
      fingerprint === undefined ||
      !this.#options.isKnown(fingerprint) ||
      this.#countOf(fingerprint) >= MAX_LINKS_PER_PEER
    ) {
      socket.on("error", () => {});
      socket.destroy();
      return;
    }
    if (linkKindOf(socket) !== "link") this.#options.onReverse(socket, fingerprint);
    else {
      const link = this.serve(socket, fingerprint);
      if (!link.isRelayed) this.#directLinks.add(link);
    }
  }

  /** Accepts a connection that a peer has opened over a relay. TLS begins now. */
  acceptRelayed(stream: Duplex): void {
    this.#server.emit("connection", stream);
  }

  /** Whether the peer has any link here. */
  isLinkedTo(fingerprint: string): boolean {
    return [...this.#links].some((link) => link.fingerprint === fingerprint);
  }

  /** Whether the peer has a link that it dialled directly, or will dial one when it needs it. */
  isDialledBy(fingerprint: string): boolean {
    if (this.#isResting(fingerprint)) return true;
    return [...this.#links].some((link) => link.fingerprint === fingerprint && this.#directLinks.has(link));
  }

  /** Whether the peer could use a line with these addresses, and has no link for bulk data on it. */
  lacksLine(fingerprint: string, addresses: readonly string[]): boolean {
    const links = [...this.#links].filter((link) => link.fingerprint === fingerprint);
    const isOnLine = (link: PegasusLink) => this.#bulkLinks.has(link) && addresses.includes(link.localAddress ?? "");
    return !this.#isResting(fingerprint) && !links.some((link) => link.version === 2 || isOnLine(link));
  }

  #isResting(fingerprint: string): boolean {
    return (this.#restsUntil.get(fingerprint) ?? 0) > performance.now();
  }

  /** Closes the links on a line that is no longer used. */
  closeLine(addresses: readonly string[]): void {
    for (const link of [...this.#links])
      if (addresses.includes(link.localAddress ?? "")) link.close("its line is no longer used");
  }

  /**
   * Serves an authenticated connection, also one that this host has dialled. Calls `used` when the peer's preface has
   * arrived.
   */
  serve(socket: TLSSocket, fingerprint: string, used = (): void => {}): PegasusLink {
    let isUsed = false;
    const link = new PegasusLink({
      socket,
      fingerprint,
      prefaceBytes: PREFACE_BYTES,
      onPreface: (bytes, of) => {
        isUsed = true;
        used();
        return this.#answerPreface(decodePreface(bytes), of);
      },
      onClosed: (closed) => {
        this.#links.delete(closed);
        for (const session of this.#sessionsByKey.values()) session.lose(closed);
        if (isUsed) this.#options.onLost(fingerprint);
      },
    });
    this.#links.add(link);
    return link;
  }

  /** @throws ProtocolError */
  #answerPreface(preface: Preface, link: PegasusLink): Receiver {
    const session = this.#sessionOf(preface, link.fingerprint);
    if (session === "elsewhere" || session === "lost") {
      link.write(encodeReply({ type: session }));
      link.end();
      return () => {};
    }
    if (preface.channel > 0) this.#bulkLinks.add(link);
    link.write(encodeReply({ type: "joined", received: session.leave(preface.channel) }));
    return session.join(preface.channel, link, preface.received);
  }

  /**
   * Finds or creates a session, or says why this worker has none. Sessions are stored by the proven certificate, so a
   * peer cannot reach those of another.
   */
  #sessionOf({ sessionId, worker, isResumed }: Preface, fingerprint: string): Session | "elsewhere" | "lost" {
    const owner = `${fingerprint} ${worker} `;
    const key = `${owner}${sessionId}`;
    const found = this.#sessionsByKey.get(key);
    if (found !== undefined) return found;
    const { worker: own, workers } = this.#options;
    if (worker % workers !== own || this.#isRetired) return "elsewhere";
    if (isResumed) return this.#options.hasFormerWorkers() ? "elsewhere" : "lost";
    this.#endOrphans(owner);
    this.#restsUntil.delete(fingerprint);
    const session: Session = new Session({
      id: sessionId,
      clock: systemClock,
      memory: this.#options.memory,
      onOpen: (flow) => this.#options.onOpen(flow, fingerprint),
      lostServiceIds: () => this.#options.lostServiceIds?.(fingerprint) ?? [],
      onGoaway: () => {
        this.#restsUntil.set(fingerprint, performance.now() + RESTING_MS);
        this.#endIfUnlinked([session]);
      },
      onClosed: () => this.#sessionsByKey.delete(key),
    });
    this.#sessionsByKey.set(key, session);
    return session;
  }

  /**
   * Ends the sessions of a peer's replaced worker that stay without a link. If that worker still serves open flows, it
   * dials again in time.
   */
  #endOrphans(owner: string): void {
    const isOrphan = ([key, session]: [string, Session]) => key.startsWith(owner) && !session.hasLink;
    this.#endIfUnlinked([...this.#sessionsByKey].filter(isOrphan).map(([, session]) => session));
  }

  #endIfUnlinked(sessions: readonly Session[]): void {
    if (sessions.length === 0) return;
    setTimeout(() => {
      for (const session of sessions) if (!session.hasLink) session.close("the peer's worker has left it");
    }, ORPHANED_MS).unref();
  }

  #countOf(fingerprint: string): number {
    return [...this.#links].filter((link) => link.fingerprint === fingerprint).length;
  }
}

/** Identifies a connection. The TLS socket on top of it has the same endpoint. */
const endpointOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`;
