import koffi from "koffi";
import { lastError, libc, SOL_SOCKET } from "../libc.ts";
import {
  attribute,
  attributesFrom,
  drainNetlink,
  listenNetlink,
  messagesFrom,
  NETLINK_NETFILTER,
  NLM_F_REQUEST,
  sendRequest,
  valueAt,
} from "./netlink.ts";
import { PACKET_LOG_GROUPS } from "./packet-log-groups.ts";

/**
 * Receives packets that nftables logs to a group (NFLOG): SYNs before the kernel answers them, denied packets, and packets to
 * duplicate.
 */

export interface PacketLog {
  /**
   * A socket that another process can inherit and read. This process must open it, because that needs CAP_NET_ADMIN.
   */
  readonly fd: number;
  /** The group that a rule has to name. */
  readonly group: number;
}

export interface LoggedPacket {
  readonly mark: number;
  /** The text that the rule adds. */
  readonly prefix: string;
  /** The packet, starting at the IP header. */
  readonly bytes: Buffer;
}

const NFULNL_MSG_PACKET = (4 << 8) | 0;
const NFULNL_MSG_CONFIG = (4 << 8) | 1;
const NFULA_CFG_CMD = 1;
const NFULNL_CFG_CMD_BIND = 1;
const NFULA_MARK = 2;
const NFULA_PAYLOAD = 9;
const NFULA_PREFIX = 10;
const NFGENMSG_BYTES = 4;
const SO_RCVBUFFORCE = 33;
/** Holds a burst of a few thousand packets. If a packet is lost, its client waits a second. */
const BUFFER_BYTES = 8 * 1024 * 1024;

/** Undefined if the kernel has no NFLOG, or all groups are taken. */
export function openPacketLog(): PacketLog | undefined {
  const { first, count } = PACKET_LOG_GROUPS;
  for (let group = first; group < first + count; group += 1) {
    const fd = listenNetlink(NETLINK_NETFILTER);
    if (fd === undefined) return undefined;
    libc().setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, new Uint8Array(Int32Array.of(BUFFER_BYTES).buffer), 4);
    if (bindGroup(fd, group)) return { fd, group };
    libc().close(fd);
  }
  return undefined;
}

const F_GETFL = 3;
const F_SETFL = 4;
const F_SETOWN = 8;
const O_ASYNC = 0o20000;

/**
 * Receives packets as they arrive. Their bytes are valid only during the call. Node's event loop does not know netlink sockets,
 * so the kernel sends this process SIGIO when there is something to read, see fcntl(2).
 */
export function receivePackets(fd: number, take: (packet: LoggedPacket) => void): void {
  let isReadDue = false;
  const read = (): void => {
    isReadDue = false;
    if (!readPackets(fd, take)) readSoon();
  };
  // Defer the read, because libuv does nothing else while signals arrive faster than their handler returns.
  const readSoon = (): void => {
    if (!isReadDue) setImmediate(read);
    isReadDue = true;
  };
  process.on("SIGIO", readSoon);
  const flags = libc().fcntl(fd, F_GETFL, 0);
  if (libc().fcntl(fd, F_SETOWN, process.pid) < 0 || libc().fcntl(fd, F_SETFL, flags | O_ASYNC) < 0)
    throw lastError("fcntl", `descriptor ${fd}`);
  read();
}

/** The process serves its other sockets between batches of this size. */
const DATAGRAMS_PER_TURN = 64;

/** Reads one batch of packets. Returns false if more may be waiting. */
function readPackets(fd: number, take: (packet: LoggedPacket) => void): boolean {
  const takeDatagram = (datagram: Buffer): void => {
    for (const { type, body } of messagesFrom(datagram)) {
      if (type !== NFULNL_MSG_PACKET) continue;
      const values = new Map(attributesFrom(body.subarray(NFGENMSG_BYTES)).map((one) => [one.type, one.value]));
      const bytes = values.get(NFULA_PAYLOAD);
      if (bytes === undefined) continue;
      const prefix = values.get(NFULA_PREFIX)?.toString("latin1").replace(/\0.*$/s, "") ?? "";
      take({ mark: values.get(NFULA_MARK)?.readUInt32BE(0) ?? 0, prefix, bytes });
    }
  };
  return drainNetlink(fd, takeDatagram, DATAGRAMS_PER_TURN);
}

export interface BatchReceiver {
  /** The longest time that a packet may wait for others. */
  delayMs(): number;
  /** Receives a packet, starting at its IP header. The bytes are valid only during the call. */
  take(packet: Buffer, hasPrefix: boolean): void;
  endBatch(): void;
}

/**
 * Receives packets in batches, because waking the process costs more CPU than handling a packet. A single packet waits
 * for the whole delay. At high packet rates, a timer reads once per delay, and arriving packets do not wake the
 * process.
 */
export function receiveBatches(fd: number, receiver: BatchReceiver): void {
  let packets = 0;
  const takeDatagram = (datagram: Buffer): void => {
    for (const { type, body } of messagesFrom(datagram)) {
      const packet = type === NFULNL_MSG_PACKET ? valueAt(body.subarray(NFGENMSG_BYTES), NFULA_PAYLOAD) : undefined;
      if (packet === undefined || packet.length === 0) continue;
      packets += 1;
      // The prefix ends with a zero byte, even if it is empty.
      receiver.take(packet, valueAt(body.subarray(NFGENMSG_BYTES), NFULA_PREFIX).length > 1);
    }
  };
  const readLater = (): void => {
    poll.stop();
    setTimeout(read, receiver.delayMs()).unref();
  };
  const read = (): void => {
    const isDrained = drainNetlink(fd, takeDatagram, DATAGRAMS_PER_TURN);
    receiver.endBatch();
    if (!isDrained) {
      setImmediate(read);
      return;
    }
    if (packets > 1) readLater();
    else poll.start({ readable: true }, readLater);
    packets = 0;
  };
  const poll = koffi.node.poll(fd, { readable: true }, readLater);
  poll.unref();
}

/**
 * Binds the socket to a log group. The kernel replies only if it refuses, and that reply is queued before `send`
 * returns.
 */
function bindGroup(fd: number, group: number): boolean {
  const header = Buffer.from([0, 0, group >> 8, group & 0xff]);
  const body = Buffer.concat([header, attribute(NFULA_CFG_CMD, Buffer.from([NFULNL_CFG_CMD_BIND]))]);
  if (!sendRequest(fd, NFULNL_MSG_CONFIG, NLM_F_REQUEST, body)) return false;
  let isRefused = false;
  drainNetlink(fd, () => {
    isRefused = true;
  });
  return !isRefused;
}
