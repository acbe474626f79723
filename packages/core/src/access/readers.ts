/** Reads ports, names and the sides of rules as people write them. */

import { parseAddress } from "../encoding/cidr.ts";
import { nameLike } from "../readers/name-like.ts";
import { readHost, readNetwork } from "../readers/networks.ts";
import { accepted, ambiguous, plainText, type Reading, refused } from "../readers/reader.ts";
import { formatPorts, ICMPV6, PROTOCOLS, parsePorts } from "./match.ts";
import { ALL, isName, MOST } from "./values.ts";

/**
 * Well-known service names and their ports. Records store the ports, so a change here does not affect existing rules.
 */
const PORTS_BY_SERVICE: ReadonlyMap<string, readonly string[]> = /* @__PURE__ */ new Map([
  // DNS, Kerberos, time, RPC, LDAP, SMB, password changes, the global catalog, and RPC's dynamic ports.
  [
    "active-directory",
    [
      "udp/53",
      "tcp/53",
      "udp/88",
      "tcp/88",
      "udp/123",
      "tcp/135",
      "udp/389",
      "tcp/389",
      "tcp/445",
      "udp/464",
      "tcp/464",
      "tcp/636",
      "tcp/3268-3269",
      "tcp/49152-65535",
    ],
  ],
  ["ping", ["icmp"]],
  ["ssh", ["tcp/22"]],
  ["telnet", ["tcp/23"]],
  ["smtp", ["tcp/25"]],
  ["dns", ["udp/53", "tcp/53"]],
  ["http", ["tcp/80"]],
  ["ntp", ["udp/123"]],
  ["imap", ["tcp/143"]],
  ["snmp", ["udp/161"]],
  ["ldap", ["tcp/389"]],
  ["https", ["tcp/443"]],
  ["smb", ["tcp/445"]],
  ["submission", ["tcp/587"]],
  ["ipp", ["tcp/631"]],
  ["ldaps", ["tcp/636"]],
  ["imaps", ["tcp/993"]],
  ["mssql", ["tcp/1433"]],
  ["nfs", ["tcp/2049"]],
  ["mysql", ["tcp/3306"]],
  ["rdp", ["tcp/3389"]],
  ["postgres", ["tcp/5432"]],
  ["postgresql", ["tcp/5432"]],
  ["vnc", ["tcp/5900"]],
]);

/** Bounds the time that parsing a list takes. */
const MOST_ITEMS = 1024;

/**
 * Reads the ports of a rule from a text or a list of texts, such as `tcp/80,443, ssh, ping`. The result has each canonical
 * range once, in the given order. It is `undefined` for `all`, which is every protocol. An empty list is refused.
 */
export function readPortList(given: unknown): Reading<string[] | undefined> {
  const texts: unknown[] = Array.isArray(given) ? given : [given];
  if (!texts.every((text) => typeof text === "string" || typeof text === "number"))
    return refused("is not a list of ports, such as tcp/80,443, ssh or all");
  const parts = texts.join().split(/[,;\r\n]/);
  if (parts.length > MOST_ITEMS) return refused(`has more than ${MOST.ports} ports or ranges`);
  const items = parts.filter((part) => part.trim() !== "").flatMap(itemsOf);
  if (items.length === 0) return refused("is empty: to allow every protocol, write all");
  if (items.some((item) => /^(all|any)$/.test(item)))
    return items.length === 1 ? accepted(undefined) : refused("combines all with other ports: write one or the other");

  const ports = new Set<string>();
  for (const [at, item] of items.entries()) {
    const read = readItem(items, at);
    if (!read.ok) return items.length === 1 ? read : refused(`has the item ${item}, which ${read.problem}`);
    for (const range of read.value) ports.add(range);
  }
  return ports.size > MOST.ports ? refused(`has more than ${MOST.ports} ports or ranges`) : accepted([...ports]);
}

/** Splits at spaces, unless they belong to one item, as in `tcp 443` or `5000 - 5100`. */
function itemsOf(part: string): string[] {
  const text = plainText(part)
    .toLowerCase()
    .replace(/ ?([-:/]) ?/g, "$1");
  if (readPorts(text).ok) return [text];
  const words = text.split(" ");
  // Keep a text such as `tcp https` whole, so that it is refused. Its author does not mean all of TCP.
  const hasQualifier = words.some(
    (word, at) =>
      /^(tcp|udp|sctp)$/.test(word) && !/^$|\/|^(tcp|udp|sctp|icmp|gre|esp|ah|ipip)$/.test(words[at + 1] ?? ""),
  );
  return hasQualifier ? [text] : words;
}

