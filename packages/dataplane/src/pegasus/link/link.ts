import type { TLSSocket } from "node:tls";
import { ProtocolError } from "../flows/frame.ts";
import { QueueDrain } from "../flows/queue-drain.ts";
import { fingerprintOf } from "./certificate.ts";
import { fdOf, readInto } from "./node-internals.ts";
import { limitRate, limitUnsent, measurePath, type PathMeasure, tuneLinkSocket } from "./socket.ts";

/** An authenticated TLS connection between two Pegasus workers, and its settings. */

/** The protocol's name and version. Both sides must agree on it during the handshake (ALPN). */
export const LINK_PROTOCOL = "arctic-pegasus/2";
/**
 * The protocol of a reverse link: the side that was dialled uses it as if it had dialled. So a host behind NAT can be
 * reached.
 */
export const REVERSE_PROTOCOL = "arctic-pegasus-reverse/2";

/** TLS settings of both sides. Certificates are self-signed and compared by hash, so Node does not verify a chain. */
export const LINK_TLS = {
  minVersion: "TLSv1.3",
  maxVersion: "TLSv1.3",
  ciphers: "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256",
  rejectUnauthorized: false,
} as const;

const KEEP_ALIVE_MS = 5_000;
/** TCP closes a link if the other side acknowledges nothing for this long. Its channel continues over the next link. */
const USER_TIMEOUT_MS = 8_000;
/** The kernel accepts no more if it holds this many unsent bytes. A small request waits behind them. */
const UNSENT_BYTES = 256 * 1024;
/** The same for links without small requests: what the link sends in a round trip, within bounds. */
const MIN_UNSENT_BULK_MS = 15;
const MAX_UNSENT_BULK_MS = 50;
const MIN_UNSENT_BULK_BYTES = 32 * 1024;
const MAX_UNSENT_BULK_BYTES = 2 * 1024 * 1024;
const ADAPT_EVERY_MS = 10;
/** The most bytes of one write. */
const WRITE_BYTES = 256 * 1024;

/** Shared by all direct links: each read is processed before the next one. It holds one TLS record. */
const readBuffer = Buffer.allocUnsafeSlow(16 * 1024);

/** A guess that lets receive windows grow enough for two long paths. */
const RELAYED_ROUND_TRIP_MS = 100;

export interface LinkOptions {
  readonly socket: TLSSocket;
  /** Fingerprint of the certificate that the other side proved. */
  readonly fingerprint: string;
  /** Length of the other side's first message: the preface, or the reply to it. */
  readonly prefaceBytes: number;
  /** Returns the function that receives the bytes after the preface. @throws ProtocolError */
  readonly onPreface: (preface: Buffer, link: PegasusLink) => Receiver;
  readonly onClosed: (link: PegasusLink, reason: string) => void;
}

/** Receives bytes from the link, whose memory is then used again. @throws ProtocolError if the other side broke the protocol. */
export type Receiver = (chunk: Buffer) => void;

/**
 * The SHA-256 of the certificate that the other side proved in this handshake. Undefined if it proved none, speaks
 * another protocol or resumed an earlier TLS session.
 */
export function provenFingerprint(socket: TLSSocket): string | undefined {
  const isOurs = socket.alpnProtocol === LINK_PROTOCOL || socket.alpnProtocol === REVERSE_PROTOCOL;
  if (!isOurs || socket.isSessionReused()) return undefined;
  const certificate = socket.getPeerX509Certificate();
  return certificate === undefined ? undefined : fingerprintOf(certificate.raw);
}

export class PegasusLink {
  readonly fingerprint: string;
  /** Whether the link runs over a relay. The kernel then knows nothing of its path. */
  readonly isRelayed: boolean;
  readonly #options: LinkOptions;
  readonly #socket: TLSSocket;
  #preface: Buffer = Buffer.alloc(0);
  #receiver: Receiver = (chunk) => this.#receivePreface(chunk);
  #carriesBulk = false;
  #unsentBytes = UNSENT_BYTES;
  #writeBytes = WRITE_BYTES;
  readonly #drain = new QueueDrain();
  #maxBytesPerMs: number | undefined;
  #adaptedAt = 0;
  #isClosed = false;

