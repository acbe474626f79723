import { execFileSync } from "node:child_process";
import { readFileSync, readSync } from "node:fs";
import koffi from "koffi";
import type { Bottleneck } from "../emulator/bottlenecks.ts";
import { type Disorder, Jitter } from "../emulator/jitter.ts";
import { type Loss, lossModel } from "../emulator/loss.ts";
import { parseSettings, readCommandLine, type Settings } from "../emulator/settings.ts";

/**
 * `distance.ts LEFT RIGHT DELAY_MS LOSS_PERCENT RATE_MBIT [QUEUE_MS [BURST_MS]] [FLAGS]` connects two network
 * interfaces by an emulated WAN path. Each direction delays packets by DELAY_MS, drops LOSS_PERCENT of them and
 * carries at most RATE_MBIT. Its queue holds the bytes that RATE_MBIT sends in QUEUE_MS (100). With BURST_MS, losses
 * come in bursts of that mean length. If the numbers are given twice, the second half applies from right to left.
 *
 * - `--policer` replaces the queue by a token bucket of the same size.
 * - `--varying SEED` lets the rate vary around a mean of RATE_MBIT, as on LTE. `--outages` adds outages of seconds.
 * - `--trace FILE` takes the rate from a trace in Mahimahi's format. A second `--trace` applies from right to left.
 * - `--jitter MS` adds up to MS to the delay of each direction. The packets keep their order.
 * - `--reorder PERCENT` lets later packets overtake that share of the packets.
 *
 * A line of numbers on standard input changes the path, but not the rates of a trace or of `--varying`. The line
 * `rewind` restarts the trace or the varying rate.
 */

/** Constants of <linux/if_packet.h> and <sys/socket.h>. */
const AF_PACKET = 17;
const SOCK_RAW = 3;
/** In network byte order. */
const ETH_P_ALL = 0x0300;
const SOL_SOCKET = 1;
const SO_SNDBUFFORCE = 32;
const SO_RCVBUFFORCE = 33;
const SOL_PACKET = 263;
const PACKET_VNET_HDR = 15;
const PACKET_QDISC_BYPASS = 20;
const PACKET_IGNORE_OUTGOING = 23;
const MSG_DONTWAIT = 0x40;
const POLLIN = 1;

const SLOTS = 32_768;
/** Holds an Ethernet frame and its virtio_net header, with which the kernel completes checksums. */
const SLOT_BYTES = 1_600;
const MMSGHDR_BYTES = 64;
const IOVEC_BYTES = 16;
const BATCH = 64;
const VNET_BYTES = 10;

const library = koffi.load(null);
const socket = library.func("int socket(int domain, int type, int protocol)");
const setsockopt = library.func("int setsockopt(int fd, int level, int name, const void *value, uint32_t length)");
const bind = library.func("int bind(int fd, const void *address, uint32_t length)");
const recvmmsg = library.func("int recvmmsg(int fd, uintptr_t messages, uint32_t count, int flags, void *timeout)");
const sendmmsg = library.func("int sendmmsg(int fd, uintptr_t messages, uint32_t count, int flags)");
const send = library.func("long send(int fd, const void *bytes, unsigned long length, int flags)");
const ppoll = library.func("int ppoll(void *fds, unsigned long count, const void *timeout, void *mask)");

/** One direction: a ring of packets that the kernel writes into and reads from. */
class Direction {
  #settings: Settings;
  #loses: Loss;
  readonly #bottleneck: Bottleneck;
  readonly #jitter: Jitter;
  readonly #from: number;
  readonly #to: number;
  readonly #packets = Buffer.allocUnsafeSlow(SLOTS * SLOT_BYTES);
  readonly #parts = Buffer.alloc(SLOTS * IOVEC_BYTES);
  readonly #messages = Buffer.alloc(SLOTS * MMSGHDR_BYTES);
  readonly #messagesAt = Number(koffi.address(this.#messages));
  /** When to send each packet, in ms. 0 for a lost packet. */
  readonly #dueAt = new Float64Array(SLOTS);
  /** The packets that others overtake, ordered by the time to send them. */
  readonly #late: { readonly bytes: Buffer; readonly dueAt: number }[] = [];
  #received = 0;
  #sent = 0;

