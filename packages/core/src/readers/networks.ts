/** Reads addresses, networks and hosts. `encoding/cidr.ts` defines the canonical forms. */

import {
  formatAddress,
  formatCidr,
  type IpAddress,
  isIpv4Mapped,
  maskAddress,
  parseAnyAddress,
} from "../encoding/cidr.ts";
import { integerReader } from "./numbers.ts";
import { accepted, ambiguous, plainText, type Reader, type Reading, refused } from "./reader.ts";

/** Reads a network: with a prefix length or a netmask, or a bare address for one host. Refuses host bits. */
export function readNetwork(given: unknown): Reading<string> {
  const read = prefixedAddress(given, "is not a network, such as 10.0.0.0/8, fd00::/48 or 10.0.0.9");
  if (!read.ok) return read;
  const { address, prefix } = read.value;
  const { family, value } = address;
  const host = formatCidr({ family, network: value, prefix: bitsOf(family) });
  if (prefix === undefined)
    return value === 0n ? ambiguous(`every address (${formatAddress(address)}/0)`, `one (${host})`) : accepted(host);
  const network = maskAddress(address, prefix);
  const text = formatCidr({ family, network, prefix });
  return network === value ? accepted(text) : ambiguous(`the network ${text}`, `the host ${host}`);
}

/** Reads the address of an interface with its prefix length or netmask. It keeps the host bits. */
export function interfaceAddressReader(family: 4 | 6): Reader<string> {
  const [example, usual] = family === 4 ? ["10.0.0.9/24", 24] : ["fd00::9/64", 64];
  const problem = `is not an IPv${family} address with its prefix length, such as ${example}`;
  return (given) => {
    const read = prefixedAddress(given, problem);
    if (!read.ok) return read;
    const { address, prefix } = read.value;
    if (address.family !== family) return refused(problem);
    const text = formatAddress(address);
    if (prefix !== undefined) return accepted(`${text}/${prefix}`);
    return refused(
      `needs the prefix length of its LAN, such as ${text}/${usual}, or ${text}/${bitsOf(family)} for none`,
    );
  };
}

/** Reads an IP address or a host name. A name becomes lower case, and an IPv6 address loses its brackets. */
export function readHost(given: unknown): Reading<string> {
  return hostFrom(given, "is not a host name or an IP address");
}

function hostFrom(given: unknown, problem: string): Reading<string> {
  const text = plainText(given).toLowerCase();
  // Resolvers treat `127.1`, `0x7f.0.0.1` and `2130706433` as addresses, so do not accept them as names.
  if (!/:|(^|\.)(\d+|0x[0-9a-f]*)\.?$/.test(text))
    return text.length <= 254 && /^([a-z0-9-]+\.)*[a-z0-9-]+\.?$/.test(text) ? accepted(text) : refused(problem);
  const address = addressFrom(text, problem);
  return address.ok ? accepted(formatAddress(address.value)) : address;
}

/** Reads `host:port`, also as an `https://` URL. Without `defaultPort`, the port is required. */
export function hostPortReader(defaultPort?: number): Reader<string> {
  return (given) => {
    const text = plainText(given).replace(/^https:\/\/(.*?)\/?$/i, "$1");
    const [, hostText = text, portText] = /^(\[.*\]|[^:]*):(\d+)$/.exec(text) ?? [];
    const host = hostFrom(hostText, NOT_HOST_PORT);
    if (!host.ok) return host;
    const [, shorter = "", last] = /^(.*):([1-9]\d*)$/.exec(hostText) ?? [];
    if (defaultPort !== undefined && parseAnyAddress(shorter)?.family === 6)
      return ambiguous(`[${shorter}]:${last}`, `[${host.value}]:${defaultPort}`);
    if ((portText ?? defaultPort) === undefined) return refused(NOT_HOST_PORT);
    const port = integerReader(1, 65_535)(portText ?? defaultPort);
    if (!port.ok) return refused("has a port that is not 1 to 65535");
    return accepted(`${host.value.includes(":") ? `[${host.value}]` : host.value}:${port.value}`);
  };
}

const NOT_HOST_PORT = "is not HOST:PORT (an IPv6 host in brackets)";

interface PrefixedAddress {
  readonly address: IpAddress;
  readonly prefix: number | undefined;
}

function prefixedAddress(given: unknown, problem: string): Reading<PrefixedAddress> {
  const [, host = "", suffix] = /^([^/ ]+)(?:(?: ?\/ ?| (?:(?:net)?mask )?)([^/ ]+))?$/i.exec(plainText(given)) ?? [];
  const address = addressFrom(host, problem);
  if (!address.ok) return address;
  if (suffix === undefined) return accepted({ address: address.value, prefix: undefined });
  const prefix = prefixFrom(suffix, address.value.family);
  if (prefix !== undefined) return accepted({ address: address.value, prefix });
  return refused(`has neither a prefix length from 0 to ${bitsOf(address.value.family)} nor a netmask`);
}

function addressFrom(text: string, problem: string): Reading<IpAddress> {
  if (/^\d{1,3}(\.\d{1,3}){3}$/.test(text)) {
    // inet_aton(3) reads a part with a leading zero as octal. People and printers mean decimal.
    const decimal = text.replace(/\d+/g, (part) => String(Number(part)));
    const octal = text.replace(/\d+/g, (part) => String(Number(part.startsWith("0") ? `0o${part}` : part)));
    const address = parseAnyAddress(decimal);
    if (address === undefined) return refused(problem);
    return octal === decimal || octal.includes("NaN") ? accepted(address) : ambiguous(decimal, `${octal} (octal)`);
  }
  const address = parseAnyAddress(text.replace(/^\[(.*:.*)\]$/, "$1"));
  if (address === undefined) return refused(problem);
  if (!isIpv4Mapped(address)) return accepted(address);
  const ipv4 = formatAddress({ family: 4, value: address.value & 0xffff_ffffn });
  return refused(`is the IPv4 address ${ipv4} inside an IPv6 address: write it as IPv4`);
}

/** Returns the prefix length that a number or a netmask stands for. */
function prefixFrom(text: string, family: 4 | 6): number | undefined {
  const bits = bitsOf(family);
  if (/^\d{1,3}$/.test(text)) return Number(text) <= bits ? Number(text) : undefined;
  const mask = parseAnyAddress(text.replace(/\b0+(?=\d+(\.|$))/g, ""));
  if (mask?.family !== family) return undefined;
  return /^(1*)0*$/.exec(mask.value.toString(2).padStart(bits, "0"))?.[1]?.length;
}

function bitsOf(family: 4 | 6): number {
  return family === 4 ? 32 : 128;
}
