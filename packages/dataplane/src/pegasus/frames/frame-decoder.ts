import { buffers } from "../buffers/buffer-pool.ts";
import {
  ENDPOINT_BYTES,
  ENDS,
  FIN_BYTES,
  type Frame,
  HEADER_BYTES,
  INITIAL_WINDOW_BYTES,
  MAX_DATA_BYTES,
  MAX_PADDING_BYTES,
  MAX_PONG_SERVICES,
  MIN_WINDOW_BYTES,
  OFFSET_BYTES,
  OPEN_BYTES,
  POOL_BYTES,
  PRESENCES,
  RESET_CODES,
  type ResetCode,
  TYPES,
} from "./frame.ts";
import { ProtocolError } from "./protocol-error.ts";
import { decodeRequest, SERVICE_ID } from "./request.ts";

/** Decodes and checks the frames of frame.ts. */

const MAX_REQUEST_BYTES = 128;
const SERVICE_ID_BYTES = 30;
/** The types of frames that have no flow id. */
const SESSION_TYPES: ReadonlySet<number> = new Set(
  (["ack", "goaway", "ping", "pong", "pool", "return", "abort", "need", "extra", "padding"] as const).map(
    (name) => TYPES[name],
  ),
);
const codesByNumber: ReadonlyMap<number, ResetCode> = new Map(
  Object.entries(RESET_CODES).map(([code, number]) => [number, code as ResetCode]),
);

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
    case TYPES.abort:
      return [1, MAX_REQUEST_BYTES];
    case TYPES.endpoint:
      return [ENDPOINT_BYTES, ENDPOINT_BYTES];
    case TYPES.open:
      return [OPEN_BYTES + 1, OPEN_BYTES + MAX_REQUEST_BYTES];
    case TYPES.data:
      return [OFFSET_BYTES + 1, OFFSET_BYTES + MAX_DATA_BYTES];
    case TYPES.pool:
      return [POOL_BYTES, POOL_BYTES];
    case TYPES.credit:
    case TYPES.return:
    case TYPES.need:
    case TYPES.extra:
      return [4, 4];
    case TYPES.padding:
      return [0, MAX_PADDING_BYTES];
    case TYPES.reset:
    case TYPES.ending:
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
    case TYPES.open: {
      const windows = { fromOpener: decodeWindow(payload, 0), toOpener: decodeWindow(payload, 3) };
      const request = decodeRequest(payload.subarray(OPEN_BYTES), payload[6], payload[7]);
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
      return { type: "endpoint", flowId, presence, sendsKeepalives: payload[1] !== 0 };
    }
    case TYPES.ending: {
      const end = ENDS[payload.readUInt8(0)];
      if (end === undefined) throw new ProtocolError("an ENDING has an unknown end");
      return { type: "ending", flowId, end };
    }
    case TYPES.pool:
      return { type: "pool", bytes: payload.readUInt32BE(0), startWindow: decodeWindow(payload, 4) };
    case TYPES.return:
      return { type: "return", bytes: payload.readUInt32BE(0) };
    case TYPES.need:
      return { type: "need", bytes: payload.readUInt32BE(0) };
    case TYPES.extra:
      return { type: "extra", bytes: payload.readUInt32BE(0) };
    case TYPES.padding:
      return { type: "padding" };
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
