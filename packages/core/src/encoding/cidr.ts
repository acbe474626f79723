/** IP addresses and networks, as text and as numbers. The data plane imports this file as `@arctic/core/cidr`. */

/** An IPv4 or IPv6 address. */
export interface IpAddress {
  readonly family: 4 | 6;
  /** An unsigned integer of 32 or 128 bits. */
  readonly value: bigint;
}

/** A network: family, prefix length, and the address as an integer with all host bits zero. */
export interface Cidr {
  readonly family: 4 | 6;
  readonly prefix: number;
  readonly network: bigint;
}

/**
 * Parses the canonical text of a CIDR: dotted decimal (RFC 4632) or RFC 5952, without host bits. Returns `undefined` for every
 * other spelling, because other programs may read it differently (`010.0.0.1`, `10.0.0.1/08`, `::ffff:10.0.0.0/104`).
 */
export function parseCidr(text: string): Cidr | undefined {
  const cidr = networkOf(text);
  return cidr !== undefined && formatCidr(cidr) === text ? cidr : undefined;
}

/** Parses the canonical text of an address. Returns `undefined` for every other spelling, and for IPv4-mapped IPv6. */
export function parseAddress(text: string): IpAddress | undefined {
  const address = parseAnyAddress(text);
  return address !== undefined && !isIpv4Mapped(address) && formatAddress(address) === text ? address : undefined;
}

/** Parses dotted decimal without leading zeros, or any IPv6 form of RFC 4291 section 2.2. Otherwise returns `undefined`. */
export function parseAnyAddress(text: string): IpAddress | undefined {
  return text.includes(":") ? parseIpv6(text) : parseIpv4(text);
}

/** The network of an interface address such as `10.0.0.7/24`. Returns `undefined` for malformed text and IPv4-mapped IPv6. */
export function networkOf(text: string): Cidr | undefined {
  const [, host = "", digits] = /^([^/]+)\/(0|[1-9]\d{0,2})$/.exec(text) ?? [];
  const address = parseAnyAddress(host);
  const prefix = Number(digits);
  if (address === undefined || isIpv4Mapped(address) || prefix > bitsOf(address)) return undefined;
  return { family: address.family, prefix, network: maskAddress(address, prefix) };
}

/** True if an address lies in a network of its own family. */
export function isInCidr(cidr: Cidr, address: IpAddress): boolean {
  return cidr.family === address.family && maskAddress(address, cidr.prefix) === cidr.network;
}

/** The value of an address with all but its first `prefix` bits zero. */
export function maskAddress(address: IpAddress, prefix: number): bigint {
  const hostBits = bitsOf(address) - prefix;
  return address.value & (MASKS[hostBits] ?? -1n << BigInt(hostBits));
}

/**
 * Precomputed masks, indexed by the number of host bits. Each bigint operation allocates, and large plans compare many
 * networks.
 */
const MASKS = /* @__PURE__ */ Array.from({ length: 129 }, (_, hostBits) => -1n << BigInt(hostBits));

/** True for ::ffff:0:0/96, which a dual-stack socket treats as IPv4. */
export function isIpv4Mapped(address: IpAddress): boolean {
  return address.family === 6 && address.value >> 32n === 0xffffn;
}

/** The canonical text of an address: dotted decimal, or RFC 5952. */
export function formatAddress(address: IpAddress): string {
  return address.family === 4 ? formatIpv4(address.value) : formatIpv6(address.value);
}

/** The canonical text of a network. */
export function formatCidr({ family, network, prefix }: Cidr): string {
  return `${formatAddress({ family, value: network })}/${prefix}`;
}

function bitsOf({ family }: IpAddress): number {
  return family === 4 ? 32 : 128;
}

function parseIpv4(text: string): IpAddress | undefined {
  const parts = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})$/.exec(text)?.slice(1);
  if (parts === undefined) return undefined;
  let value = 0;
  for (const part of parts) {
    const byte = Number(part);
    if (byte > 255 || String(byte) !== part) return undefined;
    value = value * 256 + byte;
  }
  return { family: 4, value: BigInt(value) };
}

function parseIpv6(text: string): IpAddress | undefined {
  const halves = text.split("::");
  if (halves.length > 2) return undefined;
  const head = groupsOf(halves[0] ?? "", halves.length === 1);
  const tail = halves.length === 2 ? groupsOf(halves[1] ?? "", true) : [];
  if (head === undefined || tail === undefined) return undefined;
  const missing = 8 - head.length - tail.length;
  if (halves.length === 1 ? missing !== 0 : missing < 1) return undefined;
  let value = 0n;
  for (const group of [...head, ...Array<number>(missing).fill(0), ...tail]) value = (value << 16n) | BigInt(group);
  return { family: 6, value };
}

/** The 16-bit groups between colons; a dotted IPv4 form may stand for the last two. */
function groupsOf(text: string, mayEndDotted: boolean): number[] | undefined {
  if (text === "") return [];
  const groups: number[] = [];
  const parts = text.split(":");
  for (const [at, part] of parts.entries()) {
    if (mayEndDotted && at === parts.length - 1 && part.includes(".")) {
      const dotted = parseIpv4(part);
      if (dotted === undefined) return undefined;
      groups.push(Number(dotted.value >> 16n), Number(dotted.value & 0xffffn));
    } else if (/^[0-9a-fA-F]{1,4}$/.test(part)) groups.push(Number.parseInt(part, 16));
    else return undefined;
  }
  return groups;
}

function formatIpv4(value: bigint): string {
  const bits = Number(value);
  return `${bits >>> 24}.${(bits >>> 16) & 255}.${(bits >>> 8) & 255}.${bits & 255}`;
}

function formatIpv6(value: bigint): string {
  const groups = Array.from({ length: 8 }, (_, at) => Number((value >> BigInt(112 - 16 * at)) & 0xffffn));
  const { start, length } = longestZeroRun(groups);
  const hex = (part: readonly number[]) => part.map((group) => group.toString(16)).join(":");
  if (length < 2) return hex(groups);
  return `${hex(groups.slice(0, start))}::${hex(groups.slice(start + length))}`;
}

function longestZeroRun(groups: readonly number[]): { start: number; length: number } {
  let best = { start: 0, length: 0 };
  let start = 0;
  for (const [at, group] of groups.entries()) {
    if (group !== 0) start = at + 1;
    else if (at - start + 1 > best.length) best = { start, length: at - start + 1 };
  }
  return best;
}