  constructor(from: number, to: number, bottleneck: Bottleneck, settings: Settings, disorder: Disorder) {
    this.#jitter = new Jitter(disorder, Math.random);
    this.#from = from;
    this.#to = to;
    this.#bottleneck = bottleneck;
    this.#settings = settings;
    this.#loses = lossOf(settings);
    const packetsAt = BigInt(koffi.address(this.#packets));
    const partsAt = BigInt(koffi.address(this.#parts));
    for (let slot = 0; slot < SLOTS; slot += 1) {
      this.#parts.writeBigUInt64LE(packetsAt + BigInt(slot * SLOT_BYTES), slot * IOVEC_BYTES);
      this.#setLength(slot, SLOT_BYTES);
      this.#messages.writeBigUInt64LE(partsAt + BigInt(slot * IOVEC_BYTES), slot * MMSGHDR_BYTES + 16);
      this.#messages.writeUInt32LE(1, slot * MMSGHDR_BYTES + 24);
    }
  }

  configure(settings: Settings): void {
    this.#settings = settings;
    this.#loses = lossOf(settings);
  }

  /** Receives the packets that have arrived. */
  receive(): void {
    const slot = this.#received % SLOTS;
    const room = Math.min(BATCH, SLOTS - slot, SLOTS - (this.#received - this.#sent));
    if (room === 0) return;
    const count = recvmmsg(this.#from, this.#messagesAt + slot * MMSGHDR_BYTES, room, MSG_DONTWAIT, null);
    const now = performance.now();
    for (let at = slot; at < slot + count; at += 1) {
      const bytes = this.#messages.readUInt32LE(at * MMSGHDR_BYTES + 56);
      this.#setLength(at, bytes);
      const leavesAt = this.#loses(now) ? undefined : this.#bottleneck.admit(bytes - VNET_BYTES, now, this.#settings);
      this.#dueAt[at] = leavesAt === undefined ? 0 : this.#schedule(at, bytes, leavesAt);
    }
    this.#received += Math.max(0, count);
  }

  /** Sends the packets that are due. Returns when the next one is due, in ms, or Infinity if there is none. */
  deliver(): number {
    const now = performance.now();
    const nextAt = this.#deliverInOrder(now);
    for (let late = this.#late[0]; late !== undefined && late.dueAt <= now; late = this.#late[0]) {
      send(this.#to, late.bytes, late.bytes.length, 0);
      this.#late.shift();
    }
    return Math.min(nextAt, this.#late[0]?.dueAt ?? nextAt);
  }

  /** Returns when to send the packet in this slot, or 0 if the packet has moved to the late packets. */
  #schedule(slot: number, length: number, leavesAt: number): number {
    const dueAt = this.#jitter.delay(leavesAt + this.#settings.delayMs);
    const latenessMs = this.#jitter.lateness();
    if (latenessMs === 0) return dueAt;
    const bytes = Buffer.from(this.#packets.subarray(slot * SLOT_BYTES, slot * SLOT_BYTES + length));
    this.#late.push({ bytes, dueAt: dueAt + latenessMs });
    this.#late.sort((a, b) => a.dueAt - b.dueAt);
    return 0;
  }

  #deliverInOrder(now: number): number {
    while (this.#sent < this.#received) {
      const slot = this.#sent % SLOTS;
      const dueAt = this.#dueAt[slot] ?? 0;
      if (dueAt > now) return dueAt;
      const most = Math.min(BATCH, SLOTS - slot, this.#received - this.#sent);
      let count = 0;
      while (count < most && isWithin(this.#dueAt[slot + count] ?? 0, now)) count += 1;
      if (count > 0) sendmmsg(this.#to, this.#messagesAt + slot * MMSGHDR_BYTES, count, 0);
      // A lost packet is not sent, but its slot is released.
      for (let at = slot; at < slot + Math.max(1, count); at += 1) this.#setLength(at, SLOT_BYTES);
      this.#sent += Math.max(1, count);
    }
    return Number.POSITIVE_INFINITY;
  }

  #setLength(slot: number, bytes: number): void {
    this.#parts.writeUInt32LE(bytes, slot * IOVEC_BYTES + 8);
  }
}

const isWithin = (dueAt: number, now: number): boolean => dueAt > 0 && dueAt <= now;
const lossOf = ({ lossPercent, burstMs }: Settings): Loss =>
  lossModel(lossPercent / 100, burstMs, performance.now(), Math.random);

function open(name: string): number {
  const fd = socket(AF_PACKET, SOCK_RAW, ETH_P_ALL);
  const set = (level: number, option: number, value: number) => {
    const bytes = Buffer.alloc(4);
    bytes.writeInt32LE(value);
    if (setsockopt(fd, level, option, bytes, 4) !== 0)
      throw new Error(`socket option ${option} of ${name} cannot be set`);
  };
  set(SOL_PACKET, PACKET_VNET_HDR, 1);
  set(SOL_PACKET, PACKET_QDISC_BYPASS, 1);
  set(SOL_PACKET, PACKET_IGNORE_OUTGOING, 1);
  for (const option of [SO_SNDBUFFORCE, SO_RCVBUFFORCE]) set(SOL_SOCKET, option, 32 << 20);
  const address = Buffer.alloc(20);
  address.writeUInt16LE(AF_PACKET, 0);
  address.writeUInt16LE(ETH_P_ALL, 2);
  address.writeInt32LE(Number(readFileSync(`/sys/class/net/${name}/ifindex`, "utf8")), 4);
  if (bind(fd, address, address.length) !== 0) throw new Error(`cannot receive packets of ${name}`);
  return fd;
}

/**
 * Segments packets of up to 64 KB to wire size, as a network card does. A bridge passes the packets to a veth pair
 * that accepts one segment at a time. Returns the name of the pair's other end.
 */
function segmentPackets(name: string): string {
  const bridge = `${name}-br`;
  const cutter = `${name}-cut`;
  const end = `${name}-way`;
  const lines = [
    `link add ${bridge} type bridge`,
    `link add ${cutter} gso_max_segs 1 type veth peer name ${end}`,
    ...[name, cutter].map((port) => `link set ${port} up master ${bridge}`),
    ...[bridge, end].map((link) => `link set ${link} up`),
  ];
  execFileSync("ip", ["-batch", "-"], { input: `${lines.join("\n")}\n` });
  return end;
}

/** Returns the result of `read`. If an argument, file or command is invalid, exits with the error message. */
function orExit<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n`);
    process.exit(2);
  }
}

/** Executes a line of standard input. */
function execute(command: string): void {
  if (command === "rewind") {
    for (const bottleneck of bottlenecks) bottleneck.rewind?.(performance.now());
    return;
  }
  const changed = orExit(() => parseSettings(command.split(" ")));
  directions[0].configure(changed[0]);
  directions[1].configure(changed[1]);
}

const { interfaces, settings, bottlenecks, disorder } = orExit(() =>
  readCommandLine(process.argv.slice(2), performance.now()),
);
const left = open(segmentPackets(interfaces[0]));
const right = open(segmentPackets(interfaces[1]));
const directions = [
  new Direction(left, right, bottlenecks[0], settings[0], disorder),
  new Direction(right, left, bottlenecks[1], settings[1], disorder),
] as const;
const polled = Buffer.alloc(24);
for (const [at, fd] of [left, right, 0].entries()) {
  polled.writeInt32LE(fd, at * 8);
  polled.writeInt16LE(POLLIN, at * 8 + 4);
}
const timeout = Buffer.alloc(16);
const line = Buffer.alloc(65_536);
process.stdout.write("ready\n");

for (;;) {
  let next = performance.now() + 1000;
  for (const direction of directions) {
    direction.receive();
    next = Math.min(next, direction.deliver());
  }
  // Shorter waits would cost more time than they save.
  const waitMs = Math.max(0.2, next - performance.now());
  timeout.writeBigInt64LE(BigInt(Math.floor(waitMs / 1000)), 0);
  timeout.writeBigInt64LE(BigInt(Math.floor((waitMs % 1000) * 1e6)), 8);
  ppoll(polled, 3, timeout, null);
  if (polled.readInt16LE(2 * 8 + 6) === 0) continue;
  const length = readSync(0, line);
  if (length === 0) {
    // Standard input is closed. ppoll ignores negative descriptors.
    polled.writeInt32LE(-1, 2 * 8);
    continue;
  }
  for (const command of line.toString("latin1", 0, length).trim().split("\n")) execute(command);
}
