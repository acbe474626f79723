import { libc, SOL_SOCKET } from "../../base/linux/libc.ts";
import { RECEIVE_BUFFER_TIMING } from "../../base/timing/pegasus.ts";
import { minRoundTripMs, setOption } from "./lan-socket.ts";

/**
 * Fits the kernel's receive buffer of a connection to a client or a server to the rate at which its bytes can leave. A
 * sender enlarges its own buffer with every window that it is offered, and would finish long before its data has crossed
 * a slow path. So a connection starts with a small window.
 *
 * The buffer's free space backs the window that TCP has advertised, so it must not be taken away (RFC 9293, section 3.8.6).
 * Otherwise the kernel drops data inside the window while the reader pauses. The sender then backs off exponentially, and stays
 * silent long after the pause. So a buffer grows at once, but shrinks only by the space that the next read frees.
 */
export class ReceiveBuffer {
  readonly #fd: number;
  readonly #drainRate: () => number;
  /** The rate for which the size was chosen. Undefined while the buffer has its first size. */
  #bytesPerMs: number | undefined;
  #readBytes = 0;
  /** The SO_RCVBUF value that the buffer still has to shrink to. */
  #shrinkTo: number | undefined;

  /** @param drainRate see {@link drainRateOf}. */
  constructor(fd: number, drainRate: () => number) {
    this.#fd = fd;
    this.#drainRate = drainRate;
  }

  /** The most to read now. A larger read would make the kernel enlarge a buffer whose size is not chosen yet. */
  get readBytes(): number {
    return this.#bytesPerMs === undefined ? UNTUNED_BYTES - this.#readBytes : Number.POSITIVE_INFINITY;
  }

