import { setImmediate as nextTurn } from "node:timers/promises";
import type { IpAddress } from "../../addresses/cidr.ts";
import { libc, SOL_SOCKET } from "../libc.ts";
import {
  closeNetlink,
  datagramsOn,
  drainNetlink,
  listenNetlink,
  NETLINK_NETFILTER,
  NLM_F_DUMP,
  NLM_F_REQUEST,
  openNetlink,
  sendRequest,
} from "./netlink.ts";

/**
 * Reads the counters and timestamps of conntrack entries, and the events of their creation and destruction
 * (linux/netfilter/nfnetlink_conntrack.h). A table may have hundreds of thousands of entries, so each entry is parsed
 * into one flat object.
 */

/** An address as a cheap key that sorts correctly. IPv4 is a number. IPv6 is `x` and 32 hexadecimal digits. */
export type PackedAddress = number | string;

export const packAddress = ({ family, value }: IpAddress): PackedAddress =>
  family === 4 ? Number(value) : `x${value.toString(16).padStart(32, "0")}`;

export const unpackAddress = (address: PackedAddress): IpAddress =>
  typeof address === "number" ? { family: 4, value: BigInt(address) } : { family: 6, value: BigInt(`0${address}`) };

/**
 * A field is zero if the kernel's message lacks it. A creation event has no counters, and a destruction event has no
 * labels and no TCP flags.
 */
export class AccountedEntry {
  /** The kernel may give the same id to a later entry with the same addresses and ports. */
  id = 0;
  protocol = 0;
  source: PackedAddress = 0;
  sourcePort = 0;
  /** The destination before NAT. */
  dialled: PackedAddress = 0;
  /** The destination after NAT. */
  destination: PackedAddress = 0;
  port = 0;
  /** The source after NAT. */
  translatedSource: PackedAddress = 0;
  translatedSourcePort = 0;
  /** The labels 120 to 127. Label 120 is the lowest bit. */
  highLabels = 0;
  hasSeenReply = false;
  tcpState = 0;
  /** True if conntrack has missed the TCP handshake. The entry's source is then the end that happened to send first. */
  isPickedUp = false;
  /** The seconds until the entry expires. */
  remainingS = 0;
  hasCounters = false;
  bytesSent = 0;
  bytesReceived = 0;
  /** Unix milliseconds. */
  startedAt = 0;
  stoppedAt = 0;
  /** The lowest bits of the start time in nanoseconds. They distinguish entries with the same id. */
  startNonce = 0;
}

export interface ConntrackEvents {
  /** Passes on the waiting events, up to a limit. Returns false if more may be waiting. */
  read(take: (entry: AccountedEntry, isDestroyed: boolean) => void): boolean;
  /** The number of events that the kernel has dropped so far, because the socket was full. */
  lost(): number;
  close(): void;
}

/** The connection tracking of this process's network namespace. Both methods throw if the kernel refuses. */
export interface Accounting {
  /** Calls `take` with a few hundred entries at a time, and yields to the event loop in between. */
  dump(take: (entries: readonly AccountedEntry[]) => void): Promise<void>;
  subscribe(): ConntrackEvents;
}

const IPCTNL_MSG_CT_GET = (1 << 8) | 1;
const IPCTNL_MSG_CT_DELETE = (1 << 8) | 2;
/** NFNLGRP_CONNTRACK_NEW and NFNLGRP_CONNTRACK_DESTROY. */
const EVENT_GROUPS = 0b101;
const NLMSG_HEADER_BYTES = 16;
const NFGENMSG_BYTES = 4;
const SO_RCVBUFFORCE = 33;
const SO_RCVBUF = 8;
const SO_MEMINFO = 55;
const SK_MEMINFO_DROPS = 8;
/** Holds on the order of ten thousand events. The kernel allocates memory only for queued events. */
const EVENT_BUFFER_BYTES = 32 * 1024 * 1024;
const REFUSED = "the kernel does not list its connections: load nf_conntrack_netlink";

export const KERNEL_ACCOUNTING: Accounting = { dump, subscribe };

