import { buffers, type PooledBuffer } from "./buffer-pool.ts";
import { ProtocolError } from "./protocol-error.ts";
import { decodeRequest, encodeRequest, type FlowRequest, type OpenRequest, SERVICE_ID } from "./request.ts";
import { INITIAL_WINDOW_BYTES, MIN_WINDOW_BYTES, type Windows } from "./window.ts";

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
const PRESENCES = ["present", "doubtful", "silent"] as const;
export type Presence = (typeof PRESENCES)[number];

/** What a gateway knows about its own end of a flow. */
export interface EndpointReport {
  readonly presence: Presence;
  readonly sendsKeepalives: boolean;
  /** Present if the sender asks for one check with each report, instead of a check every few seconds. */
  readonly asksForChecks?: true;
}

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
  /** A connection of an earlier session was lost, and the receiver's end may not know it. The flow id is 0. */
  | { readonly type: "abort"; readonly request: OpenRequest }
  | ({ readonly type: "endpoint"; readonly flowId: number } & EndpointReport)
  | { readonly type: "open"; readonly flowId: number; readonly request: FlowRequest; readonly windows?: Windows }
  | { readonly type: "accept"; readonly flowId: number }
  /** `offset` is the position in the flow. `bytes` is not empty, and the receiver may keep it until it calls `giveBack`. */
  | ({ readonly type: "data"; readonly flowId: number; readonly offset: number } & PooledBuffer)
  /** The flow's reader has stalled while memory is short: send no DATA until the next CREDIT. */
  | { readonly type: "hold"; readonly flowId: number }
  | { readonly type: "credit"; readonly flowId: number; readonly bytes: number }
  /** The sender's direction of the flow ends at `offset`. `isBroken`: its TCP connection was reset after these bytes. */
  | { readonly type: "fin"; readonly flowId: number; readonly offset: number; readonly isBroken: boolean }
  | { readonly type: "reset"; readonly flowId: number; readonly code: ResetCode };

/** Credit for the DATA of all flows together, and the window with which new flows may start to send. */
export interface PoolGrant {
  readonly bytes: number;
  readonly startWindow: number;
}

export const HEADER_BYTES = 10;
const OFFSET_BYTES = 6;
/** Two windows, the DSCP and the hop limit. */
const START_BYTES = 8;
const POOL_BYTES = 7;
const ENDPOINT_BYTES = 2;
const ASKS_FOR_CHECKS = 2;
const FIN_BYTES = OFFSET_BYTES + 1;
/** Limits how long a bulk flow can delay the other flows on its channel. */
export const MAX_DATA_BYTES = 64 * 1024;
/** Four frames of this size plus a segment header just fit into 256 KiB, so they fill whole TLS records. */
export const SENT_DATA_BYTES = MAX_DATA_BYTES - 19;
const MAX_OPEN_BYTES = 128;
const SERVICE_ID_BYTES = 30;
const MAX_PONG_SERVICES = 1000;

const TYPES = {
  open: 1,
  accept: 2,
  data: 3,
  credit: 4,
  fin: 5,
  reset: 6,
  ack: 7,
  goaway: 8,
  ping: 9,
  pong: 10,
  start: 11,
  pool: 12,
  return: 13,
  hold: 14,
  endpoint: 15,
  abort: 16,
} as const;
/** The types of frames that have no flow id. */
const SESSION_TYPES: ReadonlySet<number> = new Set(
  (["ack", "goaway", "ping", "pong", "pool", "return", "abort"] as const).map((name) => TYPES[name]),
);
const codesByNumber: ReadonlyMap<number, ResetCode> = new Map(
  Object.entries(RESET_CODES).map(([code, number]) => [number, code as ResetCode]),
);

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

/** @param windows absent in version 2, whose OPEN holds only the request. */
export function encodeOpen(flowId: number, request: FlowRequest, windows?: Windows): Buffer {
  const frame = encodeRequest(request, HEADER_BYTES + (windows === undefined ? 0 : START_BYTES));
  writeHeader(frame, windows === undefined ? TYPES.open : TYPES.start, flowId, frame.length - HEADER_BYTES);
  if (windows === undefined) return frame;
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
  const frame = header(TYPES.return, 0, 4, 4);
  frame.writeUInt32BE(bytes, HEADER_BYTES);
  return frame;
}

export function encodeAccept(flowId: number): Buffer {
  return header(TYPES.accept, flowId, 0, 0);
}

export function encodeHold(flowId: number): Buffer {
  return header(TYPES.hold, flowId, 0, 0);
}

export function encodeCredit(flowId: number, bytes: number): Buffer {
  const frame = header(TYPES.credit, flowId, 4, 4);
  frame.writeUInt32BE(bytes, HEADER_BYTES);
  return frame;
}

