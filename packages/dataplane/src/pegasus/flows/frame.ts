import { addressFromBytes, addressToBytes, formatAddress, type IpAddress } from "../../addresses/cidr.ts";
import { buffers, type PooledBuffer } from "./buffer-pool.ts";

/**
 * The frames of a channel: a 10-byte header (type u8, payload length u24, flow id u48, big-endian) and a payload. A
 * malformed frame is a {@link ProtocolError}, and its receiver closes the session.
 */

export interface Endpoint {
  readonly address: IpAddress;
  readonly port: number;
}

/** `192.0.2.1:80` or `[2001:db8::1]:80`. */
export function formatEndpoint({ address, port }: Endpoint): string {
  return address.family === 4 ? `${formatAddress(address)}:${port}` : `[${formatAddress(address)}]:${port}`;
}

/** The entry's request that the exit carries a flow. */
export interface OpenRequest {
  readonly serviceId: string;
  /** The client. */
  readonly source: Endpoint;
  /** The address and port that the client connected to. */
  readonly destination: Endpoint;
  readonly transparent: boolean;
  /** Whether the connection was captured on the service's own interface, and not by a route. */
  readonly byInterface: boolean;
}

/** A flow between two hosts that carries no client's connection. Fingerprints are SHA-256 in lower-case hex. */
export type PeerRequest =
  | RelayRequest
  /** Carries the packets of the tunnel between the two hosts if UDP is blocked. */
  | { readonly type: "packets" };

/** A request to a relay. */
export type RelayRequest =
  /** Wait for a peer that asks for this one. */
  | { readonly type: "relay_listen" }
  /** Connect to a peer that waits. */
  | { readonly type: "relay_connect"; readonly fingerprint: string };

export type FlowRequest = OpenRequest | PeerRequest;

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

export type Frame =
  /** `received` counts all bytes that arrived on the channel. The flow id is 0. */
  | { readonly type: "ack"; readonly received: number }
  /** The sender is being replaced: the receiver opens further flows in a new session. The flow id is 0. */
  | { readonly type: "goaway" }
  /** Asks the other side for a PONG. The flow id is 0. */
  | { readonly type: "ping" }
  /** Services that end at the sender, and whose networks it cannot reach now. The flow id is 0. */
  | { readonly type: "pong"; readonly lostServiceIds: readonly string[] }
  | { readonly type: "open"; readonly flowId: number; readonly request: FlowRequest }
  | { readonly type: "accept"; readonly flowId: number }
  /**
   * A DATA frame, or a part of one. `offset` is its position in the flow. `bytes` is not empty, and the receiver may
   * keep it until it calls `giveBack`.
   */
  | ({ readonly type: "data"; readonly flowId: number; readonly offset: number } & PooledBuffer)
  | { readonly type: "credit"; readonly flowId: number; readonly bytes: number }
  /** The sender's direction of the flow ends at `offset`. `isBroken`: its TCP connection was reset after these bytes. */
  | { readonly type: "fin"; readonly flowId: number; readonly offset: number; readonly isBroken: boolean }
  | { readonly type: "reset"; readonly flowId: number; readonly code: ResetCode };

/** The other side broke the protocol, by a bug or an attack. */
export class ProtocolError extends Error {
  override readonly name = "ProtocolError";
}

export const HEADER_BYTES = 10;
const OFFSET_BYTES = 6;
const FIN_BYTES = OFFSET_BYTES + 1;
/** Limits how long a bulk flow can delay the others on its channel. */
export const MAX_DATA_BYTES = 64 * 1024;
/** The data of a frame that is 64 KiB long with its header. So frames fill TLS records. */
export const SENT_DATA_BYTES = MAX_DATA_BYTES - 16;
const MAX_OPEN_BYTES = 128;
const SERVICE_ID_BYTES = 30;
const MAX_PONG_SERVICES = 1000;