async function dump(take: (entries: readonly AccountedEntry[]) => void): Promise<void> {
  const fd = openNetlink(NETLINK_NETFILTER);
  if (fd === undefined) throw new Error(REFUSED);
  try {
    sendRequest(fd, IPCTNL_MSG_CT_GET, NLM_F_REQUEST | NLM_F_DUMP, Buffer.alloc(NFGENMSG_BYTES));
    for (const messages of datagramsOn(fd)) {
      if (messages === undefined) throw new Error(REFUSED);
      take(messages.map(({ body }) => entryFrom(body, NFGENMSG_BYTES)));
      await nextTurn();
    }
  } finally {
    closeNetlink(fd);
  }
}

function subscribe(): ConntrackEvents {
  const fd = listenNetlink(NETLINK_NETFILTER, EVENT_GROUPS);
  if (fd === undefined) throw new Error(REFUSED);
  const size = new Uint8Array(Int32Array.of(EVENT_BUFFER_BYTES).buffer);
  // An unprivileged container may not exceed the host's limit.
  if (libc().setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, size, size.length) !== 0)
    libc().setsockopt(fd, SOL_SOCKET, SO_RCVBUF, size, size.length);
  return {
    // Each event has a datagram of its own.
    read: (take) =>
      drainNetlink(fd, (datagram) =>
        take(
          entryFrom(datagram, NLMSG_HEADER_BYTES + NFGENMSG_BYTES),
          datagram.readUInt16LE(4) === IPCTNL_MSG_CT_DELETE,
        ),
      ),
    lost: () => {
      const info = new Uint32Array(SK_MEMINFO_DROPS + 1);
      const length = new Uint8Array(Uint32Array.of(info.byteLength).buffer);
      libc().getsockopt(fd, SOL_SOCKET, SO_MEMINFO, new Uint8Array(info.buffer), length);
      return info[SK_MEMINFO_DROPS] ?? 0;
    },
    close: () => closeNetlink(fd),
  };
}

const CTA = {
  original: 1,
  reply: 2,
  status: 3,
  protocolInfo: 4,
  timeout: 7,
  originalCounters: 9,
  replyCounters: 10,
  id: 12,
  timestamp: 20,
  labels: 22,
} as const;
const CTA_TUPLE = { ip: 1, protocol: 2 } as const;
const CTA_IP = { source: { v4: 1, v6: 3 }, destination: { v4: 2, v6: 4 } } as const;
const CTA_PROTO = { number: 1, sourcePort: 2, port: 3 } as const;
const CTA_TIMESTAMP = { start: 1, stop: 2 } as const;
const CTA_COUNTERS_BYTES = 2;
const CTA_PROTOINFO_TCP = 1;
const CTA_PROTOINFO_TCP_STATE = 1;
const CTA_PROTOINFO_TCP_FLAGS_ORIGINAL = 4;
const TCP_FLAG = { windowScale: 0x01, beLiberal: 0x08 } as const;
const IPS_SEEN_REPLY = 2;
const HIGH_LABELS_BYTE = 15;
const ATTRIBUTE_HEADER_BYTES = 4;
const MISSING = -1;

/**
 * Parses the attributes from `start` on. In this function and its helpers, a position is the offset of an attribute's
 * header.
 */
