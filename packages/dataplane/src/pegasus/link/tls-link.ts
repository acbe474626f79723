import type { TLSSocket } from "node:tls";
import { SHORTEST_PATH_MS, TLS_LINK_TIMING } from "../../base/timing/pegasus.ts";
import type { LinkSample } from "../../plan/contract/loss-repair.ts";
import type { PeerLink, Receiver } from "../flows/lane.ts";
import * as TIMERS from "../flows/timers.ts";
import { ProtocolError } from "../frames/frame.ts";
import type { LinkHandlers } from "../peers/network.ts";
import type { PathRate } from "./congestion/path-rate.ts";
import { SmallFlowsControl } from "./congestion/small-flows.ts";
import { LinkControl } from "./link-control.ts";
import { TrafficCounter } from "./link-traffic.ts";
import { fdOf, readInto } from "./node-internals.ts";
import { pathRateOf } from "./path-rates.ts";
import { limitUnsent, restartBbr, tuneLinkSocket } from "./socket.ts";
import type { SocketKeepalive } from "./socket-keepalive.ts";
import { measurePath, type PathMeasure } from "./tcp-info.ts";

/** An authenticated TLS connection between two Pegasus workers, and its settings. */

const MIN_UNSENT_BYTES = 32 * 1024;
const MAX_UNSENT_BYTES = 2 * 1024 * 1024;
/** The maximum size of one write. */
const WRITE_BYTES = 256 * 1024;

/** Shared by all direct links: each read is processed before the next read. The buffer holds one TLS record. */
const readBuffer = Buffer.allocUnsafeSlow(16 * 1024);

/** The direct links that have written since their last sample, or still wait for acknowledgements. */
const busyLinks = new Set<TlsLink>();

export function takeLinkSamples(): LinkSample[] {
  return [...busyLinks].flatMap((link) => link.takeSample() ?? []);
}

/** Makes the busy bulk links to the peers with these certificates keep the path's queue short, for the next few seconds. */
export function yieldToward(fingerprints: readonly string[]): void {
  for (const link of busyLinks) if (fingerprints.includes(link.fingerprint)) link.yieldToInteractive();
}

export interface LinkOptions extends LinkHandlers {
  readonly socket: TLSSocket;
  /** The fingerprint of the certificate with which the other side authenticated. */
  readonly fingerprint: string;
  readonly keepalive: Pick<SocketKeepalive, "beforeWrite"> | undefined;
}

export class TlsLink implements PeerLink {
  readonly fingerprint: string;
  readonly localAddress: string | undefined;
  readonly remoteAddress: string | undefined;
  /** Whether the link runs over a relay. The kernel then knows nothing of its path. */
  readonly isRelayed: boolean;
  readonly traffic: TrafficCounter;
  readonly isIndirect: boolean;
  readonly #options: LinkOptions;
  readonly #socket: TLSSocket;
  #preface: Buffer = Buffer.alloc(0);
  #receiver: Receiver = (chunk) => this.#receivePreface(chunk);
  #unsentBytes = 0;
  #writeBytes = MIN_UNSENT_BYTES / 2;
  #adaptedAt = 0;
  /** Both are undefined if the kernel knows nothing of the path. */
  readonly #rate: PathRate | undefined;
  readonly #control: LinkControl | undefined;
  /** Present if the link carries small flows. */
  #smallFlows: SmallFlowsControl | undefined;
  #leastRoundTripMs = 0;
  /** The activity since the last sample: the bytes written, and whether any had to wait. */
  #sampled = { bytes: 0, isBacklogged: false };
  /** The kernel's counts of segments at the last sample. */
  #counted = { delivered: 0, resent: 0, duplicated: 0 };
  #isClosed = false;

