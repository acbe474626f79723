import { addressFromBytes, type IpAddress } from "../../base/addresses/cidr.ts";
import { libc, SOCK_CLOEXEC, SOCK_NONBLOCK, SOCK_RAW, SOL_SOCKET } from "../../base/linux/libc.ts";
import { openPacketLog, type PacketLog, receiveBatches } from "../../base/linux/netlink/packet-log.ts";
import { socketAddress } from "../../pegasus/link/socket.ts";
import { addressPairOf, DUPLICATE_MARK, DUPLICATE_PRIORITY, duplicatesOf, endsShort } from "./duplicates.ts";
import { TransferReplay } from "./transfer-replay.ts";

/** Reads the packets that nftables logs, and sends their duplicates through raw sockets (raw(7)). */

export interface DuplicatedPath {
  /** The TCP payload of a full-size packet. */
  readonly segmentBytes: number;
  /** The round trip without a queue. */
  readonly baseMs: number;
  /** Returns whether a short transfer may be sent again now. */
  admitReplay(now: number): boolean;
  /** Returns whether a packet of this size gets a duplicate. */
  admit(bytes: number, now: number): boolean;
  /** Called after each batch, with the bytes that the kernel has accepted. */
  noteDuplicates(bytes: number, now: number): void;
}

export interface DuplicatorOptions {
  /**
   * Returns undefined if packets between these addresses are not duplicated. The result is cached until {@link
   * Duplicator.refresh}.
   */
  pathOf(source: IpAddress, destination: IpAddress): DuplicatedPath | undefined;
}

interface Route {
  readonly path: DuplicatedPath;
  readonly fd: number;
  /** The destination, as a struct sockaddr. */
  readonly to: Buffer;
}

export class Duplicator {
  readonly #options: DuplicatorOptions;
  /** Each source address has its own socket, so that a duplicate leaves by the uplink of its original. */
  readonly #fdBySource = new Map<bigint, number>();
  readonly #routeByAddresses = new Map<string, Route | undefined>();
  readonly #batchBytesByPath = new Map<DuplicatedPath, number>();
  /** The transfers of the last round trip, by their addresses. */
  readonly #replayByAddresses = new Map<string, { readonly route: Route; readonly replay: TransferReplay }>();
  #replayTimer: NodeJS.Timeout | undefined;
  #log: PacketLog | undefined;
  #delayMs = 0;

  constructor(options: DuplicatorOptions) {
    this.#options = options;
  }

  /** Opens the packet log on first use. Returns its group, or undefined if the kernel has no NFLOG. */
  logGroup(): number | undefined {
    if (this.#log !== undefined) return this.#log.group;
    this.#log = openPacketLog();
    if (this.#log === undefined) return undefined;
    receiveBatches(this.#log.fd, {
      delayMs: () => this.#delayMs,
      take: (packet, isOfTransfer) => this.#take(packet, isOfTransfer),
      endBatch: () => this.#endBatch(),
    });
    return this.#log.group;
  }

  /** Forgets the cached paths, and sets the longest time by which a duplicate follows its original. */
  refresh(delayMs: number): void {
    this.#routeByAddresses.clear();
    this.#delayMs = delayMs;
  }

  /** Closes the raw sockets. They are opened again when needed. */
  closeSockets(): void {
    this.#routeByAddresses.clear();
    this.#replayByAddresses.clear();
    for (const fd of this.#fdBySource.values()) libc().close(fd);
    this.#fdBySource.clear();
  }

  #take(packet: Buffer, isOfTransfer: boolean): void {
    const addresses = addressPairOf(packet);
    const key = addresses.toString("latin1");
    if (!this.#routeByAddresses.has(key)) this.#routeByAddresses.set(key, this.#findRoute(addresses));
    const route = this.#routeByAddresses.get(key);
    if (route === undefined) return;
    const now = performance.now();
    if (!isOfTransfer) {
      this.#send(route, packet, (bytes) => route.path.admit(bytes, now));
      return;
    }
    const replay = this.#replayByAddresses.get(key)?.replay ?? new TransferReplay();
    this.#replayByAddresses.set(key, { route, replay });
    const { baseMs, segmentBytes } = route.path;
    replay.hold({ packet: Buffer.from(packet), mayBeLast: endsShort(packet, segmentBytes), atMs: now }, baseMs);
  }

  #send({ path, fd, to }: Route, packet: Buffer, admit: (bytes: number) => boolean): void {
    for (const duplicate of duplicatesOf(packet, path.segmentBytes)) {
      if (!admit(duplicate.length)) continue;
      if (libc().sendto(fd, duplicate, duplicate.length, 0, to, to.length) > 0)
        this.#batchBytesByPath.set(path, (this.#batchBytesByPath.get(path) ?? 0) + duplicate.length);
    }
  }

  #endBatch(): void {
    const now = performance.now();
    this.#replay(now);
    for (const [path, bytes] of this.#batchBytesByPath) path.noteDuplicates(bytes, now);
    this.#batchBytesByPath.clear();
  }

  /** Sends the packets that are due, and schedules the next. */
  #replay(now: number): void {
    clearTimeout(this.#replayTimer);
    let dueAt = Number.POSITIVE_INFINITY;
    for (const [key, { route, replay }] of this.#replayByAddresses) {
      for (const packet of replay.take(now)) this.#send(route, packet, () => route.path.admitReplay(now));
      if (replay.isOver(now)) this.#replayByAddresses.delete(key);
      dueAt = Math.min(dueAt, replay.dueAt);
    }
    if (Number.isFinite(dueAt)) this.#replayTimer = setTimeout(() => this.#endBatch(), dueAt - now).unref();
  }

  #findRoute(addresses: Buffer): Route | undefined {
    const source = addressFromBytes(addresses.subarray(0, addresses.length / 2));
    const destination = addressFromBytes(addresses.subarray(addresses.length / 2));
    if (source === undefined || destination === undefined) return undefined;
    const path = this.#options.pathOf(source, destination);
    if (path === undefined) return undefined;
    const fd = this.#fdBySource.get(source.value) ?? openRawSocket(source);
    if (fd === undefined) return undefined;
    this.#fdBySource.set(source.value, fd);
    return { path, fd, to: socketAddress({ address: destination, port: 0 }) };
  }
}

const DOMAIN = { 4: 2, 6: 10 } as const;
const IPPROTO_RAW = 255;
const SO_PRIORITY = 12;
const SO_SNDBUFFORCE = 32;
const SO_MARK = 36;
const BUFFER_BYTES = 2 * 1024 * 1024;

/** Returns undefined if the kernel refuses. */
function openRawSocket(source: IpAddress): number | undefined {
  const fd = libc().socket(DOMAIN[source.family], SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_RAW);
  if (fd < 0) return undefined;
  const set = (name: number, value: number): boolean =>
    libc().setsockopt(fd, SOL_SOCKET, name, new Uint8Array(Int32Array.of(value).buffer), 4) === 0;
  set(SO_SNDBUFFORCE, BUFFER_BYTES);
  const local = socketAddress({ address: source, port: 0 });
  // Without the priority or the mark, a duplicate could be duplicated again.
  const isLabelled = set(SO_PRIORITY, DUPLICATE_PRIORITY) && set(SO_MARK, DUPLICATE_MARK);
  if (isLabelled && libc().bind(fd, local, local.length) === 0) return fd;
  libc().close(fd);
  return undefined;
}