/** A number takes its protocol from an earlier item as in `tcp/80,443`, or from a later item as in `80,443/tcp`. */
function readItem(items: readonly string[], at: number): Reading<readonly string[]> {
  const isNumber = (item: string): boolean => /^\d+(-\d+)?$/.test(item);
  let item = items[at] ?? "";
  const service = PORTS_BY_SERVICE.get(item);
  if (service !== undefined) return accepted(service);
  if (isNumber(item)) {
    const earlier = items.slice(0, at).findLast((other) => !isNumber(other)) ?? "";
    const later = items.slice(at).find((other) => !isNumber(other)) ?? "";
    const before = /^(tcp|udp|sctp)[ :/]\d/.exec(earlier)?.[1];
    const after = /^[\d-]+[ :/](tcp|udp|sctp)$/.exec(later)?.[1];
    if (before !== undefined && after !== undefined && before !== after)
      return ambiguous(`${before}/${item}`, `${after}/${item}`);
    const protocol = before ?? after;
    if (protocol !== undefined) item = `${protocol}/${item}`;
  }
  const read = readPorts(item);
  return read.ok ? accepted([read.value]) : read;
}

/** Reads one protocol with or without ports, such as `tcp/443`, `443/tcp`, `UDP:5000-5100`, `https`, `gre` or `proto/89`. */
export function readPorts(given: unknown): Reading<string> {
  const text = plainText(given)
    .toLowerCase()
    .replace(/ ?- ?/, "-")
    .replace(/ ?[:/] ?| /, "/")
    .replace(/^([\d-]+)\/([a-z]+)$/, "$2/$1")
    .replace(/^(icmpv?6|ipv6-icmp)$/, "icmp")
    .replace(/\/(\d+)-\1$/, "/$1");
  const [ofService, alternative] = PORTS_BY_SERVICE.get(text) ?? [];
  if (ofService !== undefined)
    return alternative === undefined ? accepted(ofService) : ambiguous(ofService, alternative);
  if (/^(all|any)$|[,;]/.test(text)) return refused("is more than one port: specify one, such as tcp/443");
  if (/^\d+(-\d+)?$/.test(text) && parsePorts(`tcp/${text}`) !== undefined)
    return ambiguous(`tcp/${text}`, `udp/${text}`);
  const protocol = Number(/^proto\/(\d+)$/.exec(text)?.[1]);
  const numbered = formatPorts({ protocol: protocol === ICMPV6 ? PROTOCOLS.icmp : protocol, first: 0, last: 65_535 });
  const canonical = Number.isNaN(protocol) ? text : numbered;
  if (parsePorts(canonical) !== undefined) return accepted(canonical);
  if (/^(tcp|udp|sctp)\//.test(text))
    return refused("needs a port from 1 to 65535, or a range with its lower port first");
  return refused(
    "is not a protocol with its ports or a known service, such as tcp/443, udp/5000-5100, https, ssh, ping, gre or proto/89",
  );
}

/** Reads the name of a network, a group or a rule, and converts it to lower case. */
export function readName(given: unknown): Reading<string> {
  const text = plainText(given).toLowerCase();
  if (isName(text)) return accepted(text);
  const similar = nameLike(text);
  const example = similar === undefined ? "" : `, such as ${similar}`;
  return refused(
    `is not a name: use up to 63 letters from a to z, digits, - _ and ., with at least one letter${example}`,
  );
}

/** Reads a DNS search domain, converts it to lower case, and removes a trailing dot. */
export function readDomain(given: unknown): Reading<string> {
  const host = readHost(given);
  if (host.ok && !/:|^[\d.]+$/.test(host.value)) return accepted(host.value.replace(/\.$/, ""));
  return refused("is not a domain, such as corp.example");
}

/** Reads one end of a connection: an IP address, the name of a device or a server, or a DNS name. */
export function readAddressOrName(given: unknown): Reading<string> {
  const host = readHost(given);
  if (host.ok && parseAddress(host.value) !== undefined) return host;
  const name = readName(given);
  return name.ok ? name : host;
}

/** Reads one side of a rule: `all`, a network, a group or a CIDR. */
export function readSelector(given: unknown): Reading<string> {
  const text = plainText(given);
  if (/^[\d.]+$|[:/]/.test(text)) return readNetwork(text);
  if (/.@./.test(text))
    return refused("is a person's name, which may change: use the selector that arctic people list shows");
  const name = readName(text);
  return name.ok || /[^ -~]/.test(text) ? name : refused(`is not ${ALL}, a CIDR, or the name of a network or a group`);
}