  /** Takes over an authenticated socket that nothing has read from yet. */
  constructor(options: LinkOptions) {
    this.fingerprint = options.fingerprint;
    this.traffic = new TrafficCounter(options.fingerprint);
    this.#options = options;
    this.#socket = options.socket;
    this.isRelayed = fdOf(options.socket) === undefined;
    this.isIndirect = this.isRelayed || isForwardedByAgent(options.socket);
    this.localAddress = withoutMapping(options.socket.localAddress);
    this.remoteAddress = withoutMapping(options.socket.remoteAddress);
    if (this.isRelayed) this.#writeBytes = WRITE_BYTES;
    this.#rate = this.#findRate();
    this.#control = this.#rate && new LinkControl(this.#socket, this.#rate);
    this.#listen();
  }

  get bytesPerMs(): number {
    return this.#rate?.bytesPerMs ?? Number.POSITIVE_INFINITY;
  }

  /** Round-trip time of the path, as the kernel measured it. */
  get roundTripMs(): number {
    return this.isIndirect ? TLS_LINK_TIMING.indirectRoundTripMs : (measurePath(this.#socket)?.roundTripMs ?? 0);
  }

  get segments(): PathMeasure["segments"] {
    return measurePath(this.#socket)?.segments ?? { sent: 0, resent: 0 };
  }

  get hasLostPackets(): boolean {
    const path = measurePath(this.#socket);
    return path !== undefined && path.segments.resent + path.receivedOutOfOrder > 0;
  }

  /** The maximum number of bytes to write now. Data that waits in the kernel delays all flows behind it. */
  get writeBytes(): number {
    return Math.min(this.#writeBytes, this.#control?.roomBytes ?? Number.POSITIVE_INFINITY);
  }

  /** Leaves one segment to the headers of TLS and of the frames. */
  get roomBytes(): number {
    const path = this.isIndirect ? undefined : measurePath(this.#socket);
    if (path === undefined) return Number.POSITIVE_INFINITY;
    const windowBytes = this.#smallFlows?.windowBytes(path, this.#rate?.state) ?? path.windowBytes;
    return windowBytes - path.inFlightBytes - path.unsentBytes - path.segmentBytes;
  }

  /** Calls `written` when the link can accept the next write. The bytes must not change until then. */
  write(bytes: Buffer, written: () => void = () => {}): void {
    if (performance.now() - this.#adaptedAt > TIMERS.adaptLinkEveryMs) this.#adapt(bytes.length);
    this.#sampled.bytes += bytes.length;
    busyLinks.add(this);
    this.#options.keepalive?.beforeWrite();
    const path = this.#smallFlows && this.#leastRoundTripMs >= SHORTEST_PATH_MS ? measurePath(this.#socket) : undefined;
    if (path && this.#smallFlows?.takeBurst(bytes.length, path, performance.now())) restartBbr(this.#socket);
    this.#socket.write(bytes, (error) => {
      if (error) return;
      if (this.#control === undefined) written();
      else this.#control.pass(written);
    });
  }

  carrySmallFlows(): void {
    this.#smallFlows = new SmallFlowsControl();
    this.#control?.carrySmallFlows();
  }

  yieldToInteractive(): void {
    this.#control?.yieldToInteractive();
  }

  /** Undefined if the kernel knows nothing of the path. */
  takeSample(): LinkSample | undefined {
    const path = this.isIndirect ? undefined : measurePath(this.#socket);
    if (path?.isIdle !== false) busyLinks.delete(this);
    if (path === undefined || this.remoteAddress === undefined) return undefined;
    const { bytes, isBacklogged } = this.#sampled;
    this.#sampled = { bytes: 0, isBacklogged: false };
    const before = this.#counted;
    const counted = {
      delivered: path.deliveredSegments,
      resent: path.segments.resent,
      duplicated: path.duplicatedSegments,
    };
    this.#counted = counted;
    const rate = this.#rate?.state;
    return {
      fingerprint: this.fingerprint,
      address: withoutZone(this.remoteAddress),
      bytes,
      roundTripMs: path.roundTripMs,
      baseMs: path.leastRoundTripMs,
      segmentBytes: path.segmentBytes,
      carriesSmallFlows: this.#smallFlows !== undefined,
      delivered: Math.max(0, counted.delivered - before.delivered),
      resent: Math.max(0, counted.resent - before.resent),
      duplicated: Math.max(0, counted.duplicated - before.duplicated),
      isBacklogged: isBacklogged || path.unsentBytes > 0 || this.#control?.isHolding === true,
      rate: rate && { localAddress: this.localAddress ?? "", bytesPerMs: rate.bytesPerMs, isLimit: rate.isLimit },
    };
  }

  close(reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#socket.destroy();
    this.#options.onClosed(reason);
  }

  end(): void {
    this.#socket.end();
  }

  #listen(): void {
    const socket = this.#socket;
    socket.setNoDelay(true);
    tuneLinkSocket(socket);
    socket.on("error", (error) => this.close(error.message));
    socket.on("end", () => this.close("the other side closed it"));
    socket.on("close", () => this.close("it was closed"));
    // Bytes that Node has already buffered still arrive as events.
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
    // A relayed link cannot share `readBuffer`, because it reads while the link that carries it still uses the buffer.
    if (this.isRelayed) return;
    readInto(socket, {
      buffer: readBuffer,
      callback: (length) => {
        this.#receive(readBuffer.subarray(0, length));
        return true;
      },
    });
  }

  /** Sizes the kernel's unsent data so that the link keeps sending if a busy host schedules this process late. */
  #adapt(writeBytes: number): void {
    this.#adaptedAt = performance.now();
    const path = measurePath(this.#socket);
    if (path === undefined) return;
    this.#leastRoundTripMs = path.leastRoundTripMs;
    this.#sampled.isBacklogged ||= path.unsentBytes > 0;
    this.#control?.adapt(path, this.#adaptedAt, writeBytes);
    const ms = Math.min(TLS_LINK_TIMING.maxUnsentMs, Math.max(TLS_LINK_TIMING.minUnsentMs, path.roundTripMs));
    const bytes = Math.min(MAX_UNSENT_BYTES, Math.max(MIN_UNSENT_BYTES, Math.round(path.bytesPerMs * ms)));
    if (Math.abs(bytes - this.#unsentBytes) < this.#unsentBytes / 4) return;
    this.#unsentBytes = bytes;
    this.#writeBytes = Math.min(WRITE_BYTES, Math.floor(bytes / 2));
    limitUnsent(this.#socket, bytes);
  }

  #findRate(): PathRate | undefined {
    const { fingerprint, localAddress, remoteAddress } = this;
    const path = this.isIndirect ? undefined : measurePath(this.#socket);
    if (path === undefined || localAddress === undefined || remoteAddress === undefined) return undefined;
    const rate = pathRateOf({ fingerprint, localAddress, address: withoutZone(remoteAddress) });
    rate.confirm(path.leastRoundTripMs);
    return rate;
  }

  #receive(chunk: Buffer): void {
    if (this.#isClosed) return;
    try {
      this.#receiver(chunk);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.close(`the other side violated the protocol: ${error.message}`);
    }
  }

  #receivePreface(chunk: Buffer): void {
    const bytes = Buffer.concat([this.#preface, chunk]);
    const { prefaceBytes, onPreface } = this.#options;
    this.#preface = bytes;
    if (bytes.length < prefaceBytes) return;
    this.#receiver = onPreface(bytes.subarray(0, prefaceBytes));
    if (bytes.length > prefaceBytes) this.#receive(bytes.subarray(prefaceBytes));
  }
}

/** The agent forwards links from its own port to the loopback address. */
export const isForwardedByAgent = ({ localAddress }: TLSSocket): boolean =>
  withoutMapping(localAddress) === "127.0.0.1";

const withoutZone = (address: string): string => address.replace(/%.*/, "");

/** A dual-stack listener reports IPv4 addresses as IPv4-mapped IPv6 addresses. Returns the plain form. */
const withoutMapping = (address: string | undefined): string | undefined => address?.replace(/^::ffff:(?=\d+\.)/, "");
