/**
 * IP addresses and networks as numbers, built on core's parser. Unlike signed records, settings and the kernel may
 * write an IPv6 address in any valid notation.
 */

import { type Cidr, type IpAddress, isIpv4Mapped, maskAddress, networkOf, parseAnyAddress } from "@arctic/core/cidr";
import { memoized } from "@arctic/core/internal/base";
import { overlaps } from "@arctic/core/match";

export {
  type Cidr,
  formatAddress,
  formatCidr,
  type IpAddress,
  isInCidr,
  maskAddress,
  networkOf,
} from "@arctic/core/cidr";

/** Reads an IPv4 or IPv6 address; undefined for any other text. An IPv4-mapped address is refused. */
export function parseAddress(text: string): IpAddress | undefined {
  const address = parseAnyAddress(text);
  return address !== undefined && !isIpv4Mapped(address) ? address : undefined;
}

/** Like {@link parseAddress}, for addresses that a kernel socket reports: `::ffff:10.0.0.1` is read as IPv4. */
export function parseSocketAddress(text: string): IpAddress | undefined {
  const address = parseAnyAddress(text.includes(":") ? text.replace(/%.*$/, "") : text);
  return address === undefined ? undefined : ipv4Within(address);
}

/** Converts an IPv4-mapped address to IPv4. Returns any other address unchanged. */
export function ipv4Within(address: IpAddress): IpAddress {
  return isIpv4Mapped(address) ? { family: 4, value: address.value & 0xffffffffn } : address;
}

/** Reads a CIDR without host bits; undefined for any other text. */
export function parseCidr(text: string): Cidr | undefined {
  const cidr = parsedCidr(text);
  // Return a copy, because callers compare networks by object identity.
  return cidr && { ...cidr };
}

const parsedCidr = memoized((text: string) => {
  const cidr = networkOf(text);
  return cidr?.network === parseAnyAddress(text.replace(/\/.*/, ""))?.value ? cidr : undefined;
});

/** Returns the /32 or /128 network that contains only this address. */
export const single = ({ family, value }: IpAddress): Cidr => ({
  family,
  network: value,
  prefix: family === 4 ? 32 : 128,
});

export const everything = (family: 4 | 6): Cidr => ({ family, network: 0n, prefix: 0 });

/** Translates a subnet of `from` to the same offset in `to`. `from` and `to` must have the same size. */
export const moved = (part: Cidr, from: Cidr, to: Cidr): Cidr => ({
  ...part,
  network: part.network - from.network + to.network,
});

/** Returns the networks that lie inside no other network of the list, without duplicates. */
export function outermost(networks: readonly Cidr[]): Cidr[] {
  const prefixes = new Prefixes(networks);
  const distinct = new Map(networks.map((one) => [`${one.family} ${one.network} ${one.prefix}`, one]));
  return [...distinct.values()].filter(
    (one) => prefixes.longestAround({ ...one, prefix: one.prefix - 1 }) === undefined,
  );
}

/** Returns a test for whether a network has an address in common with any of these. A test takes logarithmic time. */
export function overlapTest(networks: readonly Cidr[]): (network: Cidr) => boolean {
  const compare = (a: Cidr, b: Cidr): number => a.family - b.family || Math.sign(Number(a.network - b.network));
  const sorted = outermost(networks).sort(compare);
  return (network) => {
    let low = 0;
    let high = sorted.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (compare(sorted[middle] as Cidr, network) < 0) low = middle + 1;
      else high = middle;
    }
    return sorted.slice(Math.max(0, low - 1), low + 1).some((neighbour) => overlaps(neighbour, network));
  };
}

/** A set of networks that supports longest-prefix matching. */
export class Prefixes {
  readonly #keys = new Set<string>();
  readonly #lengths: readonly number[];

  constructor(networks: readonly Cidr[]) {
    for (const { family, network, prefix } of networks) this.#keys.add(`${family} ${network} ${prefix}`);
    this.#lengths = [...new Set(networks.map(({ prefix }) => prefix))].sort((a, b) => b - a);
  }

  /** Returns the longest prefix in the set that contains or equals the given network. */
  longestAround({ family, network: value, prefix: most }: Cidr): Cidr | undefined {
    for (const prefix of this.#lengths) {
      if (prefix > most) continue;
      const network = maskAddress({ family, value }, prefix);
      if (this.#keys.has(`${family} ${network} ${prefix}`)) return { family, network, prefix };
    }
    return undefined;
  }

  /** All networks that contain the address, the longest first. */
  around(address: IpAddress): Cidr[] {
    const found = this.longestAround(single(address));
    const all: Cidr[] = [];
    for (let next = found; next !== undefined; next = this.longestAround({ ...next, prefix: next.prefix - 1 }))
      all.push(next);
    return all;
  }
}

/** The address in network order: 4 or 16 bytes. */
export function addressToBytes(address: IpAddress): Uint8Array {
  if (address.family === 4) {
    const bits = Number(address.value);
    return Uint8Array.of(bits >>> 24, (bits >>> 16) & 255, (bits >>> 8) & 255, bits & 255);
  }
  const bytes = new Uint8Array(16);
  let rest = address.value;
  for (let at = bytes.length - 1; at >= 0; at--) {
    bytes[at] = Number(rest & 0xffn);
    rest >>= 8n;
  }
  return bytes;
}

/** Reads 4 or 16 bytes in network order; undefined for another length. */
export function addressFromBytes(bytes: Uint8Array): IpAddress | undefined {
  if (bytes.length === 4) {
    const [first = 0, second = 0, third = 0, fourth = 0] = bytes;
    return { family: 4, value: BigInt(((first * 256 + second) * 256 + third) * 256 + fourth) };
  }
  if (bytes.length !== 16) return undefined;
  let value = 0n;
  for (const byte of bytes) value = (value << 8n) | BigInt(byte);
  return { family: 6, value };
}
