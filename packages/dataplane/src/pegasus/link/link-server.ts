import { once } from "node:events";
import { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { createServer, type Server, type TLSSocket } from "node:tls";
import { type IpAddress, parseSocketAddress } from "../../base/addresses/cidr.ts";
import * as TIMERS from "../flows/timers.ts";
import type { AuthenticatedSocket } from "../peers/network.ts";
import type { TlsIdentity } from "./certificate.ts";
import { authenticatedSocketOf, LINK_TLS, PROTOCOLS } from "./handshake.ts";
import { HandshakeLimit } from "./handshake-limit.ts";
import { enlargeBuffers } from "./link-socket.ts";

/** Listens on the link port, and completes the TLS handshakes of other hosts. */

export interface LinkServerOptions {
  readonly identity: TlsIdentity;
  readonly port: number;
  /** Whether a peer in the plan lists this address. */
  isPeerAddress(address: IpAddress): boolean;
  /** Called when the other side has authenticated with a certificate, which is not necessarily a peer's. */
  onConnection(connection: AuthenticatedSocket): void;
}

/**
 * The limit on concurrent handshakes with unknown addresses. The separate limit for the addresses of peers is at least
 * as high.
 */
const MAX_HANDSHAKES = 64;
/** After this host's restart all peers dial at once: two links, a reverse link, and a retry each. */
const HANDSHAKES_PER_PEER = 4;

export class LinkServer {
  readonly #options: LinkServerOptions;
  readonly #server: Server;
  readonly #unknownHandshakes = new HandshakeLimit(MAX_HANDSHAKES);
  /** A separate limit for the addresses of peers, so that unknown hosts cannot use it up. */
  readonly #peerHandshakes = new HandshakeLimit(MAX_HANDSHAKES);

  private constructor(options: LinkServerOptions) {
    this.#options = options;
    const { privateKey, certificate } = options.identity;
    this.#server = createServer({
      ...LINK_TLS,
      ALPNProtocols: Object.values(PROTOCOLS),
      key: privateKey,
      cert: certificate,
      requestCert: true,
      handshakeTimeout: TIMERS.acceptHandshakeMs,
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

  /** Raises the handshake limit for this many peers, so that their handshakes do not evict each other. */
  expectPeers(count: number): void {
    this.#peerHandshakes.limit = Math.max(MAX_HANDSHAKES, count * HANDSHAKES_PER_PEER);
  }

  /** Accepts a connection that a peer has opened over a relay. TLS begins now. */
  acceptRelayed(stream: Duplex): void {
    this.#server.emit("connection", stream);
  }

  /** Stops accepting links. Open links continue. */
  stopListening(): void {
    this.#server.close();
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
    const connection = authenticatedSocketOf(socket, `a link from ${socket.remoteAddress}`);
    if (connection === undefined) socket.on("error", () => {}).destroy();
    else this.#options.onConnection(connection);
  }
}

/** Identifies a connection. The TLS socket on top of it has the same endpoint. */
const endpointOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`;
