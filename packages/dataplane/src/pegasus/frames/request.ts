import { addressFromBytes, addressToBytes, formatAddress, type IpAddress } from "../../base/addresses/cidr.ts";
import { ProtocolError } from "./protocol-error.ts";

/** The request with which a flow is opened, and its encoding in an OPEN frame. */

export interface Endpoint {
  readonly address: IpAddress;
  readonly port: number;
}

/** `192.0.2.1:80` or `[2001:db8::1]:80`. */
export function formatEndpoint({ address, port }: Endpoint): string {
  return address.family === 4 ? `${formatAddress(address)}:${port}` : `[${formatAddress(address)}]:${port}`;
}

/** The entry's request to the exit to carry a flow. */
export interface OpenRequest {
  readonly serviceId: string;
  /** The client. */
  readonly source: Endpoint;
  /** The address and port that the client connected to. */
  readonly destination: Endpoint;
  readonly transparent: boolean;
  /** Whether the connection was captured on the service's own interface, and not by a route. */
  readonly byInterface: boolean;
  /** The DSCP and the hop limit of the client's SYN. */
  readonly dscp?: number | undefined;
  readonly hopLimit?: number | undefined;
  /** The exit only tests whether the server accepts, and resets the handshake before the server's program can see it. */
  readonly isHandshakeOnly?: true;
}

/** A flow between two hosts that carries no client's connection. Fingerprints are SHA-256 in lower-case hex. */
export type PeerRequest =
  | RelayRequest
  /** Carries the packets of the tunnel between the two hosts if UDP is blocked. */
  | { readonly type: "packets" };

/** A request to a relay. */
export type RelayRequest =
  /** Wait for a peer that asks to connect to the sender. */
  | { readonly type: "relay_listen" }
  /** Connect to a waiting peer. */
  | { readonly type: "relay_connect"; readonly fingerprint: string };

export type FlowRequest = OpenRequest | PeerRequest;

const FLAG_TRANSPARENT = 1;
const FLAG_BY_INTERFACE = 2;
const FLAG_HANDSHAKE_ONLY = 4;
const FLAGS = FLAG_TRANSPARENT | FLAG_BY_INTERFACE | FLAG_HANDSHAKE_ONLY;
export const SERVICE_ID = /^svc_[0-7][0-9A-HJKMNP-TV-Z]{25}$/;
const PEER_REQUESTS = ["relay_listen", "relay_connect", "packets"] as const;
const FINGERPRINT_BYTES = 32;

/**
 * For a connection: flags u8, family u8, source and destination (address, port u16), service id in ASCII. For a peer's
 * own request: 0, 0, its number u8, and for `relay_connect` the 32 bytes of the fingerprint.
 * @param at the number of bytes to leave free before the request.
 */
export function encodeRequest(request: FlowRequest, at: number): Buffer {
  if ("type" in request) return encodePeerRequest(request, at);
  const { source, destination } = request;
  const endpointBytes = addressLength(source.address.family) + 2;
  const frame = Buffer.allocUnsafe(at + 2 + 2 * endpointBytes + request.serviceId.length);
  frame[at] =
    (request.transparent ? FLAG_TRANSPARENT : 0) |
    (request.byInterface ? FLAG_BY_INTERFACE : 0) |
    (request.isHandshakeOnly ? FLAG_HANDSHAKE_ONLY : 0);
  frame[at + 1] = source.address.family;
  writeEndpoint(frame, at + 2, source);
  writeEndpoint(frame, at + 2 + endpointBytes, destination);
  frame.write(request.serviceId, at + 2 + 2 * endpointBytes, "latin1");
  return frame;
}

function encodePeerRequest(request: PeerRequest, at: number): Buffer {
  const frame = Buffer.allocUnsafe(at + 3 + (request.type === "relay_connect" ? FINGERPRINT_BYTES : 0));
  frame.set([0, 0, PEER_REQUESTS.indexOf(request.type)], at);
  if (request.type === "relay_connect") frame.write(request.fingerprint, at + 3, "hex");
  return frame;
}

/** @throws ProtocolError */
export function decodeRequest(payload: Buffer, dscp = 0, hopLimit = 0): FlowRequest {
  const flags = payload.readUInt8(0);
  if (flags === 0 && payload[1] === 0) return decodePeerRequest(payload);
  if ((flags & ~FLAGS) !== 0) throw new ProtocolError("an OPEN has unknown flags");
  const addressBytes = addressLength(payload[1]);
  const endpointBytes = addressBytes + 2;
  const serviceId = payload.subarray(2 + 2 * endpointBytes).toString("latin1");
  if (!SERVICE_ID.test(serviceId)) throw new ProtocolError("an OPEN specifies no service");
  const request = {
    serviceId,
    source: decodeEndpoint(payload.subarray(2, 2 + endpointBytes)),
    destination: decodeEndpoint(payload.subarray(2 + endpointBytes, 2 + 2 * endpointBytes)),
    transparent: (flags & FLAG_TRANSPARENT) !== 0,
    byInterface: (flags & FLAG_BY_INTERFACE) !== 0,
    dscp: dscp === 0 ? undefined : dscp & 0x3f,
    hopLimit: hopLimit === 0 ? undefined : hopLimit,
  };
  return (flags & FLAG_HANDSHAKE_ONLY) === 0 ? request : { ...request, isHandshakeOnly: true };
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
