/** Reads ports, names and the sides of rules as people write them. */
import { parseAddress } from "../encoding/cidr.ts";
import { readHost, readNetwork } from "../readers/networks.ts";
import { accepted, ambiguous, plainText, type Reading, refused } from "../readers/reader.ts";
import { formatPorts, ICMPV6, PROTOCOLS, parsePorts } from "./match.ts";
import { ALL, isName } from "./values.ts";

/** Reads a protocol with or without ports, such as `tcp/443`, `443/tcp`, `UDP:5000-5100`, `gre` or `proto/89`. */
export function readPorts(given: unknown): Reading<string> {
  const text = plainText(given)
    .toLowerCase()
    .replace(/ ?- ?/, "-")
    .replace(/ ?[:/] ?| /, "/")
    .replace(/^([\d-]+)\/([a-z]+)$/, "$2/$1")
    .replace(/^(icmpv?6|ipv6-icmp)$/, "icmp")
    .replace(/\/(\d+)-\1$/, "/$1");
  if (/^\d+(-\d+)?$/.test(text) && parsePorts(`tcp/${text}`) !== undefined)
    return ambiguous(`tcp/${text}`, `udp/${text}`);
  const protocol = Number(/^proto\/(\d+)$/.exec(text)?.[1]);
  const numbered = formatPorts({ protocol: protocol === ICMPV6 ? PROTOCOLS.icmp : protocol, first: 0, last: 65_535 });
  const canonical = Number.isNaN(protocol) ? text : numbered;
  if (parsePorts(canonical) !== undefined) return accepted(canonical);
  if (/^(tcp|udp|sctp)\//.test(text))
    return refused("needs a port from 1 to 65535, or a range with its lower port first");
  return refused("is not a protocol with its ports, such as tcp/443, udp/5000-5100, icmp, gre, esp or proto/89");
}

/** Reads the name of a network, a group or a rule. It becomes lower case. */
export function readName(given: unknown): Reading<string> {
  const text = plainText(given).toLowerCase();
  if (isName(text)) return accepted(text);
  return refused("is not a name: use up to 63 letters, digits, - _ and ., with at least one letter");
}

/** Reads a DNS search domain. It becomes lower case, and loses a final dot. */
export function readDomain(given: unknown): Reading<string> {
  const host = readHost(given);
  if (host.ok && !/:|^[\d.]+$/.test(host.value)) return accepted(host.value.replace(/\.$/, ""));
  return refused("is not a domain, such as corp.example");
}

/** Reads one end of a connection: an IP address, or the name of a device. */
export function readAddressOrName(given: unknown): Reading<string> {
  const host = readHost(given);
  if (host.ok && parseAddress(host.value) !== undefined) return host;
  const name = readName(given);
  if (name.ok) return name;
  return host.ok ? refused("is neither an IP address nor the name of a device") : host;
}

/** Reads one side of a rule: `all`, a network, a group or a CIDR. */
export function readSelector(given: unknown): Reading<string> {
  const text = plainText(given);
  if (/^[\d.]+$|[:/]/.test(text)) return readNetwork(text);
  const name = readName(text);
  return name.ok ? name : refused(`is not ${ALL}, a CIDR, or the name of a network or a group`);
}