export function encodeFin(flowId: number, offset: number, isBroken = false): Buffer {
  const frame = header(TYPES.fin, flowId, FIN_BYTES, FIN_BYTES);
  frame.writeUIntBE(offset, HEADER_BYTES, OFFSET_BYTES);
  frame.writeUInt8(isBroken ? 1 : 0, HEADER_BYTES + OFFSET_BYTES);
  return frame;
}

export function encodeReset(flowId: number, code: ResetCode): Buffer {
  const frame = header(TYPES.reset, flowId, 1, 1);
  frame.writeUInt8(RESET_CODES[code], HEADER_BYTES);
  return frame;
}

export function encodeEndpoint(flowId: number, { presence, sendsKeepalives, asksForChecks }: EndpointReport): Buffer {
  const frame = header(TYPES.endpoint, flowId, ENDPOINT_BYTES, ENDPOINT_BYTES);
  frame.set([PRESENCES.indexOf(presence), asksForChecks ? ASKS_FOR_CHECKS : Number(sendsKeepalives)], HEADER_BYTES);
  return frame;
}

export function encodeAbort(request: OpenRequest): Buffer {
  const frame = encodeRequest(request, HEADER_BYTES);
  return writeHeader(frame, TYPES.abort, 0, frame.length - HEADER_BYTES);
}

/** A DATA frame whose data is still arriving. */
interface DataFrame {
  readonly frame: Extract<Frame, { type: "data" }>;
  filled: number;
}

/**
 * Decodes frames from chunks of any size. The caller may reuse the memory of a chunk afterwards.
 */
export class FrameDecoder {
  /** The start of a frame that has not fully arrived, without the data of a DATA frame. */
  #partial: Buffer = EMPTY;
  #data: DataFrame | undefined;

  /** @throws ProtocolError if a frame is malformed. The decoder cannot be used afterwards. */
  push(chunk: Buffer, receive: (frame: Frame) => void): void {
    let rest = this.#partial.length === 0 ? chunk : Buffer.concat([this.#partial, chunk]);
    this.#partial = EMPTY;
    while (rest.length > 0) {
      if (this.#data !== undefined) {
        rest = this.#collectData(rest, this.#data, receive);
        continue;
      }
      if (rest.length < HEADER_BYTES) break;
      const type = rest.readUInt8(0);
      const length = rest.readUIntBE(1, 3);
      const flowId = rest.readUIntBE(4, 6);
      checkHeader(type, length, flowId);
      if (type === TYPES.data) {
        if (rest.length < HEADER_BYTES + OFFSET_BYTES) break;
        const offset = decodeOffset(rest.subarray(HEADER_BYTES));
        const { bytes, giveBack } = buffers.take(length - OFFSET_BYTES);
        this.#data = { frame: { type: "data", flowId, offset, bytes, giveBack }, filled: 0 };
        rest = rest.subarray(HEADER_BYTES + OFFSET_BYTES);
        continue;
      }
      if (rest.length < HEADER_BYTES + length) break;
      receive(decodeFrame(type, flowId, rest.subarray(HEADER_BYTES, HEADER_BYTES + length)));
      rest = rest.subarray(HEADER_BYTES + length);
    }
    if (rest.length > 0) this.#partial = Buffer.from(rest);
  }

  #collectData(rest: Buffer, data: DataFrame, receive: (frame: Frame) => void): Buffer {
    const { frame } = data;
    const copied = rest.copy(frame.bytes, data.filled);
    data.filled += copied;
    if (data.filled < frame.bytes.length) return EMPTY;
    this.#data = undefined;
    receive(frame);
    return rest.subarray(copied);
  }
}

const EMPTY = Buffer.alloc(0);

function header(type: number, flowId: number, length: number, payloadRoom: number): Buffer {
  return writeHeader(Buffer.allocUnsafe(HEADER_BYTES + payloadRoom), type, flowId, length);
}

function writeHeader(frame: Buffer, type: number, flowId: number, length: number): Buffer {
  frame.writeUInt8(type, 0);
  frame.writeUIntBE(length, 1, 3);
  frame.writeUIntBE(flowId, 4, 6);
  return frame;
}

function withOffset(type: number, flowId: number, offset: number, dataBytes: number): Buffer {
  const frame = header(type, flowId, OFFSET_BYTES + dataBytes, OFFSET_BYTES);
  frame.writeUIntBE(offset, HEADER_BYTES, OFFSET_BYTES);
  return frame;
}

const decodeOffset = (payload: Buffer): number => payload.readUIntBE(0, OFFSET_BYTES);

