/** Reads and writes the addresses in peers' records. */

import { parseAnyAddress } from "@arctic/core/cidr";

/** The parts of `host:port`. An IPv6 host has no brackets here. */
export interface HostPort {
  readonly host: string;
  readonly port: number;
}

export function parseHostPort(address: string): HostPort | undefined {
  const match = /^(?:\[([0-9a-f:]+)\]|([A-Za-z0-9.-]+)):(\d{1,5})$/.exec(address);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  if (host === undefined || port < 1 || port > 65535 || isNonCanonicalIpv4(host)) return undefined;
  return { host, port };
}

/**
 * Detects forms such as `127.1`, `0x7f.0.0.1` and `2130706433`. Resolvers accept them, and they could hide a forbidden
 * address.
 */
function isNonCanonicalIpv4(host: string): boolean {
  return /(^|\.)(\d+|0x[0-9a-f]*)\.?$/i.test(host) && !isAddress(host);
}

export function hostPortText({ host, port }: HostPort): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/** The remote address of a link's socket. */
export interface LinkEnd extends HostPort {
  /** `out`: this host dialled, so the peer listens at this port. `in`: the port is ephemeral. */
  readonly direction: "in" | "out";
}

/** True for an IP address, and false for a name. */
export function isAddress(host: string): boolean {
  return parseAnyAddress(host) !== undefined;
}
