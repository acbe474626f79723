import type { PooledBuffer } from "../buffers/buffer-pool.ts";
import { encodeRequest, type FlowRequest, type OpenRequest } from "./request.ts";

export { ProtocolError } from "./protocol-error.ts";
export { type Endpoint, type FlowRequest, formatEndpoint, type OpenRequest, type RelayRequest } from "./request.ts";

/**
 * The frames of a channel: a 10-byte header (type u8, payload length u24, flow id u48, big-endian) and a payload. A
 * malformed frame is a {@link ProtocolError}, and its receiver closes the session.
 */

/** Why a flow was reset. RESET frames contain these numbers. */
export const RESET_CODES = {
  cancelled: 1,
  connect_refused: 2,
  connect_unreachable: 3,
  connect_timeout: 4,
  connect_failed: 5,
  not_admitted: 6,
  overloaded: 7,
  stopping: 8,
  /** Reported locally when a session is lost. A RESET frame must not contain it. */
  link_lost: 9,
} as const;
export type ResetCode = keyof typeof RESET_CODES;

/**
 * Whether a client or server answers its gateway. `doubtful`: it ignores keepalives, but has never answered one. ENDPOINT frames
 * contain the index.
 */
export const PRESENCES = ["present", "doubtful", "silent"] as const;
export type Presence = (typeof PRESENCES)[number];

/** What a gateway knows about its own end of a flow. */
export interface EndpointReport {
  readonly presence: Presence;
  /** If true, each report asks the receiver for one check of its own endpoint. */
  readonly sendsKeepalives: boolean;
}

/** How a client or server ends its direction of a connection. ENDING frames contain the index. */
export const ENDS = ["fin", "reset"] as const;
export type End = (typeof ENDS)[number];

export type Frame =
  /** `received` counts all bytes that arrived on the channel. The flow id is 0. */
  | { readonly type: "ack"; readonly received: number }
  /** The session takes no further flows: its sender is being replaced, or closes idle links. The flow id is 0. */
  | { readonly type: "goaway" }
  /** Asks the other side for a PONG. The flow id is 0. */
  | { readonly type: "ping" }
  /** The services that end at the sender, and whose networks the sender cannot reach now. The flow id is 0. */
  | { readonly type: "pong"; readonly lostServiceIds: readonly string[] }
  | ({ readonly type: "pool" } & PoolGrant)
  /** The sender returns unused credit of the pool. */
  | { readonly type: "return"; readonly bytes: number }
  /** The window that fills the sender's path. */
  | { readonly type: "need"; readonly bytes: number }
  /** From now on, each accepted flow may exceed its credit by this many bytes. */
  | { readonly type: "extra"; readonly bytes: number }
  | { readonly type: "padding" }
  /** A connection of an earlier session was lost, and the receiver's end may not know it. The flow id is 0. */
  | { readonly type: "abort"; readonly request: OpenRequest }
  | ({ readonly type: "endpoint"; readonly flowId: number } & EndpointReport)
  | { readonly type: "open"; readonly flowId: number; readonly request: FlowRequest; readonly windows: Windows }
  | { readonly type: "accept"; readonly flowId: number }
  /** `offset` is the position in the flow. `bytes` is not empty, and the receiver may keep it until it calls `giveBack`. */
  | ({ readonly type: "data"; readonly flowId: number; readonly offset: number } & PooledBuffer)
  /** The flow's reader has stalled while memory is short: send no DATA until the next CREDIT. */
  | { readonly type: "hold"; readonly flowId: number }
  | { readonly type: "credit"; readonly flowId: number; readonly bytes: number }
  /** The sender's direction of the flow ends at `offset`. `isBroken`: its TCP connection was reset after these bytes. */
  | { readonly type: "fin"; readonly flowId: number; readonly offset: number; readonly isBroken: boolean }
  /** Announces the end of the sender's client or server, ahead of the flow's remaining DATA and its FIN. */
  | { readonly type: "ending"; readonly flowId: number; readonly end: End }
  | { readonly type: "reset"; readonly flowId: number; readonly code: ResetCode };

/** Credit for the DATA of all flows together, and the window with which new flows may start to send. */
export interface PoolGrant {
  readonly bytes: number;
  readonly startWindow: number;
}

/** The bytes that a flow may send in each direction before the first CREDIT. */
export interface Windows {
  readonly fromOpener: number;
  readonly toOpener: number;
}

/** The largest window that a flow starts with. */
export const INITIAL_WINDOW_BYTES = 256 * 1024;
export const MIN_WINDOW_BYTES = 4 * 1024;
export const HEADER_BYTES = 10;
export const OFFSET_BYTES = 6;
/** The part of an OPEN before its request: two windows, the DSCP and the hop limit. */
export const OPEN_BYTES = 8;
export const POOL_BYTES = 7;
export const ENDPOINT_BYTES = 2;
export const FIN_BYTES = OFFSET_BYTES + 1;
/** Limits how long a bulk flow can delay the other flows on its channel. */
export const MAX_DATA_BYTES = 64 * 1024;
/** Four frames of this size plus a segment header just fit into 256 KiB, so they fill whole TLS records. */
export const SENT_DATA_BYTES = MAX_DATA_BYTES - 19;
/** The decoder copies a frame that arrives in parts, so padding comes in small frames. */
export const MAX_PADDING_BYTES = 4 * 1024;
export const MAX_PONG_SERVICES = 1000;
/** The second byte of an ENDPOINT whose endpoint sends keepalives. */
const SENDS_KEEPALIVES = 2;