/** Checks the header before the payload arrives, so that the decoder does not buffer a frame that it will refuse. */
function checkHeader(type: number, length: number, flowId: number): void {
  if ((flowId === 0) !== SESSION_TYPES.has(type))
    throw new ProtocolError(`a frame of type ${type} refers to flow ${flowId}`);
  const [least, most] = payloadBounds(type);
  if (length < least || length > most) throw new ProtocolError(`a frame of type ${type} is ${length} bytes long`);
}

function payloadBounds(type: number): readonly [number, number] {
  switch (type) {
    case TYPES.open:
    case TYPES.abort:
      return [1, MAX_OPEN_BYTES];
    case TYPES.endpoint:
      return [ENDPOINT_BYTES, ENDPOINT_BYTES];
    case TYPES.start:
      return [START_BYTES + 1, START_BYTES + MAX_OPEN_BYTES];
    case TYPES.data:
      return [OFFSET_BYTES + 1, OFFSET_BYTES + MAX_DATA_BYTES];
    case TYPES.pool:
      return [POOL_BYTES, POOL_BYTES];
    case TYPES.credit:
    case TYPES.return:
      return [4, 4];
    case TYPES.reset:
      return [1, 1];
    case TYPES.accept:
    case TYPES.hold:
    case TYPES.goaway:
    case TYPES.ping:
      return [0, 0];
    case TYPES.pong:
      return [0, MAX_PONG_SERVICES * SERVICE_ID_BYTES];
    case TYPES.fin:
      return [FIN_BYTES, FIN_BYTES];
    case TYPES.ack:
      return [OFFSET_BYTES, OFFSET_BYTES];
  }
  throw new ProtocolError(`a frame has the unknown type ${type}`);
}

function decodeFrame(type: number, flowId: number, payload: Buffer): Frame {
  switch (type) {
    case TYPES.open:
      return { type: "open", flowId, request: decodeRequest(payload) };
    case TYPES.start: {
      const windows = { fromOpener: decodeWindow(payload, 0), toOpener: decodeWindow(payload, 3) };
      const request = decodeRequest(payload.subarray(START_BYTES), payload[6], payload[7]);
      return { type: "open", flowId, request, windows };
    }
    case TYPES.abort: {
      const request = decodeRequest(payload);
      if ("type" in request) throw new ProtocolError("an ABORT specifies no connection");
      return { type: "abort", request };
    }
    case TYPES.endpoint: {
      const presence = PRESENCES[payload.readUInt8(0)];
      if (presence === undefined) throw new ProtocolError("an ENDPOINT has an unknown state");
      const report = { type: "endpoint", flowId, presence, sendsKeepalives: payload[1] !== 0 } as const;
      return payload[1] === ASKS_FOR_CHECKS ? { ...report, asksForChecks: true } : report;
    }
    case TYPES.pool:
      return { type: "pool", bytes: payload.readUInt32BE(0), startWindow: decodeWindow(payload, 4) };
    case TYPES.return:
      return { type: "return", bytes: payload.readUInt32BE(0) };
    case TYPES.accept:
      return { type: "accept", flowId };
    case TYPES.hold:
      return { type: "hold", flowId };
    case TYPES.credit:
      return { type: "credit", flowId, bytes: decodeCredit(payload) };
    case TYPES.fin:
      return { type: "fin", flowId, offset: decodeOffset(payload), isBroken: payload[OFFSET_BYTES] !== 0 };
    case TYPES.ack:
      return { type: "ack", received: decodeOffset(payload) };
    case TYPES.goaway:
      return { type: "goaway" };
    case TYPES.ping:
      return { type: "ping" };
    case TYPES.pong:
      return { type: "pong", lostServiceIds: decodeServiceIds(payload) };
  }
  const code = codesByNumber.get(payload.readUInt8(0));
  if (code === undefined || code === "link_lost") throw new ProtocolError("a RESET has an unknown code");
  return { type: "reset", flowId, code };
}

function decodeServiceIds(payload: Buffer): string[] {
  const ids = payload.toString("latin1").match(/.{1,30}/gs) ?? [];
  if (!ids.every((id) => SERVICE_ID.test(id))) throw new ProtocolError("a PONG specifies no service");
  return ids;
}

function decodeCredit(payload: Buffer): number {
  const bytes = payload.readUInt32BE(0);
  if (bytes === 0) throw new ProtocolError("a CREDIT grants nothing");
  return bytes;
}

function decodeWindow(payload: Buffer, at: number): number {
  const bytes = payload.readUIntBE(at, 3);
  if (bytes < MIN_WINDOW_BYTES || bytes > INITIAL_WINDOW_BYTES)
    throw new ProtocolError(`a flow cannot start with a window of ${bytes} bytes`);
  return bytes;
}
