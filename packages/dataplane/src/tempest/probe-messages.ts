import { createHash } from "node:crypto";
import { addressFromBytes, addressToBytes, formatCidr, maskAddress, parseCidr } from "../base/addresses/cidr.ts";
import { MOST_OFFERED } from "../plan/desired/plain-networks.ts";

/** The datagrams that gateways exchange inside the tunnel. docs/internals/link-protocol.md describes their format. Pure. */

export type ProbeMessage =
  | {
      readonly type: "probe" | "answer";
      /** Whether the sender asks the receiver to check its side of the path. */
      readonly isAsking: boolean;
      /** The digest of the receiver's offer as the sender knows it. Undefined in a test of the MTU. */
      readonly knownOffer: number | undefined;
    }
  /** The networks from which the sender takes the receiver's plain packets. */
  | { readonly type: "offer"; readonly networks: readonly string[] };

export const MESSAGE_TYPE = { probe: 1, answer: 2, offer: 3 } as const;
const FLAG = { asking: 0x01, digest: 0x80 } as const;
/** A small probe or answer has its type, flags and a digest. A longer one tests the MTU. */
export const SMALL_BYTES = 6;
/** Added to the prefix length of an IPv6 network, to tell it from an IPv4 network. */
const IPV6_OFFSET = 64;

export function smallMessage(type: "probe" | "answer", knownOffer: readonly string[], isAsking = false): Buffer {
  const packet = Buffer.alloc(SMALL_BYTES, MESSAGE_TYPE[type]);
  packet.writeUInt8(FLAG.digest | (isAsking ? FLAG.asking : 0), 1);
  packet.writeUInt32BE(digestOf(knownOffer), 2);
  return packet;
}

export function offerMessage(networks: readonly string[]): Buffer {
  const encoded = networks
    .flatMap((text) => parseCidr(text) ?? [])
    .flatMap(({ family, network, prefix }) => [
      Uint8Array.of(family === 4 ? prefix : IPV6_OFFSET + prefix),
      addressToBytes({ family, value: network }).subarray(0, Math.ceil(prefix / 8)),
    ]);
  return Buffer.concat([Uint8Array.of(MESSAGE_TYPE.offer), ...encoded]);
}

export const digestOf = (offer: readonly string[]): number =>
  createHash("sha256").update(offerMessage(offer)).digest().readUInt32BE();

/** Returns undefined for a malformed message, or for an unknown type. */
export function parseMessage(packet: Buffer): ProbeMessage | undefined {
  const [type, flags = 0] = packet;
  if (type === MESSAGE_TYPE.offer) return parseOffer(packet);
  if (type !== MESSAGE_TYPE.probe && type !== MESSAGE_TYPE.answer) return undefined;
  const name = type === MESSAGE_TYPE.probe ? "probe" : "answer";
  if (packet.length > SMALL_BYTES) return { type: name, isAsking: false, knownOffer: undefined };
  if (packet.length < SMALL_BYTES || (flags & FLAG.digest) === 0) return undefined;
  return { type: name, isAsking: (flags & FLAG.asking) !== 0, knownOffer: packet.readUInt32BE(2) };
}

function parseOffer(packet: Buffer): ProbeMessage | undefined {
  const networks: string[] = [];
  for (let at = 1; at < packet.length;) {
    const code = packet.readUInt8(at);
    const prefix = code < IPV6_OFFSET ? code : code - IPV6_OFFSET;
    const bytes = Buffer.alloc(code < IPV6_OFFSET ? 4 : 16);
    const end = at + 1 + Math.ceil(prefix / 8);
    if (prefix > bytes.length * 8 || end > packet.length || networks.length === MOST_OFFERED) return undefined;
    packet.copy(bytes, 0, at + 1, end);
    const address = addressFromBytes(bytes);
    if (address === undefined || maskAddress(address, prefix) !== address.value) return undefined;
    networks.push(formatCidr({ family: address.family, network: address.value, prefix }));
    at = end;
  }
  return { type: "offer", networks };
}
