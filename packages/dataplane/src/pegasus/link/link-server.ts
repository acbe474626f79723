import { once } from "node:events";
import { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { createServer, type Server, type TLSSocket } from "node:tls";
import { type IpAddress, parseSocketAddress } from "../../addresses/cidr.ts";
import type { Flow } from "../flows/flow.ts";
import type { HeldMemory } from "../flows/held-memory.ts";
import type { LinkIdentity } from "./certificate.ts";
import { decodeHello, encodeWelcome, HELLO_BYTES, type Hello, MAX_CHANNELS } from "./greeting.ts";
import { HandshakePlaces } from "./handshake-limit.ts";
import { LINK_PROTOCOL, LINK_TLS, Link, provenFingerprint, REVERSE_PROTOCOL, type Receiver } from "./link.ts";
import { Session } from "./session.ts";

/**
 * Accepts the links that other hosts dial, and keeps their sessions. It disconnects hosts that are not in the plan
 * before it reads any data from them.
 */

export interface LinkServerOptions {
  readonly identity: LinkIdentity;
  readonly port: number;
  /**
   * The number of this worker. With `workers`, it decides which workers of other hosts it serves; see {@link Hello}.
   */
  readonly worker: number;
  readonly workers: number;
  readonly memory: HeldMemory;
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
const ORPHANED_MS = 10_000;
/** The most handshakes in progress with unknown addresses, and the most with addresses of peers. */
const HANDSHAKES_MOST = 64;
/** One link for each worker and channel of a peer. No peer should have more than 64 workers. */
const LINKS_A_PEER_MOST = 64 * MAX_CHANNELS;

export class LinkServer {
  readonly #options: LinkServerOptions;
  readonly #server: Server;
  readonly #links = new Set<Link>();
  /** The links that the peer's own dial has opened, and no relay. */
  readonly #directLinks = new WeakSet<Link>();
  /** By owner (the peer's fingerprint and the number of its worker) and session id. */
  readonly #sessionsByKey = new Map<string, Session>();
  #isRetired = false;
  readonly #strangers = new HandshakePlaces(HANDSHAKES_MOST);
  /** A separate limit for the addresses of peers, so that strangers cannot use it up. */
  readonly #peers = new HandshakePlaces(HANDSHAKES_MOST);

  private constructor(options: LinkServerOptions) {
    this.#options = options;
    const { privateKey, certificate } = options.identity;
    this.#server = createServer({
      ...LINK_TLS,
      ALPNProtocols: [LINK_PROTOCOL, REVERSE_PROTOCOL],
      key: privateKey,
      cert: certificate,
      requestCert: true,
      handshakeTimeout: HANDSHAKE_MS,
      noDelay: true,
    });
    this.#server.on("connection", (socket) => {
      if (socket instanceof Socket) this.#placeHandshake(socket);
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
    return server;
  }

  get links(): ReadonlySet<Link> {
    return this.#links;
  }

  /** Closes the sessions and links of peers that have left the plan. */
  review(): void {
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

  #placeHandshake(socket: Socket): void {
    const address = parseSocketAddress(socket.remoteAddress ?? "");
    if (address === undefined) {
      socket.destroy();
      return;
    }
    const places = this.#options.isPeerAddress(address) ? this.#peers : this.#strangers;
    const id = endpointOf(socket);
    places.take(id, address, () => socket.destroy());
    socket.once("close", () => this.#free(id));
  }

  #free(id: string): void {
    this.#strangers.free(id);
    this.#peers.free(id);
  }

  #receive(socket: TLSSocket): void {
    this.#free(endpointOf(socket));
    const fingerprint = provenFingerprint(socket);
    if (
      fingerprint === undefined ||
      !this.#options.isKnown(fingerprint) ||
      this.#countOf(fingerprint) >= LINKS_A_PEER_MOST
    ) {
      socket.on("error", () => {});
      socket.destroy();
      return;
    }
    if (socket.alpnProtocol === REVERSE_PROTOCOL) this.#options.onReverse(socket, fingerprint);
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

  /** Whether the peer has a link that it dialled directly. */
  isDialledBy(fingerprint: string): boolean {
    return [...this.#links].some((link) => link.fingerprint === fingerprint && this.#directLinks.has(link));
  }

  /**
   * Serves an authenticated connection, also one that this host has dialled. Calls `used` when the peer's HELLO has
   * arrived.
   */
  serve(socket: TLSSocket, fingerprint: string, used = (): void => {}): Link {
    let isUsed = false;
    const link = new Link({
      socket,
      fingerprint,
      greetingBytes: HELLO_BYTES,
      onGreeting: (greeting, of) => {
        isUsed = true;
        used();
        return this.#greet(decodeHello(greeting), of);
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
  #greet(hello: Hello, link: Link): Receiver {
    const session = this.#sessionOf(hello, link.fingerprint);
    if (session === "elsewhere" || session === "lost") {
      link.write(encodeWelcome({ type: session }));
      link.end();
      return () => {};
    }
    link.write(encodeWelcome({ type: "joined", received: session.leave(hello.channel) }));
    return session.join(hello.channel, link, hello.received);
  }

  /**
   * Finds or creates a session, or says why this worker has none. Sessions are stored by the proven certificate, so a
   * peer cannot reach those of another.
   */
  #sessionOf({ sessionId, worker, isResumed }: Hello, fingerprint: string): Session | "elsewhere" | "lost" {
    const owner = `${fingerprint} ${worker} `;
    const key = `${owner}${sessionId}`;
    const found = this.#sessionsByKey.get(key);
    if (found !== undefined) return found;
    const { worker: own, workers } = this.#options;
    if (worker % workers !== own || this.#isRetired) return "elsewhere";
    if (isResumed) return this.#options.hasFormerWorkers() ? "elsewhere" : "lost";
    this.#endOrphans(owner);
    const session = new Session({
      id: sessionId,
      memory: this.#options.memory,
      onOpen: (flow) => this.#options.onOpen(flow, fingerprint),
      lostServiceIds: () => this.#options.lostServiceIds?.(fingerprint) ?? [],
      onClosed: () => this.#sessionsByKey.delete(key),
    });
    this.#sessionsByKey.set(key, session);
    return session;
  }

  /**
   * The peer's worker was replaced. It may still serve its open flows: then it opens its links again, maybe a little later than the
   * new one. Otherwise its sessions end.
   */
  #endOrphans(owner: string): void {
    const isOrphan = ([key, session]: [string, Session]) => key.startsWith(owner) && !session.hasLink;
    const orphans = [...this.#sessionsByKey].filter(isOrphan);
    if (orphans.length === 0) return;
    setTimeout(() => {
      for (const [, session] of orphans) if (!session.hasLink) session.close("the peer's worker was restarted");
    }, ORPHANED_MS).unref();
  }

  #countOf(fingerprint: string): number {
    return [...this.#links].filter((link) => link.fingerprint === fingerprint).length;
  }
}

/** Identifies a connection. The TLS socket on top of it has the same endpoint. */
const endpointOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`;