function entryFrom(bytes: Buffer, start: number): AccountedEntry {
  const entry = new AccountedEntry();
  for (let at = start; at < bytes.length; at = following(bytes, at)) {
    const value = at + ATTRIBUTE_HEADER_BYTES;
    switch (typeAt(bytes, at)) {
      case CTA.original: {
        const addresses = child(bytes, at, CTA_TUPLE.ip);
        const ports = child(bytes, at, CTA_TUPLE.protocol);
        entry.source = addressIn(bytes, addresses, CTA_IP.source);
        entry.dialled = addressIn(bytes, addresses, CTA_IP.destination);
        entry.protocol = numberIn(bytes, ports, CTA_PROTO.number);
        entry.sourcePort = numberIn(bytes, ports, CTA_PROTO.sourcePort);
        break;
      }
      case CTA.reply: {
        const addresses = child(bytes, at, CTA_TUPLE.ip);
        const ports = child(bytes, at, CTA_TUPLE.protocol);
        entry.destination = addressIn(bytes, addresses, CTA_IP.source);
        entry.translatedSource = addressIn(bytes, addresses, CTA_IP.destination);
        entry.port = numberIn(bytes, ports, CTA_PROTO.sourcePort);
        entry.translatedSourcePort = numberIn(bytes, ports, CTA_PROTO.port);
        break;
      }
      case CTA.status:
        entry.hasSeenReply = (bytes.readUInt32BE(value) & IPS_SEEN_REPLY) !== 0;
        break;
      case CTA.protocolInfo: {
        const tcp = child(bytes, at, CTA_PROTOINFO_TCP);
        entry.tcpState = numberIn(bytes, tcp, CTA_PROTOINFO_TCP_STATE);
        // The kernel is liberal if it has missed the window scale in the SYN. A flowtable sets that flag too, but keeps the scale.
        const flags = numberIn(bytes, tcp, CTA_PROTOINFO_TCP_FLAGS_ORIGINAL) >> 8;
        entry.isPickedUp = (flags & (TCP_FLAG.beLiberal | TCP_FLAG.windowScale)) === TCP_FLAG.beLiberal;
        break;
      }
      case CTA.timeout:
        entry.remainingS = bytes.readUInt32BE(value);
        break;
      case CTA.originalCounters:
        entry.hasCounters = true;
        entry.bytesSent = numberIn(bytes, at, CTA_COUNTERS_BYTES);
        break;
      case CTA.replyCounters:
        entry.bytesReceived = numberIn(bytes, at, CTA_COUNTERS_BYTES);
        break;
      case CTA.id:
        entry.id = bytes.readUInt32BE(value);
        break;
      case CTA.timestamp:
        entry.startedAt = Math.floor(numberIn(bytes, at, CTA_TIMESTAMP.start) / 1e6);
        entry.stoppedAt = Math.floor(numberIn(bytes, at, CTA_TIMESTAMP.stop) / 1e6);
        entry.startNonce = bytes.readUIntBE(child(bytes, at, CTA_TIMESTAMP.start) + ATTRIBUTE_HEADER_BYTES + 5, 3);
        break;
      case CTA.labels:
        entry.highLabels = bytes[value + HIGH_LABELS_BYTE] ?? 0;
        break;
    }
  }
  return entry;
}

const lengthAt = (bytes: Buffer, at: number): number => (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8);

/** All of conntrack's types fit into the lower byte. The upper byte has only flags. */
const typeAt = (bytes: Buffer, at: number): number | undefined => bytes[at + 2];

const following = (bytes: Buffer, at: number): number =>
  at + Math.max(ATTRIBUTE_HEADER_BYTES, (lengthAt(bytes, at) + 3) & ~3);

function child(bytes: Buffer, parent: number, type: number): number {
  if (parent === MISSING) return MISSING;
  const end = parent + lengthAt(bytes, parent);
  for (let at = parent + ATTRIBUTE_HEADER_BYTES; at < end; at = following(bytes, at))
    if (typeAt(bytes, at) === type) return at;
  return MISSING;
}

/** Reads a big-endian number of any size. Returns 0 if the parent has no such attribute. */
function numberIn(bytes: Buffer, parent: number, type: number): number {
  const at = child(bytes, parent, type);
  if (at === MISSING) return 0;
  const end = at + lengthAt(bytes, at);
  let value = 0;
  for (let index = at + ATTRIBUTE_HEADER_BYTES; index < end; index += 1) value = value * 256 + (bytes[index] ?? 0);
  return value;
}

function addressIn(bytes: Buffer, parent: number, types: { readonly v4: number; readonly v6: number }): PackedAddress {
  const at = child(bytes, parent, types.v6);
  if (at === MISSING) return numberIn(bytes, parent, types.v4);
  return `x${bytes.toString("hex", at + ATTRIBUTE_HEADER_BYTES, at + lengthAt(bytes, at))}`;
}
