import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { networkInterfaces } from "node:os";
import type { Duplex } from "node:stream";
import { createSecureContext, type SecureContext, TLSSocket } from "node:tls";
import { type HostPort, hostPortText, parseHostPort } from "@arctic/controlplane/agent";
import {
  base64urlFromBytes,
  bytesFromBase64url,
  complaintOfVoucher,
  LIMITS,
  type LinkId,
  parseJson,
  type Voucher,
} from "@arctic/core";
import type { DialRequest, Transport as NodeTransport, TransportEvent } from "@arctic/core/host";
import type { UplinkObservation } from "@arctic/dataplane";
import { type ClientOptions, WebSocket, WebSocketServer } from "ws";
import type { Clock } from "../host/clock.ts";
import { isLoopback, plainAddress, resolvePermitted } from "./address.ts";
import { firstToConnect } from "./happy-eyeballs.ts";
import { Traffic } from "./traffic.ts";

/** If more bytes than this wait for a slow receiver, its link is dropped. Anti-entropy repairs the loss. */
const SEND_BUFFER_BYTES = 4 * 1024 * 1024;
const GOSSIP_PATH = "/v1/gossip";
const SUBPROTOCOL = "arctic.gossip.v1";
const DIAL_TIMEOUT_MS = 8_000;
const CLOSE_TIMEOUT_MS = 1_000;
/** If a name has several addresses, this many are raced. */
const DIAL_ADDRESSES = 3;

const WIRE_LIMITS = {
  perMessageDeflate: false,
  maxPayload: LIMITS.frameBytes,
  maxFragments: 64,
  maxBufferedChunks: 16_384,
  maxPendingAutoPongs: 16,
  closeTimeout: CLOSE_TIMEOUT_MS,
} as const;

/** A link that sends more pings than this in a window is dropped. */
const PINGS_PER_WINDOW = 30;
const PING_WINDOW_MS = 10_000;

const CHECK_ADDRESSES_EVERY_MS = 2_000;

/** Carries links between agents, and knows their remote addresses. */
export interface Transport extends NodeTransport {
  /** The address and port of a live link's other end. */
  remoteOf(link: LinkId): HostPort | undefined;
}

export interface WebSocketTransportOptions {
  readonly clock: Clock;
  readonly allowLoopback: boolean;
  /** Returns a new, unique id for each link. */
  readonly createLinkId: () => LinkId;
  /** The data plane's last report on this host's uplinks. */
  readonly uplinks?: () => readonly Pick<UplinkObservation, "addresses" | "carries" | "is_backup">[] | undefined;
}