const TYPES = {
  ...{ open: 1, accept: 2, data: 3, credit: 4, fin: 5, reset: 6, ack: 7, goaway: 8 },
  ...{ ping: 9, pong: 10 },
} as const;
/** The types of frames that name no flow. */
const SESSION_TYPES: ReadonlySet<number> = new Set([TYPES.ack, TYPES.goaway, TYPES.ping, TYPES.pong]);
const FLAG_TRANSPARENT = 1;
const FLAG_BY_INTERFACE = 2;
const SERVICE_ID = /^svc_[0-7][0-9A-HJKMNP-TV-Z]{25}$/;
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

/** Names at most 1000 services. */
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

/**
 * Payload for a connection: flags u8, family u8, source and destination (address, port u16), service id in ASCII. Payload
 * for a peer's own request: 0, 0, its number u8, and for `relay_connect` the 32 bytes of the fingerprint.
 */
export function encodeOpen(flowId: number, request: FlowRequest): Buffer {
  if ("type" in request) return encodePeerRequest(flowId, request);
  const { source, destination } = request;
  const flags = (request.transparent ? FLAG_TRANSPARENT : 0) | (request.byInterface ? FLAG_BY_INTERFACE : 0);
  const endpointBytes = addressLength(source.address.family) + 2;
  const length = 2 + 2 * endpointBytes + request.serviceId.length;
  const frame = header(TYPES.open, flowId, length, length);
  frame[HEADER_BYTES] = flags;
  frame[HEADER_BYTES + 1] = source.address.family;
  writeEndpoint(frame, HEADER_BYTES + 2, source);
  writeEndpoint(frame, HEADER_BYTES + 2 + endpointBytes, destination);
  frame.write(request.serviceId, HEADER_BYTES + 2 + 2 * endpointBytes, "latin1");
  return frame;
}

const PEER_REQUESTS = ["relay_listen", "relay_connect", "packets"] as const;
const FINGERPRINT_BYTES = 32;

function encodePeerRequest(flowId: number, request: PeerRequest): Buffer {
  const length = 3 + (request.type === "relay_connect" ? FINGERPRINT_BYTES : 0);
  const frame = header(TYPES.open, flowId, length, length);
  frame.set([0, 0, PEER_REQUESTS.indexOf(request.type)], HEADER_BYTES);
  if (request.type === "relay_connect") frame.write(request.fingerprint, HEADER_BYTES + 3, "hex");
  return frame;
}

