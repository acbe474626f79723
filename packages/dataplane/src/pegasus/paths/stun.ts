import { addressFromBytes, addressToBytes } from "../../base/addresses/cidr.ts";
import type { Endpoint } from "../frames/frame.ts";

/**
 * STUN binding requests (RFC 8489), and their responses, which report the request's source address and port. A request
 * to a peer identifies the path search that it belongs to, as in ICE (RFC 8445).
 */
export type StunMessage =
  | { readonly type: "request"; readonly id: string; readonly username?: string; readonly isCounted?: boolean }
  | { readonly type: "response"; readonly id: string; readonly seen: Endpoint; readonly counts?: ProbeCounts };

/** The packets that the responder has received from the requester. Both counters wrap at 32 bits. */
export interface ProbeCounts {
  /** The requests that asked to be counted, and the tunnel's packets. */
  readonly probes: number;
  readonly tunnel: number;
  /** Whether a backup uplink carries the answering host's traffic. */
  readonly isBackup: boolean;
}

/** The length of a transaction id, which is in lower-case hex. */
export const STUN_ID_BYTES = 12;

const HEADER_BYTES = 20;
const COOKIE = 0x2112a442;
const TYPES = { request: 0x0001, response: 0x0101 } as const;
const USERNAME = 0x0006;
const XOR_MAPPED_ADDRESS = 0x0020;
/** RFC 5780. */
const PADDING = 0x0026;
/** Arctic's own attribute, which other implementations skip. It is empty in a request. */
const COUNTS = 0xc0a1;
const COUNTS_BYTES = 9;
const ATTRIBUTE_HEAD_BYTES = 4;
const FAMILIES = { 4: 1, 6: 2 } as const;

/** @param fullBytes the message is padded to this length, rounded down to a multiple of four. */
export function encodeStun(message: StunMessage, fullBytes = 0): Buffer {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt16BE(TYPES[message.type], 0);
  header.writeUInt32BE(COOKIE, 4);
  header.write(message.id, 8, "hex");
  const first =
    message.type === "response"
      ? attribute(XOR_MAPPED_ADDRESS, encodeEndpoint(message.seen, header))
      : message.username === undefined
        ? Buffer.alloc(0)
        : attribute(USERNAME, Buffer.from(message.username));
  const content = Buffer.concat([first, ...countsOf(message)]);
  const missing = Math.floor((fullBytes - HEADER_BYTES - content.length - ATTRIBUTE_HEAD_BYTES) / 4) * 4;
  const body = missing <= 0 ? content : Buffer.concat([content, attribute(PADDING, Buffer.alloc(missing))]);
  header.writeUInt16BE(body.length, 2);
  return Buffer.concat([header, body]);
}

/** Returns undefined unless the bytes are a binding request or response. Unknown attributes are skipped. */
export function decodeStun(bytes: Buffer): StunMessage | undefined {
  if (bytes.length < HEADER_BYTES || bytes.readUInt32BE(4) !== COOKIE) return undefined;
  if (bytes.readUInt16BE(2) !== bytes.length - HEADER_BYTES) return undefined;
  const id = bytes.toString("hex", 8, HEADER_BYTES);
  const attributes = attributesOf(bytes.subarray(HEADER_BYTES));
  switch (bytes.readUInt16BE(0)) {
    case TYPES.request: {
      const username = attributes.get(USERNAME)?.toString();
      const counted = attributes.has(COUNTS) ? { isCounted: true } : {};
      return { type: "request", id, ...(username === undefined ? {} : { username }), ...counted };
    }
    case TYPES.response: {
      const seen = decodeEndpoint(attributes.get(XOR_MAPPED_ADDRESS), bytes);
      return seen && { type: "response", id, seen, ...decodeCounts(attributes.get(COUNTS)) };
    }
    default:
      return undefined;
  }
}

function countsOf(message: StunMessage): Buffer[] {
  if (message.type === "request") return message.isCounted === true ? [attribute(COUNTS, Buffer.alloc(0))] : [];
  if (message.counts === undefined) return [];
  const value = Buffer.alloc(COUNTS_BYTES, Number(message.counts.isBackup));
  value.writeUInt32BE(message.counts.probes >>> 0, 0);
  value.writeUInt32BE(message.counts.tunnel >>> 0, 4);
  return [attribute(COUNTS, value)];
}

function decodeCounts(value: Buffer | undefined): { readonly counts?: ProbeCounts } {
  if (value === undefined || value.length < COUNTS_BYTES) return {};
  return { counts: { probes: value.readUInt32BE(0), tunnel: value.readUInt32BE(4), isBackup: value[8] === 1 } };
}

function attribute(type: number, value: Buffer): Buffer {
  const bytes = Buffer.alloc(ATTRIBUTE_HEAD_BYTES + padded(value.length));
  bytes.writeUInt16BE(type, 0);
  bytes.writeUInt16BE(value.length, 2);
  bytes.set(value, ATTRIBUTE_HEAD_BYTES);
  return bytes;
}

function attributesOf(body: Buffer): Map<number, Buffer> {
  const attributes = new Map<number, Buffer>();
  for (let at = 0; at + 4 <= body.length;) {
    const length = body.readUInt16BE(at + 2);
    attributes.set(body.readUInt16BE(at), body.subarray(at + 4, at + 4 + length));
    at += 4 + padded(length);
  }
  return attributes;
}

const padded = (length: number): number => Math.ceil(length / 4) * 4;

function encodeEndpoint({ address, port }: Endpoint, header: Buffer): Buffer {
  const value = Buffer.concat([Buffer.from([0, FAMILIES[address.family], 0, 0]), addressToBytes(address)]);
  value.writeUInt16BE(port, 2);
  return masked(value, header);
}

function decodeEndpoint(value: Buffer | undefined, header: Buffer): Endpoint | undefined {
  if (value === undefined || value.length < 8) return undefined;
  const plain = masked(value, header);
  const address = addressFromBytes(plain.subarray(4));
  return address === undefined ? undefined : { address, port: plain.readUInt16BE(2) };
}

/** Applies XOR with the cookie and the transaction id, because some NATs change every copy of an address that they find. */
function masked(value: Buffer, header: Buffer): Buffer {
  const mask = header.subarray(4, HEADER_BYTES);
  return Buffer.from(value.map((byte, at) => (at < 2 ? byte : byte ^ (mask[at < 4 ? at - 2 : at - 4] ?? 0))));
}