  /** Chooses the size after the first few kilobytes, when the round trip is better known, and if the rate has changed. */
  afterRead(bytes: number): void {
    const wasShort = this.#readBytes <= SHORT_FLOW_BYTES;
    this.#readBytes += bytes;
    if (this.#readBytes < UNTUNED_BYTES) return;
    const rate = Math.min(this.#drainRate(), FULL_SIZE_BYTES_PER_MS);
    const hasChanged = this.#bytesPerMs === undefined || Math.abs(rate - this.#bytesPerMs) > this.#bytesPerMs / 4;
    if (hasChanged || (wasShort && this.#readBytes > SHORT_FLOW_BYTES)) this.#chooseSize(rate);
  }

  /** Shrinks a buffer that is too large. The caller must then read from the socket, with room for `readBytes`. */
  beforeResume(readBytes: number): void {
    if (this.#shrinkTo === undefined) return;
    const fd = this.#fd;
    const { used, size } = memoryOf(fd);
    const freed = used <= readBytes ? used : readBytes - MAX_PACKET_BYTES;
    const bytes = Math.max(this.#shrinkTo, Math.ceil((size - freed) / 2));
    // Skip a value above `MAX_RECEIVE_BYTES`: the kernel may clamp it to `rmem_max`, which would shrink the buffer too
    // much at once.
    if (freed <= 0 || bytes > MAX_RECEIVE_BYTES) return;
    setOption(fd, SOL_SOCKET, SO_RCVBUF, bytes);
    if (bytes === this.#shrinkTo) this.#shrinkTo = undefined;
  }

  #chooseSize(bytesPerMs: number): void {
    this.#bytesPerMs = bytesPerMs;
    this.#shrinkTo = undefined;
    const fd = this.#fd;
    const roundTripMs = minRoundTripMs(fd);
    if (roundTripMs === undefined) return;
    const bytes = receiveBufferBytes(roundTripMs, bytesPerMs);
    if (bytes === undefined) {
      setOption(fd, SOL_SOCKET, SO_BUF_LOCK, 0);
      return;
    }
    // Either option stops the kernel from enlarging the buffer.
    const safeBytes = Math.max(bytes, Math.ceil(memoryOf(fd).size / 2));
    if (safeBytes <= MAX_RECEIVE_BYTES) setOption(fd, SOL_SOCKET, SO_RCVBUF, safeBytes);
    else setOption(fd, SOL_SOCKET, SO_BUF_LOCK, SOCK_RCVBUF_LOCK);
    // The window stays below the first buffer's size until its clamp is raised too.
    setOption(fd, IPPROTO_TCP, TCP_WINDOW_CLAMP, 2 * safeBytes);
    if (safeBytes > bytes) this.#shrinkTo = bytes;
  }
}

/**
 * Gives a listener, or a socket that has not connected yet, a small first window. Does nothing before Linux 5.14, where
 * the window could never grow beyond 64 KiB afterwards.
 */
export function startSmall(fd: number): void {
  canUnlock ??= setOption(fd, SOL_SOCKET, SO_BUF_LOCK, 0);
  if (!canUnlock) return;
  setOption(fd, SOL_SOCKET, SO_RCVBUF, FIRST_RECEIVE_BYTES);
  // With a locked buffer, the handshake would choose the smallest window scale.
  setOption(fd, SOL_SOCKET, SO_BUF_LOCK, 0);
}

/** The rate for which {@link ReceiveBuffer} sizes a buffer: the flow's share of its path, or its service's limit. */
export function drainRateOf(pathBytesPerMs = Number.POSITIVE_INFINITY, limitBps = 0): number {
  const ofPath = Math.max(pathBytesPerMs, FIRST_RECEIVE_BYTES / RECEIVE_BUFFER_TIMING.queueMs);
  return limitBps > 0 ? Math.min(ofPath, limitBps / 8000) : ofPath;
}

/** Whether a connection at this rate needs less than the largest buffer. */
export const isSlow = (bytesPerMs: number): boolean => bytesPerMs < FULL_SIZE_BYTES_PER_MS;

let canUnlock: boolean | undefined;

/** Room for TCP's initial window of ten segments (RFC 6928). */
const FIRST_RECEIVE_BYTES = 16 * 1024;
/** The kernel's tuning begins after about ten segments. Most connections end before, and need no system call here. */
const UNTUNED_BYTES = 8 * 1024;
/**
 * Until this many bytes are read, the size is based on the handshake's round trip, which may include the time for ARP.
 */
const SHORT_FLOW_BYTES = 64 * 1024;
/** The kernel frees a packet when all of it is read. GRO merges packets up to this size. */
const MAX_PACKET_BYTES = 64 * 1024;
/** The largest size that Linux allows by default (`rmem_max`). Linux doubles each size for its own bookkeeping. */
const MAX_RECEIVE_BYTES = 208 * 1024;
const MIN_RECEIVE_BYTES = 4 * 1024;
/** From this rate on, the rate does not limit the buffer. */
const FULL_SIZE_BYTES_PER_MS = MAX_RECEIVE_BYTES / RECEIVE_BUFFER_TIMING.queueMs;

/**
 * The buffer size that a sender needs to keep its rate. Anything more would only add queueing delay. Undefined for a
 * distant, fast sender, whose buffer the kernel has to tune.
 */
function receiveBufferBytes(roundTripMs: number, bytesPerMs: number): number | undefined {
  const forRate = Math.ceil(bytesPerMs * (RECEIVE_BUFFER_TIMING.queueMs + 2 * roundTripMs));
  if (forRate < MAX_RECEIVE_BYTES) return Math.max(MIN_RECEIVE_BYTES, forRate);
  return roundTripMs <= RECEIVE_BUFFER_TIMING.nearMs ? MAX_RECEIVE_BYTES : undefined;
}

/** The size of a receive buffer and the bytes in use, both with the kernel's bookkeeping. */
function memoryOf(fd: number): { readonly used: number; readonly size: number } {
  memoryLength.writeUInt32LE(memory.length);
  libc().getsockopt(fd, SOL_SOCKET, SO_MEMINFO, memory, memoryLength);
  return { used: memory.readUInt32LE(0), size: memory.readUInt32LE(4) };
}

/** SK_MEMINFO_RMEM_ALLOC and SK_MEMINFO_RCVBUF, see sock_diag(7). */
const memory = Buffer.alloc(8);
const memoryLength = Buffer.alloc(4);

const IPPROTO_TCP = 6;
const TCP_WINDOW_CLAMP = 10;
const SO_RCVBUF = 8;
const SO_MEMINFO = 55;
/** Since Linux 5.14. */
const SO_BUF_LOCK = 72;
const SOCK_RCVBUF_LOCK = 2;
