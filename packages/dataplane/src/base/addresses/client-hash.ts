import { addressToBytes, type IpAddress } from "./cidr.ts";

/**
 * Distributes clients over several exits by weight. A client gets the same exit for TCP and for all other protocols,
 * because nftables computes the same hash (`jhash`) as this file.
 */

export interface Sharer {
  /** Between 1 and 100. */
  readonly weight: number;
  /** Whether the exit is currently unusable. The other exits then share its clients and keep their own. */
  readonly isOut: boolean;
}

/** An arbitrary constant. The nftables rules use the same seed. */
export const SHARE_SEED = 0x61726374;

/** Returns the exit for each hash value. The number of values that an exit gets equals its weight. */
export function slotsOf<S extends Sharer>(sharers: readonly S[]): S[] {
  const slots = sharers.flatMap((sharer) => Array<S>(sharer.weight).fill(sharer));
  const usable = slots.filter(({ isOut }) => !isOut);
  const spare = slots.length - usable.length;
  let moved = 0;
  return slots.map((sharer) => {
    if (!sharer.isOut || usable.length === 0) return sharer;
    moved += 1;
    return usable[Math.floor(((moved - 1) * usable.length) / spare)] ?? sharer;
  });
}

/** The hash of a client's address: from 0 to `count` - 1. */
export function slotNumber(client: IpAddress, count: number): number {
  return Number((BigInt(jhash(addressToBytes(client), SHARE_SEED)) * BigInt(count)) >> 32n);
}

const JHASH_INITVAL = 0xdeadbeef;

/** Bob Jenkins' hash for 4 or 16 bytes, as in the kernel's linux/jhash.h. */
function jhash(bytes: Uint8Array, seed: number): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let a = (JHASH_INITVAL + bytes.length + seed) | 0;
  let b = a;
  let c = a;
  if (bytes.length > 12) {
    a += view.getUint32(0, true);
    b += view.getUint32(4, true);
    c += view.getUint32(8, true);
    a = (a - c) ^ rotated(c, 4);
    c = (c + b) | 0;
    b = (b - a) ^ rotated(a, 6);
    a = (a + c) | 0;
    c = (c - b) ^ rotated(b, 8);
    b = (b + a) | 0;
    a = (a - c) ^ rotated(c, 16);
    c = (c + b) | 0;
    b = (b - a) ^ rotated(a, 19);
    a = (a + c) | 0;
    c = (c - b) ^ rotated(b, 4);
    b = (b + a) | 0;
  }
  a += view.getUint32(bytes.length - 4, true);
  c = (c ^ b) - rotated(b, 14);
  a = (a ^ c) - rotated(c, 11);
  b = (b ^ a) - rotated(a, 25);
  c = (c ^ b) - rotated(b, 16);
  a = (a ^ c) - rotated(c, 4);
  b = (b ^ a) - rotated(a, 14);
  c = (c ^ b) - rotated(b, 24);
  return c >>> 0;
}

const rotated = (value: number, bits: number): number => (value << bits) | (value >>> (32 - bits));
