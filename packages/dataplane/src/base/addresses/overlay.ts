import { createHash } from "node:crypto";
import { memoized } from "@arctic/core/internal/base";
import { addressFromBytes, formatAddress } from "./cidr.ts";

/**
 * Addresses and ids inside the tunnel. They are computed from the peer ids, so both ends know them without exchanging
 * anything.
 */

export const OVERLAY_NETWORK = "fd61:7263:7469::/48";
const OVERLAY_PREFIX = [0xfd, 0x61, 0x72, 0x63, 0x74, 0x69];

/**
 * The next-hop addresses on a VXLAN device. Their neighbour entries are permanent, so they do not appear in any packet.
 */
export const VXLAN_GATEWAY = { 4: "169.254.77.1", 6: "fe80::1" } as const;

const CROCKFORD = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";

/** The overlay address: 48 fixed bits, then the 80 random bits of the peer id's ULID. */
export const overlayAddress = memoized((peerId: string) => {
  const address = addressFromBytes(Uint8Array.from([...OVERLAY_PREFIX, ...ulidRandomness(peerId)]));
  if (address === undefined) throw new Error(`${peerId}: an overlay address has 16 bytes`);
  return formatAddress(address);
});

/** The VXLAN network id of a pair of peers, the same at both ends: the first 24 bits of SHA-256 over the sorted ids, never 0. */
export function pairVni(onePeerId: string, otherPeerId: string): number {
  return vniOf([onePeerId, otherPeerId].sort().join("\n"));
}

const vniOf = memoized((ids: string) => createHash("sha256").update(ids).digest().readUIntBE(0, 3) || 1);

/** The MAC address of a peer on its VXLAN devices, derived from its id. */
export const overlayMac = memoized((peerId: string) => macFrom(`arctic vxlan ${peerId}`));

/** Derives a stable, locally administered unicast MAC address from a text. */
export function macFrom(text: string): string {
  const digest = createHash("sha256").update(text).digest();
  return ["02", ...[...digest.subarray(0, 5)].map((byte) => byte.toString(16).padStart(2, "0"))].join(":");
}

/** Decodes the 80 random bits in the last 16 characters of the id. */
function ulidRandomness(peerId: string): number[] {
  let value = 0n;
  for (const character of peerId.slice(-16)) {
    const digit = CROCKFORD.indexOf(character);
    if (digit < 0) throw new Error(`${peerId} is not a peer id: ${character} is not a ULID digit`);
    value = (value << 5n) | BigInt(digit);
  }
  return Array.from({ length: 10 }, (_, at) => Number((value >> BigInt(72 - 8 * at)) & 0xffn));
}
