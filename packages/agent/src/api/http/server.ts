import { createHash } from "node:crypto";
import {
  createServer as createHttpServer,
  type Server as HttpServer,
  type IncomingMessage,
  type RequestListener,
} from "node:http";
import { createServer as createHttpsServer } from "node:https";
import { type AddressInfo, connect, createServer as createTcpServer, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { TlsIdentity } from "@arctic/dataplane";
import { loadSegmentSize } from "@arctic/dataplane/internal";
import type { Clock } from "../../base/host/clock.ts";
import { isLoopback, plainAddress } from "../../base/transport/address.ts";
import { type CountedConnection, connectionToEvict, sourceOf } from "../../base/transport/connection-limit.ts";
import { firstRecordBytes, offeredProtocols } from "./client-hello.ts";

export interface ServerOptions {
  readonly clock: Clock;
  readonly port: number;
  readonly host: string | undefined;
  readonly tls: TlsIdentity;
  /** Whether other hosts may use plain HTTP. */
  readonly allowPlain: boolean;
  readonly onRequest: RequestListener;
  readonly onUpgrade: (request: IncomingMessage, socket: Duplex, head: Buffer) => void;
  /** The port on which this host's data plane accepts links, or `undefined` while it is unknown. */
  readonly linkPort?: () => number | undefined;
  /** The number of other members, each of which may keep connections open. */
  readonly memberCount?: () => number;
  /** Called for each connection that is closed because too many are open. */
  readonly onEvicted?: () => void;
  /** Called if the size of TCP segments cannot be limited. The server works without that limit on most paths. */
  readonly onLargeSegments?: (error: unknown) => void;
}

export interface ApiServer {
  readonly port: number;
  /** Stops listening, gives running requests `graceMs` to finish, then closes all connections. */
  stop(graceMs: number): Promise<void>;
}

const FIRST_BYTE_TIMEOUT_MS = 4_000;
const HEADERS_TIMEOUT_MS = 4_000;
const REQUEST_TIMEOUT_MS = 8_000;
/** Fits the smallest MTU of IPv6. */
const SEGMENT_BYTES = 1_220;
/** RFC 8446: the first byte of a TLS connection is a handshake record's type. */
const TLS_HANDSHAKE = 0x16;
const LINK_PROTOCOL_PREFIX = "arctic-pegasus";
/** The data plane closes an unauthenticated connection within half this time. */
const LINK_PROVEN_AFTER_MS = 10_000;

/** Serves TLS 1.3, plain HTTP and the data plane's links on one port. The first bytes of a connection tell them apart. */
export async function startApiServer(options: ServerOptions): Promise<ApiServer> {
  const plain = createHttpServer(HTTP_LIMITS, options.onRequest);
  const secure = createHttpsServer(
    {
      ...HTTP_LIMITS,
      key: options.tls.privateKey,
      cert: options.tls.certificate,
      minVersion: "TLSv1.3",
      handshakeTimeout: HEADERS_TIMEOUT_MS,
    },
    options.onRequest,
  );
  for (const server of [plain, secure]) prepare(server, options.onUpgrade);

  const open = new Set<OpenConnection>();
  // After TLS 1.3's session tickets, Nagle's algorithm would hold each first reply back for a delayed ACK (40 ms).
  const front = createTcpServer({ pauseOnConnect: false, noDelay: true }, (socket) => {
    socket.on("error", () => socket.destroy());
    const connection = admit(socket, open, options);
    peek(socket, options.clock, (first) => {
      const isLink = first[0] === TLS_HANDSHAKE && offeredProtocols(first)[0]?.startsWith(LINK_PROTOCOL_PREFIX);
      if (isLink === true) passLink(connection, options);
      else route(socket, first[0] === TLS_HANDSHAKE ? secure : plain, first, options);
    });
  });
  await listen(front, options.port, options.host);
  if (!isLoopback(options.host ?? "")) await useSmallSegments(front).catch((error) => options.onLargeSegments?.(error));

  return {
    port: (front.address() as AddressInfo).port,
    async stop(graceMs) {
      const closed = new Promise<void>((resolve) => front.close(() => resolve()));
      plain.closeIdleConnections();
      secure.closeIdleConnections();
      for (const { socket, isLink } of open) if (isLink) socket.destroy();
      const cancel = options.clock.after(graceMs, () => {
        for (const { socket } of open) socket.destroy();
      });
      await closed;
      cancel();
      // These servers never listened. Closing them stops their timers for slow connections.
      plain.close();
      secure.close();
    },
  };
}

/**
 * Between two hosts with jumbo frames, a TLS ClientHello travels as one packet of more than 1,500 bytes. A narrower path
 * that sends no ICMP drops it silently. The kernel's MTU probing is off before a host has joined, and would take longer
 * than a handshake may.
 */
async function useSmallSegments(server: ReturnType<typeof createTcpServer>): Promise<void> {
  const { fd } = (server as unknown as { _handle: { fd: number } })._handle;
  (await loadSegmentSize()).limitSegmentSize(fd, SEGMENT_BYTES);
}

/** Marks a connection whose caller sent a valid token, so that it is kept at the connection limit. */
export function markProven(socket: Socket): void {
  const connection = connectionByTuple.get(fourTuple(socket));
  if (connection !== undefined) connection.isProven = true;
}

interface OpenConnection extends CountedConnection {
  readonly socket: Socket;
  isProven: boolean;
  isLink: boolean;
}

const connectionByTuple = new Map<string, OpenConnection>();

const HTTP_LIMITS = {
  headersTimeout: HEADERS_TIMEOUT_MS,
  requestTimeout: REQUEST_TIMEOUT_MS,
  connectionsCheckingInterval: 1_000,
  keepAliveTimeout: 5_000,
  maxHeaderSize: 16 * 1024,
  // RFC 9110 section 7.8: a server may ignore an upgrade. Java's client and `curl --http2` offer h2c with each request.
  shouldUpgradeCallback: ({ headers }: IncomingMessage) => /\bwebsocket\b/i.test(headers.upgrade ?? ""),
} as const;

function prepare(server: HttpServer, onUpgrade: ServerOptions["onUpgrade"]): void {
  server.on("upgrade", (request, socket, head) => {
    // Core limits the number of links that wait for their handshake, and the time they have.
    markProven(request.socket);
    onUpgrade(request, socket, head);
  });
  server.on("clientError", (_error, socket) => socket.destroy());
  server.on("tlsClientError", (_error, socket) => socket.destroy());
  // Node checks for slow requests only after "listening". These servers get their connections from `front` and never listen.
  server.emit("listening");
}

function admit(socket: Socket, open: Set<OpenConnection>, options: ServerOptions): OpenConnection {
  const source = sourceOf(plainAddress(socket.remoteAddress ?? ""));
  const connection: OpenConnection = { socket, source, isProven: false, isLink: false };
  const tuple = fourTuple(socket);
  connectionByTuple.set(tuple, connection);
  open.add(connection);
  socket.once("close", () => {
    open.delete(connection);
    if (connectionByTuple.get(tuple) === connection) connectionByTuple.delete(tuple);
  });
  const ending = connectionToEvict(open, options.memberCount?.());
  if (ending !== undefined) {
    open.delete(ending);
    ending.socket.destroy();
    options.onEvicted?.();
  }
  return connection;
}

/**
 * Calls `decide` with the first bytes, or for TLS with the whole first record. The socket is then paused, and the bytes
 * can be read again.
 */
function peek(socket: Socket, clock: Clock, decide: (first: Buffer) => void): void {
  const cancel = clock.after(FIRST_BYTE_TIMEOUT_MS, () => socket.destroy());
  socket.once("close", cancel);
  let first: Buffer = Buffer.alloc(0);
  const take = (chunk: Buffer): void => {
    first = first.length === 0 ? chunk : Buffer.concat([first, chunk]);
    if (first[0] === TLS_HANDSHAKE && first.length < firstRecordBytes(first)) return;
    cancel();
    socket.off("data", take).pause().unshift(first);
    decide(first);
  };
  socket.on("data", take);
}

function route(socket: Socket, server: HttpServer, first: Buffer, { allowPlain }: ServerOptions): void {
  if (first[0] !== TLS_HANDSHAKE && !allowPlain && !isLoopback(plainAddress(socket.remoteAddress ?? ""))) {
    // The caller might never close its half of the connection.
    socket.once("finish", () => socket.destroy());
    socket.end(PLAIN_REFUSED);
    return;
  }
  server.emit("connection", socket);
  process.nextTick(() => socket.resume());
}

/** Pipes a link to the data plane, whose own TLS authenticates the peer. */
function passLink(connection: OpenConnection, { clock, linkPort }: ServerOptions): void {
  const { socket, source } = connection;
  const port = linkPort?.();
  if (port === undefined) {
    socket.destroy();
    return;
  }
  connection.isLink = true;
  // The data plane limits handshakes per source address, so map each source to its own loopback address.
  const [high = 0, middle, low = 0] = createHash("sha256").update(source).digest();
  const localAddress = `127.${high | 0x80}.${middle}.${low & 0xfe}`;
  const inner = connect({ host: "127.0.0.1", port, localAddress, noDelay: true });
  const cancel = clock.after(LINK_PROVEN_AFTER_MS, () => {
    connection.isProven = true;
  });
  inner.on("error", () => socket.destroy());
  // The caller might never close its half of the connection.
  socket.once("finish", () => socket.destroy());
  socket.once("close", () => {
    cancel();
    inner.destroy();
  });
  socket.pipe(inner).pipe(socket);
}

const REFUSAL = JSON.stringify({ error: "plain HTTP works only from this host: use https://", code: "FORBIDDEN" });
const PLAIN_REFUSED = `HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: ${REFUSAL.length}\r\n\r\n${REFUSAL}`;

/** Identifies a connection by its addresses and ports, which a TLS socket shares with its TCP socket. */
function fourTuple({ localAddress, localPort, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${localPort} ${remoteAddress} ${remotePort}`;
}

function listen(server: ReturnType<typeof createTcpServer>, port: number, host: string | undefined): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once("error", (error: NodeJS.ErrnoException) =>
      reject(
        new Error(
          error.code === "EADDRINUSE"
            ? `port ${port} is in use: stop the program that listens on it, or set API_PORT`
            : error.message,
        ),
      ),
    );
    server.listen({ port, ...(host === undefined ? {} : { host }) }, () => resolve());
  });
}
