import type net from "node:net";
import { libc } from "../../base/linux/libc.ts";
import type { BbrModel, TcpSample } from "./congestion/tcp-sample.ts";
import { fdOf } from "./node-internals.ts";

/** Reads the kernel's measurements of a TCP connection (tcp(7)). */

/** Reads struct tcp_bbr_info. Undefined if the connection has ended or does not use BBR. */
export function modelOf(socket: net.Socket): BbrModel | undefined {
  const fd = fdOf(socket);
  infoLength.writeUInt32LE(info.length);
  if (fd === undefined || libc().getsockopt(fd, IPPROTO_TCP, TCP_CC_INFO, info, infoLength) !== 0) return undefined;
  return parseBbrInfo(info.subarray(0, infoLength.readUInt32LE()));
}

/** BBRv3 appends further fields. The structures of other algorithms are shorter. */
export function parseBbrInfo(bytes: Buffer): BbrModel | undefined {
  if (bytes.length < BBR_INFO_BYTES) return undefined;
  return { bytesPerMs: Number(bytes.readBigUInt64LE(0)) / 1000, gain: bytes.readUInt32LE(12) / BBR_UNIT_GAIN };
}

const BBR_INFO_BYTES = 20;
const BBR_UNIT_GAIN = 256;

/** The kernel's measurements of a connection. */
export interface PathMeasure extends TcpSample {
  /** The rate at which the kernel sends now. */
  readonly bytesPerMs: number;
  /** Whether TCP is repairing a loss. */
  readonly isRecovering: boolean;
  /** The packets that have arrived out of order. */
  readonly receivedOutOfOrder: number;
  /** The segments that the other side has reported as received twice (D-SACK). */
  readonly duplicatedSegments: number;
  /** The segments that were sent, and how many of them were retransmissions. */
  readonly segments: { readonly sent: number; readonly resent: number };
}

/** Undefined if the connection has ended or is not a TCP connection. */
export function measurePath(socket: net.Socket): PathMeasure | undefined {
  const fd = fdOf(socket);
  if (fd === undefined) return undefined;
  infoLength.writeUInt32LE(info.length);
  if (libc().getsockopt(fd, IPPROTO_TCP, TCP_INFO, info, infoLength) !== 0) return undefined;
  const notOnPath = info.readUInt32LE(SACKED_AT) + info.readUInt32LE(LOST_AT) - info.readUInt32LE(RETRANSMITTING_AT);
  return {
    roundTripMs: info.readUInt32LE(RTT_AT) / 1000,
    bytesPerMs: Number(info.readBigUInt64LE(PACING_AT)) / 1000,
    lostSegments: info.readUInt32LE(RESENT_AT) + info.readUInt32LE(LOST_AT) - info.readUInt32LE(RETRANSMITTING_AT),
    isRecovering: info.readUInt8(CA_STATE_AT) >= TCP_CA_RECOVERY,
    isIdle: info.readUInt32LE(UNACKED_AT) === 0 && info.readUInt32LE(NOTSENT_AT) === 0,
    leastRoundTripMs: info.readUInt32LE(MIN_RTT_AT) / 1000,
    unsentBytes: info.readUInt32LE(NOTSENT_AT),
    segmentBytes: info.readUInt32LE(MSS_AT),
    windowBytes: info.readUInt32LE(WINDOW_AT) * info.readUInt32LE(MSS_AT),
    thresholdBytes: info.readUInt32LE(THRESHOLD_AT) * info.readUInt32LE(MSS_AT),
    inFlightBytes: (info.readUInt32LE(UNACKED_AT) - notOnPath) * info.readUInt32LE(MSS_AT),
    sentBytes: info.readUIntLE(BYTES_SENT_AT, 6) - info.readUIntLE(BYTES_RESENT_AT, 6),
    acknowledgedBytes: info.readUIntLE(BYTES_ACKED_AT, 6),
    deliveredSegments: info.readUInt32LE(DELIVERED_AT),
    duplicatedSegments: info.readUInt32LE(DUPLICATED_AT),
    silentMs: info.readUInt32LE(LAST_SENT_AT),
    receivedOutOfOrder: info.readUInt32LE(OUT_OF_ORDER_AT),
    segments: { sent: info.readUInt32LE(SEGMENTS_AT), resent: info.readUInt32LE(RESENT_AT) },
  };
}

/** The beginning of struct tcp_info, with tcpi_rtt in microseconds and rates in bytes per second. */
const info = Buffer.alloc(228);
const infoLength = Buffer.alloc(4);
const CA_STATE_AT = 1;
const MSS_AT = 16;
const UNACKED_AT = 24;
const SACKED_AT = 28;
const LOST_AT = 32;
const RETRANSMITTING_AT = 36;
const LAST_SENT_AT = 44;
const RTT_AT = 68;
const THRESHOLD_AT = 76;
const WINDOW_AT = 80;
const RESENT_AT = 100;
const PACING_AT = 104;
const BYTES_ACKED_AT = 120;
const SEGMENTS_AT = 136;
const NOTSENT_AT = 144;
const MIN_RTT_AT = 148;
const DELIVERED_AT = 192;
const BYTES_SENT_AT = 200;
const BYTES_RESENT_AT = 208;
const DUPLICATED_AT = 216;
const OUT_OF_ORDER_AT = 224;

const IPPROTO_TCP = 6;
const TCP_CA_RECOVERY = 3;
const TCP_INFO = 11;
const TCP_CC_INFO = 26;