export const TYPES = {
  accept: 2,
  data: 3,
  credit: 4,
  fin: 5,
  reset: 6,
  ack: 7,
  goaway: 8,
  ping: 9,
  pong: 10,
  open: 11,
  pool: 12,
  return: 13,
  hold: 14,
  endpoint: 15,
  abort: 16,
  ending: 17,
  need: 18,
  extra: 19,
  padding: 20,
} as const;

export function encodeAck(received: number): Buffer {
  return withOffset(TYPES.ack, 0, received, 0);
}

export function encodeGoaway(): Buffer {
  return header(TYPES.goaway, 0, 0, 0);
}

export function encodePing(): Buffer {
  return header(TYPES.ping, 0, 0, 0);
}

/** Lists at most 1000 services. */
export function encodePong(lostServiceIds: readonly string[]): Buffer {
  const ids = lostServiceIds.slice(0, MAX_PONG_SERVICES).join("");
  const frame = header(TYPES.pong, 0, ids.length, ids.length);
  frame.write(ids, HEADER_BYTES, "latin1");
  return frame;
}

/** Encodes the start of a DATA frame. `length` bytes of data must follow it. */
export function encodeDataHeader(flowId: number, offset: number, length: number): Buffer {
  return withOffset(TYPES.data, flowId, offset, length);
}

export function encodeOpen(flowId: number, request: FlowRequest, windows: Windows): Buffer {
  const frame = encodeRequest(request, HEADER_BYTES + OPEN_BYTES);
  writeHeader(frame, TYPES.open, flowId, frame.length - HEADER_BYTES);
  frame.writeUIntBE(windows.fromOpener, HEADER_BYTES, 3);
  frame.writeUIntBE(windows.toOpener, HEADER_BYTES + 3, 3);
  const { dscp = 0, hopLimit = 0 } = "type" in request ? {} : request;
  frame[HEADER_BYTES + 6] = dscp;
  frame[HEADER_BYTES + 7] = hopLimit;
  return frame;
}

export function encodePool({ bytes, startWindow }: PoolGrant): Buffer {
  const frame = header(TYPES.pool, 0, POOL_BYTES, POOL_BYTES);
  frame.writeUInt32BE(bytes, HEADER_BYTES);
  frame.writeUIntBE(startWindow, HEADER_BYTES + 4, 3);
  return frame;
}

export function encodeReturn(bytes: number): Buffer {
  return withAmount(TYPES.return, 0, bytes);
}

export function encodeNeed(bytes: number): Buffer {
  return withAmount(TYPES.need, 0, bytes);
}

export function encodeExtra(bytes: number): Buffer {
  return withAmount(TYPES.extra, 0, bytes);
}

export function encodePadding(): Buffer {
  return header(TYPES.padding, 0, MAX_PADDING_BYTES, MAX_PADDING_BYTES).fill(0, HEADER_BYTES);
}

export function encodeAccept(flowId: number): Buffer {
  return header(TYPES.accept, flowId, 0, 0);
}

export function encodeHold(flowId: number): Buffer {
  return header(TYPES.hold, flowId, 0, 0);
}

export function encodeCredit(flowId: number, bytes: number): Buffer {
  return withAmount(TYPES.credit, flowId, bytes);
}

export function encodeFin(flowId: number, offset: number, isBroken = false): Buffer {
  const frame = header(TYPES.fin, flowId, FIN_BYTES, FIN_BYTES);
  frame.writeUIntBE(offset, HEADER_BYTES, OFFSET_BYTES);
  frame.writeUInt8(isBroken ? 1 : 0, HEADER_BYTES + OFFSET_BYTES);
  return frame;
}

export function encodeEnding(flowId: number, end: End): Buffer {
  const frame = header(TYPES.ending, flowId, 1, 1);
  frame.writeUInt8(ENDS.indexOf(end), HEADER_BYTES);
  return frame;
}

export function encodeReset(flowId: number, code: ResetCode): Buffer {
  const frame = header(TYPES.reset, flowId, 1, 1);
  frame.writeUInt8(RESET_CODES[code], HEADER_BYTES);
  return frame;
}

export function encodeEndpoint(flowId: number, { presence, sendsKeepalives }: EndpointReport): Buffer {
  const frame = header(TYPES.endpoint, flowId, ENDPOINT_BYTES, ENDPOINT_BYTES);
  frame.set([PRESENCES.indexOf(presence), sendsKeepalives ? SENDS_KEEPALIVES : 0], HEADER_BYTES);
  return frame;
}

export function encodeAbort(request: OpenRequest): Buffer {
  const frame = encodeRequest(request, HEADER_BYTES);
  return writeHeader(frame, TYPES.abort, 0, frame.length - HEADER_BYTES);
}

function header(type: number, flowId: number, length: number, payloadRoom: number): Buffer {
  return writeHeader(Buffer.allocUnsafe(HEADER_BYTES + payloadRoom), type, flowId, length);
}

function writeHeader(frame: Buffer, type: number, flowId: number, length: number): Buffer {
  frame.writeUInt8(type, 0);
  frame.writeUIntBE(length, 1, 3);
  frame.writeUIntBE(flowId, 4, 6);
  return frame;
}

function withAmount(type: number, flowId: number, bytes: number): Buffer {
  const frame = header(type, flowId, 4, 4);
  frame.writeUInt32BE(bytes, HEADER_BYTES);
  return frame;
}

function withOffset(type: number, flowId: number, offset: number, dataBytes: number): Buffer {
  const frame = header(type, flowId, OFFSET_BYTES + dataBytes, OFFSET_BYTES);
  frame.writeUIntBE(offset, HEADER_BYTES, OFFSET_BYTES);
  return frame;
}
