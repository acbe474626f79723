/** Builds the packets of probes. Pure. */

import { ICMPV6, PROTOCOLS } from "@arctic/core/match";
import { checksumOf } from "./checksum.ts";
import type { IpAddress } from "./cidr.ts";

export interface Header {
  readonly source: IpAddress;
  readonly destination: IpAddress;
  /** The hop limit. */
  readonly hops?: number;
}

/** Builds an echo request (RFC 792 and RFC 4443). */
export function echoRequest(header: Header, id: number, sequence: number, payload: Uint8Array): Buffer {
  const isIpv4 = header.destination.family === 4;
  const protocol = isIpv4 ? PROTOCOLS.icmp : ICMPV6;
  const echo = Buffer.from([isIpv4 ? 8 : 128, 0, 0, 0, id >> 8, id & 255, sequence >> 8, sequence & 255, ...payload]);
  echo.writeUInt16BE(checksumOf(isIpv4 ? [echo] : [pseudoHeader(header, protocol, echo), echo]), 2);
  return ipPacket(header, protocol, echo);
}

/** Builds a SYN (RFC 9293, section 3.1). */
export function synSegment(header: Header, sourcePort: number, port: number, sequence: number): Buffer {
  const FIVE_WORDS_AND_SYN = 0x5002;
  const syn = Buffer.alloc(20);
  syn.writeUInt16BE(sourcePort, 0);
  syn.writeUInt16BE(port, 2);
  syn.writeUInt32BE(sequence, 4);
  syn.writeUInt16BE(FIVE_WORDS_AND_SYN, 12);
  syn.writeUInt16BE(65_535, 14);
  syn.writeUInt16BE(checksumOf([pseudoHeader(header, PROTOCOLS.tcp, syn), syn]), 16);
  return ipPacket(header, PROTOCOLS.tcp, syn);
}

/** Builds the pseudo-header for both families. Their field order differs, but that does not change the checksum. */
function pseudoHeader({ source, destination }: Header, protocol: number, payload: Buffer): Buffer {
  return Buffer.concat([bytesOf(source), bytesOf(destination), Buffer.from([0, payload.length, 0, protocol])]);
}

function ipPacket({ source, destination, hops = 64 }: Header, protocol: number, payload: Buffer): Buffer {
  const ends = [...bytesOf(source), ...bytesOf(destination)];
  if (destination.family === 6)
    return Buffer.from([0x60, 0, 0, 0, 0, payload.length, protocol, hops, ...ends, ...payload]);
  const head = Buffer.from([0x45, 0, 0, 20 + payload.length, 0, 0, 0, 0, hops, protocol, 0, 0, ...ends]);
  head.writeUInt16BE(checksumOf([head]), 10);
  return Buffer.concat([head, payload]);
}

export const bytesOf = ({ family, value }: IpAddress): Buffer =>
  Buffer.from(value.toString(16).padStart(family === 4 ? 8 : 32, "0"), "hex");