  /** Takes over an authenticated socket that nothing has read from yet. */
  constructor(options: LinkOptions) {
    this.fingerprint = options.fingerprint;
    this.#options = options;
    this.#socket = options.socket;
    this.isRelayed = fdOf(options.socket) === undefined;
    this.#listen();
  }

  /** Round-trip time of the path, as the kernel measured it. */
  get roundTripMs(): number {
    return this.isRelayed ? RELAYED_ROUND_TRIP_MS : (measurePath(this.#socket)?.roundTripMs ?? 0);
  }

  /** The segments that it has sent, and how many of them again. */
  get segments(): PathMeasure["segments"] {
    return measurePath(this.#socket)?.segments ?? { sent: 0, resent: 0 };
  }

  /**
   * The most bytes to write now. Bulk data is striped over several links, and bytes queued in a slow one delay the data
   * of the others.
   */
  get writeBytes(): number {
    return this.#writeBytes;
  }

  /** Adapts the link to bulk data. Small requests must use another link. */
  carryBulk(): void {
    this.#carriesBulk = true;
    this.#adapt();
  }

  /** Calls `written` when the kernel has accepted the bytes, which must not change before. */
  write(bytes: Buffer, written: () => void = () => {}): void {
    if (this.#carriesBulk && performance.now() - this.#adaptedAt > ADAPT_EVERY_MS) this.#adapt();
    this.#socket.write(bytes, (error) => {
      if (!error) written();
    });
  }

  close(reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#socket.destroy();
    this.#options.onClosed(this, reason);
  }

  /** Ends this side's direction after the written bytes. */
  end(): void {
    this.#socket.end();
  }

  #listen(): void {
    const socket = this.#socket;
    socket.setNoDelay(true);
    socket.setKeepAlive(true, KEEP_ALIVE_MS);
    tuneLinkSocket(socket, USER_TIMEOUT_MS);
    limitUnsent(socket, this.#unsentBytes);
    socket.on("error", (error) => this.close(error.message));
    socket.on("end", () => this.close("the other side closed it"));
    socket.on("close", () => this.close("it was closed"));
    // Bytes that Node has already buffered still arrive as events.
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
    // A relayed link reads while the link that carries it still uses the buffer.
    if (this.isRelayed) return;
    readInto(socket, {
      buffer: readBuffer,
      callback: (length) => {
        this.#receive(readBuffer.subarray(0, length));
        return true;
      },
    });
  }

  #adapt(): void {
    this.#adaptedAt = performance.now();
    const path = measurePath(this.#socket);
    if (path === undefined) return;
    const most = this.#drain.limit(path, this.#adaptedAt);
    if (most !== this.#maxBytesPerMs) limitRate(this.#socket, most);
    this.#maxBytesPerMs = most;
    this.#adaptUnsent(path);
  }

  /** Lets the kernel hold as many unsent bytes as the link sends while a busy host runs this process late. */
  #adaptUnsent(path: PathMeasure): void {
    const ms = Math.min(MAX_UNSENT_BULK_MS, Math.max(MIN_UNSENT_BULK_MS, path.roundTripMs));
    const wanted = Math.max(MIN_UNSENT_BULK_BYTES, Math.round(path.bytesPerMs * ms));
    const bytes = Math.min(MAX_UNSENT_BULK_BYTES, wanted);
    if (Math.abs(bytes - this.#unsentBytes) < this.#unsentBytes / 4) return;
    this.#unsentBytes = bytes;
    this.#writeBytes = Math.min(WRITE_BYTES, Math.floor(bytes / 2));
    limitUnsent(this.#socket, bytes);
  }

  #receive(chunk: Buffer): void {
    if (this.#isClosed) return;
    try {
      this.#receiver(chunk);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.close(`the other side broke the protocol: ${error.message}`);
    }
  }

  #receivePreface(chunk: Buffer): void {
    const bytes = Buffer.concat([this.#preface, chunk]);
    const { prefaceBytes, onPreface } = this.#options;
    this.#preface = bytes;
    if (bytes.length < prefaceBytes) return;
    this.#receiver = onPreface(bytes.subarray(0, prefaceBytes), this);
    if (bytes.length > prefaceBytes) this.#receive(bytes.subarray(prefaceBytes));
  }
}
