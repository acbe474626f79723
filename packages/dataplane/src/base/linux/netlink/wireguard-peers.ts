import { createHash } from "node:crypto";
import { addressFromBytes, formatAddress } from "../../addresses/cidr.ts";
import { attribute, attributesFrom, dumpGeneric, genericFamily, valueAt } from "./netlink.ts";

/** Reads the peers and the settings of the kernel's WireGuard, as `wg show` does (linux/wireguard.h). */

export interface KernelPeer {
  /** base64url. */
  readonly publicKey: string;
  /** `address:port`, with an IPv6 address in brackets. */
  readonly endpoint: string | undefined;
  /** Seconds since the epoch, or 0 before the first handshake. */
  readonly handshakeAtS: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
}

const WG_CMD_GET_DEVICE = 0;
const DEVICE = { name: 2, privateKey: 3, listenPort: 6, peers: 8 } as const;
const PEER = { publicKey: 1, endpoint: 4, keepalive: 5, handshake: 6, bytesIn: 7, bytesOut: 8, allowedIps: 9 } as const;
const SOCKADDR_IN6_BYTES = 28;

/** Undefined if the kernel refuses, for example because this thread's namespace has no such interface. */
export function readWireguardPeers(name: string): KernelPeer[] | undefined {
  return dumpDevice(name)?.flatMap(peersFrom);
}

/** Returns a digest that changes with the interface's settings, but not with its traffic. Undefined if the kernel refuses. */
export function readWireguardDigest(name: string): string | undefined {
  const messages = dumpDevice(name);
  return messages && settingsDigestOf(messages);
}

export function settingsDigestOf(messages: readonly Buffer[]): string {
  const hash = createHash("sha256");
  for (const attributes of messages) {
    for (const type of [DEVICE.privateKey, DEVICE.listenPort]) hash.update(valueAt(attributes, type));
    for (const { value: peer } of attributesFrom(valueAt(attributes, DEVICE.peers)))
      for (const type of [PEER.publicKey, PEER.endpoint, PEER.keepalive, PEER.allowedIps])
        hash.update(valueAt(peer, type));
  }
  return hash.digest("hex");
}

function dumpDevice(name: string): Buffer[] | undefined {
  const family = genericFamily("wireguard");
  const request = attribute(DEVICE.name, Buffer.from(`${name}\0`, "latin1"));
  return family === undefined ? undefined : dumpGeneric(family, WG_CMD_GET_DEVICE, request);
}

/** Takes the attributes of one message. A peer with many allowed addresses continues in the next, without its counters. */
export function peersFrom(attributes: Buffer): KernelPeer[] {
  return attributesFrom(valueAt(attributes, DEVICE.peers)).flatMap(({ value: peer }) => {
    const number = (type: number): number => Number(valueAt(peer, type).readBigUInt64LE());
    if (valueAt(peer, PEER.handshake).length === 0) return [];
    return {
      publicKey: valueAt(peer, PEER.publicKey).toString("base64url"),
      endpoint: endpointFrom(valueAt(peer, PEER.endpoint)),
      handshakeAtS: number(PEER.handshake),
      bytesIn: number(PEER.bytesIn),
      bytesOut: number(PEER.bytesOut),
    };
  });
}

/** Reads a struct sockaddr_in or sockaddr_in6. The zone of a link-local address is the number of its interface. */
function endpointFrom(sockaddr: Buffer): string | undefined {
  const isIpv6 = sockaddr.length === SOCKADDR_IN6_BYTES;
  const address = addressFromBytes(isIpv6 ? sockaddr.subarray(8, 24) : sockaddr.subarray(4, 8));
  if (address === undefined) return undefined;
  const port = sockaddr.readUInt16BE(2);
  if (!isIpv6) return `${formatAddress(address)}:${port}`;
  const zone = sockaddr.readUInt32LE(24);
  return `[${formatAddress(address)}${zone === 0 ? "" : `%${zone}`}]:${port}`;
}