export function encodeAccept(flowId: number): Buffer {
  return header(TYPES.accept, flowId, 0, 0);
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

/** A DATA frame whose data is still arriving. */
interface DataFrame {
  readonly flowId: number;
  /** Position of the next byte in the flow. */
  offset: number;
  missing: number;
}

/**
 * Decodes frames from chunks of any size. It passes on DATA as it arrives, and other frames when they are complete. The
 * caller may reuse the memory of a chunk afterwards.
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
        rest = this.#passData(rest, this.#data, receive);
        continue;
      }
      if (rest.length < HEADER_BYTES) break;
      const type = rest.readUInt8(0);
      const length = rest.readUIntBE(1, 3);
      const flowId = rest.readUIntBE(4, 6);
      checkHeader(type, length, flowId);
      if (type === TYPES.data) {
        if (rest.length < HEADER_BYTES + OFFSET_BYTES) break;
        this.#data = { flowId, offset: decodeOffset(rest.subarray(HEADER_BYTES)), missing: length - OFFSET_BYTES };
        rest = rest.subarray(HEADER_BYTES + OFFSET_BYTES);
        continue;
      }
      if (rest.length < HEADER_BYTES + length) break;
      receive(decodeFrame(type, flowId, rest.subarray(HEADER_BYTES, HEADER_BYTES + length)));
      rest = rest.subarray(HEADER_BYTES + length);
    }
    if (rest.length > 0) this.#partial = Buffer.from(rest);
  }

  #passData(rest: Buffer, data: DataFrame, receive: (frame: Frame) => void): Buffer {
    const { bytes, giveBack } = buffers.copy(rest.subarray(0, data.missing));
    const { flowId, offset } = data;
    data.offset += bytes.length;
    data.missing -= bytes.length;
    if (data.missing === 0) this.#data = undefined;
    receive({ type: "data", flowId, offset, bytes, giveBack });
    return rest.subarray(bytes.length);
  }
}

const EMPTY = Buffer.alloc(0);

function header(type: number, flowId: number, length: number, payloadRoom: number): Buffer {
  const frame = Buffer.allocUnsafe(HEADER_BYTES + payloadRoom);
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
    throw new ProtocolError(`a frame of type ${type} names flow ${flowId}`);
  const [least, most] = payloadBounds(type);
  if (length < least || length > most) throw new ProtocolError(`a frame of type ${type} is ${length} bytes long`);
}

function payloadBounds(type: number): readonly [number, number] {
  switch (type) {
    case TYPES.open:
      return [1, MAX_OPEN_BYTES];
    case TYPES.data:
      return [OFFSET_BYTES + 1, OFFSET_BYTES + MAX_DATA_BYTES];
    case TYPES.credit:
      return [4, 4];
    case TYPES.reset:
      return [1, 1];
    case TYPES.accept:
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
      return { type: "open", flowId, request: decodeOpen(payload) };
    case TYPES.accept:
      return { type: "accept", flowId };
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
  if (!ids.every((id) => SERVICE_ID.test(id))) throw new ProtocolError("a PONG names no service");
  return ids;
}

function decodeCredit(payload: Buffer): number {
  const bytes = payload.readUInt32BE(0);
  if (bytes === 0) throw new ProtocolError("a CREDIT grants nothing");
  return bytes;
}

function decodeOpen(payload: Buffer): FlowRequest {
  const flags = payload.readUInt8(0);
  if (flags === 0 && payload[1] === 0) return decodePeerRequest(payload);
  if ((flags & ~(FLAG_TRANSPARENT | FLAG_BY_INTERFACE)) !== 0) throw new ProtocolError("an OPEN has unknown flags");
  const addressBytes = addressLength(payload[1]);
  const endpointBytes = addressBytes + 2;
  const serviceId = payload.subarray(2 + 2 * endpointBytes).toString("latin1");
  if (!SERVICE_ID.test(serviceId)) throw new ProtocolError("an OPEN names no service");
  return {
    serviceId,
    source: decodeEndpoint(payload.subarray(2, 2 + endpointBytes)),
    destination: decodeEndpoint(payload.subarray(2 + endpointBytes, 2 + 2 * endpointBytes)),
    transparent: (flags & FLAG_TRANSPARENT) !== 0,
    byInterface: (flags & FLAG_BY_INTERFACE) !== 0,
  };
}

function decodePeerRequest(payload: Buffer): PeerRequest {
  const type = PEER_REQUESTS[payload[2] ?? PEER_REQUESTS.length];
  const fingerprint = payload.toString("hex", 3);
  const isWhole = fingerprint.length === (type === "relay_connect" ? 2 * FINGERPRINT_BYTES : 0);
  if (type === undefined || !isWhole) throw new ProtocolError("an OPEN has an unknown request");
  return type === "relay_connect" ? { type, fingerprint } : { type };
}

function addressLength(family: number | undefined): number {
  if (family === 4) return 4;
  if (family === 6) return 16;
  throw new ProtocolError("an OPEN has an unknown address family");
}

function writeEndpoint(frame: Buffer, at: number, { address, port }: Endpoint): void {
  const bytes = addressToBytes(address);
  frame.set(bytes, at);
  frame.writeUInt16BE(port, at + bytes.length);
}

function decodeEndpoint(bytes: Buffer): Endpoint {
  const address = addressFromBytes(bytes.subarray(0, -2));
  const port = bytes.readUInt16BE(bytes.length - 2);
  if (address === undefined || port === 0) throw new ProtocolError("an OPEN has a malformed address");
  return { address, port };
}