/** Carries links as WebSockets over TLS 1.3. The API's server passes upgrade requests to `acceptUpgrade`. */
export class WebSocketTransport implements Transport {
  readonly traffic = new Traffic();
  readonly #options: WebSocketTransportOptions;
  readonly #socketByLink = new Map<LinkId, WebSocket>();
  readonly #tlsByLink = new Map<LinkId, TLSSocket>();
  readonly #dialling = new Set<AbortController>();
  readonly #server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    handleProtocols: (offered) => (offered.has(SUBPROTOCOL) ? SUBPROTOCOL : false),
    ...WIRE_LIMITS,
  });
  #listener: ((event: TransportEvent) => void) | undefined;
  /** The addresses of the uplinks that carried nothing at the last check. */
  #unused: readonly string[] = [];
  #cancelCheck: (() => void) | undefined;

  constructor(options: WebSocketTransportOptions) {
    this.#options = options;
  }

  start(listener: (event: TransportEvent) => void): void {
    this.#listener = listener;
    this.#cancelCheck = this.#options.clock.every(CHECK_ADDRESSES_EVERY_MS, () => this.#dropStranded());
  }

  dial(request: DialRequest): void {
    const abort = new AbortController();
    this.#dialling.add(abort);
    void this.#open(request, abort.signal)
      .then((socket) => this.#adoptDialled(socket, request))
      .catch((error: unknown) => this.#emit({ type: "dial_failed", dial: request.dial, reason: reasonOf(error) }))
      .finally(() => this.#dialling.delete(abort));
  }

  send(link: LinkId, text: string): void {
    const socket = this.#socketByLink.get(link);
    if (socket === undefined || socket.readyState !== WebSocket.OPEN) return;
    const bytes = Buffer.byteLength(text);
    if (socket.bufferedAmount + bytes > SEND_BUFFER_BYTES) {
      this.traffic.overflowed();
      socket.terminate();
      return;
    }
    socket.send(text, () => undefined);
    this.traffic.sent(link, bytes);
  }

  close(link: LinkId): void {
    const socket = this.#socketByLink.get(link);
    if (socket === undefined) return;
    socket.removeAllListeners("message");
    socket.on("message", () => undefined);
    socket.close(1000);
  }

  remoteOf(link: LinkId): HostPort | undefined {
    const { remoteAddress, remotePort } = this.#tlsByLink.get(link) ?? {};
    return remoteAddress === undefined || remotePort === undefined
      ? undefined
      : { host: plainAddress(remoteAddress), port: remotePort };
  }

  stop(): void {
    this.#listener = undefined;
    this.#cancelCheck?.();
    for (const abort of this.#dialling) abort.abort();
    for (const socket of this.#socketByLink.values()) socket.terminate();
    this.#socketByLink.clear();
  }

  acceptUpgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    const refusal = this.#refusalOf(request, socket);
    if (refusal !== undefined) {
      socket.on("error", () => undefined);
      // The client might never close its half of the connection.
      socket.once("finish", () => socket.destroy());
      socket.end(`HTTP/1.1 ${refusal}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`);
      return;
    }
    const tls = socket as TLSSocket;
    const binding = channelBinding(tls);
    const remoteHost = plainAddress(tls.remoteAddress ?? "");
    const voucher = voucherFromHeaders(request.headers);
    this.#server.handleUpgrade(request, socket, head, (opened) => {
      const link = this.#adopt(opened, tls);
      this.#emit({
        type: "opened",
        direction: "in",
        link,
        binding,
        remoteHost,
        ...(voucher === undefined ? {} : { voucher }),
      });
    });
  }

  #refusalOf(request: IncomingMessage, socket: Duplex): string | undefined {
    if (this.#listener === undefined) return "503 Service Unavailable";
    if (!(socket instanceof TLSSocket)) return "426 Upgrade Required";
    if (request.url !== GOSSIP_PATH) return "404 Not Found";
    // Refuse links on an unused backup uplink, so that it stays idle. The peer then tries this host's other addresses.
    if (this.#unusedAddresses(true).includes(plainAddress(socket.localAddress ?? ""))) return "503 Service Unavailable";
    // Only browsers send an Origin, and web pages may not open links.
    if (request.headers.origin !== undefined) return "403 Forbidden";
    const offered = String(request.headers["sec-websocket-protocol"] ?? "").split(/\s*,\s*/);
    return offered.includes(SUBPROTOCOL) ? undefined : "400 Bad Request";
  }

  async #open(request: DialRequest, stopped: AbortSignal): Promise<DialledSocket> {
    const target = parseHostPort(request.address);
    if (target === undefined) throw new Error(`${request.address} is not host:port`);
    const hosts = await resolvePermitted(target.host, this.#options.allowLoopback);
    const attempts = hosts
      .slice(0, DIAL_ADDRESSES)
      .map((host) => (signal: AbortSignal) => connect(hostPortText({ host, port: target.port }), request, signal));
    return firstToConnect(attempts, this.#options.clock, stopped);
  }

  #adoptDialled({ socket, tls }: DialledSocket, request: DialRequest): void {
    if (this.#listener === undefined) {
      socket.terminate();
      return;
    }
    const binding = channelBinding(tls);
    const link = this.#adopt(socket, tls);
    socket.resume();
    this.#emit({ type: "opened", direction: "out", link, binding, dial: request.dial, address: request.address });
  }

  /**
   * Drops links from addresses that this host no longer has, or whose uplink went out of use. TCP would take minutes to
   * notice.
   */
  #dropStranded(): void {
    const own = new Set(Object.values(networkInterfaces()).flatMap((all) => (all ?? []).map(({ address }) => address)));
    const unused = this.#unusedAddresses(false);
    for (const address of unused) if (!this.#unused.includes(address)) own.delete(address);
    this.#unused = unused;
    for (const [link, { localAddress }] of this.#tlsByLink) {
      const address = plainAddress(localAddress ?? "");
      if (address !== "" && !own.has(address) && !isLoopback(address)) this.#socketByLink.get(link)?.terminate();
    }
  }

  /** Returns the addresses of the uplinks that carry nothing while another uplink works. */
  #unusedAddresses(ofBackupsOnly: boolean): string[] {
    const uplinks = this.#options.uplinks?.() ?? [];
    const unused = uplinks.filter(({ carries }) => carries === "nothing");
    if (unused.length === uplinks.length) return [];
    return unused.flatMap(({ is_backup, addresses }) => (ofBackupsOnly && !is_backup ? [] : addresses));
  }

  #adopt(socket: WebSocket, tls: TLSSocket): LinkId {
    const link = this.#options.createLinkId();
    this.#socketByLink.set(link, socket);
    this.#tlsByLink.set(link, tls);
    this.traffic.opened(link);
    let pings = 0;
    let windowAt = this.#options.clock.elapsedMs();
    socket.on("message", (data, isBinary) => {
      if (isBinary) {
        socket.close(1003);
        return;
      }
      const text = data.toString();
      this.traffic.received(link, "length" in data ? data.length : data.byteLength);
      this.#emit({ type: "received", link, text });
    });
    socket.on("ping", () => {
      const now = this.#options.clock.elapsedMs();
      if (now - windowAt > PING_WINDOW_MS) {
        windowAt = now;
        pings = 0;
      }
      pings += 1;
      if (pings > PINGS_PER_WINDOW) socket.terminate();
    });
    socket.on("error", () => socket.terminate());
    socket.on("close", () => {
      this.traffic.closed(link);
      this.#tlsByLink.delete(link);
      if (this.#socketByLink.delete(link)) this.#emit({ type: "closed", link });
    });
    return link;
  }

  #emit(event: TransportEvent): void {
    this.#listener?.(event);
  }
}

