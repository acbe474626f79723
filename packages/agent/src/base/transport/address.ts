import { lookup } from "node:dns/promises";
import { BlockList, isIP } from "node:net";
import { parseAnyAddress } from "@arctic/core/cidr";
import { forbiddenKindOf } from "@arctic/dataplane";

/** Strips the IPv4-mapped prefix that a dual-stack socket reports, and any zone. */
export function plainAddress(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.)/, "").replace(/%.*$/, "");
}

export function isLoopback(address: string): boolean {
  const family = isIP(address);
  return family !== 0 && LOOPBACK.check(address, family === 4 ? "ipv4" : "ipv6");
}

/**
 * Resolves a host to the addresses that this peer may dial. It refuses loopback (unless allowed), link-local, metadata
 * and multicast addresses and the unspecified address, so no name or announcement can make this host connect to itself
 * or to its hypervisor. Throws an Error with a human-readable message.
 */
export async function resolvePermitted(host: string, allowLoopback: boolean): Promise<string[]> {
  const addresses = isIP(host) === 0 ? await resolveName(host) : [host];
  const permitted = addresses.filter((address) => isPermitted(address, allowLoopback));
  if (permitted.length > 0) return permitted;
  if (addresses.some(isLoopback)) {
    throw new Error(
      `${host} is this host's loopback address: set ALLOW_LOOPBACK_PEERS=true if several peers share a host`,
    );
  }
  throw new Error(`${host} is an address that agents never dial (link-local, metadata or multicast)`);
}

/**
 * Whether the address may be dialled, by the data plane's list of forbidden addresses. Loopback can be allowed, because
 * several agents may share a host.
 */
export function isPermitted(address: string, allowLoopback: boolean): boolean {
  if (isLoopback(address)) return allowLoopback;
  const parsed = parseAnyAddress(plainAddress(address));
  return parsed !== undefined && forbiddenKindOf(parsed) === undefined;
}

const LOOPBACK = new BlockList();
LOOPBACK.addSubnet("127.0.0.0", 8, "ipv4");
LOOPBACK.addAddress("::1", "ipv6");

async function resolveName(host: string): Promise<string[]> {
  try {
    return (await lookup(host, { all: true })).map((found) => found.address);
  } catch {
    throw new Error(`${host} does not resolve to an address`);
  }
}