const EXPORTER_LABEL = "EXPORTER-arctic-gossip-v1";

/** 32 bytes that only the two ends of this TLS connection can compute (RFC 8446 section 7.5). */
function channelBinding(socket: TLSSocket): Uint8Array {
  return new Uint8Array(socket.exportKeyingMaterial(32, EXPORTER_LABEL, Buffer.alloc(0)));
}

/** Shared by all dials, because creating a TLS context is expensive. */
const DIALLING = createSecureContext({ minVersion: "TLSv1.3" });

interface DialledSocket {
  readonly socket: WebSocket;
  readonly tls: TLSSocket;
}

function connect(hostPort: string, request: DialRequest, stopped: AbortSignal): Promise<DialledSocket> {
  const options: ClientOptions & { readonly secureContext: SecureContext } = {
    ...WIRE_LIMITS,
    handshakeTimeout: DIAL_TIMEOUT_MS,
    followRedirects: false,
    secureContext: DIALLING,
    // The certificate is self-signed. Core's handshake authenticates the peer and is bound to this TLS connection.
    rejectUnauthorized: false,
    headers: headersFromVoucher(request.voucher),
  };
  return new Promise((resolve, reject) => {
    // ws's errors have no code for a timeout or an unexpected response, so detect both by their events.
    const socket = new WebSocket(`wss://${hostPort}${GOSSIP_PATH}`, SUBPROTOCOL, {
      ...options,
      finishRequest: (upgrade) =>
        upgrade.prependListener("timeout", () => reject(new Error("no answer in time"))).end(),
    });
    socket.once("unexpected-response", () => {
      reject(new Error("the server there does not accept links from Arctic agents"));
      socket.terminate();
    });
    const onStop = () => socket.terminate();
    stopped.addEventListener("abort", onStop, { once: true });
    let tls: TLSSocket | undefined;
    socket.on("upgrade", (response) => {
      if (response.socket instanceof TLSSocket) tls = response.socket;
    });
    socket.once("open", () => {
      stopped.removeEventListener("abort", onStop);
      // Frames must wait until the link has its listeners.
      socket.pause();
      if (tls === undefined) reject(new Error("the connection is not TLS"));
      else resolve({ socket, tls });
    });
    socket.on("error", (error) => reject(error));
    socket.once("close", () => reject(new Error("the connection was closed during setup")));
  });
}

/** Returns a human-readable reason for a failed dial. It never quotes the other side's response. */
function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return "unknown";
  const code = (error as NodeJS.ErrnoException).code;
  if (code === "ECONNREFUSED") return "nothing listens there (connection refused)";
  if (code === "ETIMEDOUT" || code === "EHOSTUNREACH" || code === "ENETUNREACH") return "the address cannot be reached";
  if (code === "ECONNRESET") return "the connection was reset";
  return code === undefined ? error.message : `the connection failed (${code})`;
}

/** Returns the headers in which a joining peer sends its voucher with the upgrade request. */
function headersFromVoucher(voucher: Voucher | undefined): Record<string, string> {
  if (voucher === undefined) return {};
  const text = base64urlFromBytes(Buffer.from(JSON.stringify(voucher), "utf8"));
  return { "x-voucher": text, "x-voucher-from": voucher.signer };
}

/** Returns the voucher in the headers, or `undefined` if it is missing or malformed. Core verifies it. */
function voucherFromHeaders(headers: IncomingHttpHeaders): Voucher | undefined {
  const text = headers["x-voucher"];
  const from = headers["x-voucher-from"];
  if (typeof text !== "string" || text.length > MAX_HEADER_CHARS) return undefined;
  const bytes = bytesFromBase64url(text);
  if (bytes === undefined) return undefined;
  try {
    const value: unknown = parseJson(bytes);
    if (complaintOfVoucher(value) !== undefined) return undefined;
    const voucher = value as Voucher;
    return voucher.signer === from ? voucher : undefined;
  } catch {
    return undefined;
  }
}

const MAX_HEADER_CHARS = 4096;
