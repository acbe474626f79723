/** Reads a WireGuard server's file, as wg(8) and wg-quick(8) define it. Pure. */

import { isIP } from "node:net";
import { MOST } from "@arctic/core/access";
import { type Cidr, formatAddress, formatCidr, networkOf, parseAnyAddress } from "@arctic/core/cidr";
import { contains } from "@arctic/core/match";
import { integerReader } from "@arctic/core/readers";
import { labelsIn, type PeerLines } from "./client-names.ts";
import { checkCount, failureAt } from "./failure-at.ts";
import { refuseOtherFormat } from "./other-formats.ts";

export interface ServerFile {
  /** Keys are base64url. */
  readonly privateKey: string;
  readonly port: number;
  /** The server's own addresses, with their prefix lengths. */
  readonly addresses: readonly string[];
  /** The line of the first `Address`, or of `[Interface]`. */
  readonly addressLine: number;
  readonly clients: readonly ServerClient[];
  /** The settings that Arctic does not carry over, without their values. */
  readonly ignored: readonly { readonly key: string; readonly line: number }[];
}

export interface ServerClient {
  readonly line: number;
  readonly label: string | undefined;
  readonly publicKey: string;
  readonly presharedKey: string | undefined;
  /** Each has a prefix length, and may have host bits. */
  readonly allowedIps: readonly string[];
  readonly keepaliveS: number | undefined;
  readonly isDisabled: boolean;
}

const KEYS = {
  interface: {
    kept: ["PrivateKey", "ListenPort", "Address"],
    ignored: ["PreUp", "PostUp", "PreDown", "PostDown", "DNS", "MTU", "Table", "FwMark", "SaveConfig"],
  },
  peer: { kept: ["PublicKey", "PresharedKey", "AllowedIPs", "PersistentKeepalive"], ignored: ["Endpoint"] },
};

interface Section {
  readonly type: keyof typeof KEYS;
  readonly line: number;
  readonly isDisabled: boolean;
  /** The line of the section's last setting, or of its heading. */
  lastLine: number;
  readonly settings: { readonly key: string; readonly value: string; readonly line: number }[];
}

/** PiVPN puts this before each line of a client that it has turned off. */
const DISABLED = /^#\[disabled\]/i;

/** Throws a Failure for a WireGuard configuration in another program's format. */
export function isServerFile(text: string): boolean {
  refuseOtherFormat(text);
  return /^[^\S\n]*(\[ *(interface|peer) *\]|(private|preshared)key *=)/im.test(text);
}

/** Throws a Failure that names the first line that it refuses. */
export function readServerFile(text: string): ServerFile {
  const lines = text.split(/\r\n|\r|\n/);
  const sections = sectionsOf(lines);
  const [server, second] = sections.filter(({ type }) => type === "interface");
  if (server === undefined) throw failureAt(1, "the file has no [Interface] section: give the server's whole file");
  if (second !== undefined) throw failureAt(second.line, "this is a second [Interface] section: import one server");
  const listen = server.settings.findLast(({ key }) => key === "ListenPort");
  if (listen === undefined)
    throw failureAt(server.line, "[Interface] has no ListenPort, as in a client's file: give the server's file");
  const port = integerReader(1, 65_535)(listen.value);
  if (!port.ok) throw failureAt(listen.line, "ListenPort is not a number from 1 to 65535");
  const privateKey = keyIn(server, "PrivateKey");
  if (privateKey === undefined)
    throw failureAt(
      server.line,
      "[Interface] has no PrivateKey: add the key that wg show INTERFACE private-key prints",
    );
  const addresses = addressesIn(server, "Address");
  const peers = sections.filter(({ type }) => type === "peer");
  refuseClientFile(peers, addresses);
  const spans = sections.map(
    ({ type, line, lastLine }): PeerLines => ({ isPeer: type === "peer", first: line, last: lastLine }),
  );
  return {
    privateKey,
    port: port.value,
    addresses,
    addressLine: server.settings.find(({ key }) => key === "Address")?.line ?? server.line,
    clients: clientsOf(peers, labelsIn(lines.map(withoutDisabledMark), spans)),
    ignored: sections.flatMap(({ type, settings }) =>
      settings.flatMap(({ key, line }) => (KEYS[type].ignored.includes(key) ? { key, line } : [])),
    ),
  };
}

const withoutDisabledMark = (line: string): string => line.trim().replace(DISABLED, "");

/** A client's file may have a port, too. Its only peer has an endpoint, and the client's own address lies behind that peer. */
function refuseClientFile([peer, other]: readonly Section[], addresses: readonly string[]): void {
  const endpoint = peer?.settings.find(({ key }) => key === "Endpoint");
  if (peer === undefined || other !== undefined || endpoint === undefined) return;
  const own = addresses.map((text) => networkOf(text.replace(/\/.*/, text.includes(":") ? "/128" : "/32")) as Cidr);
  const isAround = (text: string, cidr = networkOf(text) as Cidr): boolean =>
    cidr.prefix === 0 || (text === formatCidr(cidr) && own.some((one) => contains(cidr, one)));
  if (addressesIn(peer, "AllowedIPs").some((text) => isAround(text)))
    throw failureAt(
      endpoint.line,
      "this is a client's file, whose only peer is its server: run the import on that server, with the server's file",
    );
}

function sectionsOf(lines: readonly string[]): Section[] {
  const sections: Section[] = [];
  for (const [at, given] of lines.entries()) {
    const line = at + 1;
    const [before = ""] = withoutDisabledMark(given).split("#");
    // wg ignores all white space, but wg-quick also separates addresses with it.
    const separated = before.replace(
      /^(\s*address\s*=\s*)(.*)/i,
      (_, key, value) =>
        key +
        value
          .trim()
          .replace(/\s*\/\s*/g, "/")
          .replace(/\s+/g, ","),
    );
    const content = separated.replace(/[\s\p{Cf}]/gu, "");
    if (content === "") continue;

    const type = /^\[(interface|peer)\]$/.exec(content.toLowerCase())?.[1] as Section["type"] | undefined;
    if (type !== undefined)
      sections.push({ type, line, isDisabled: DISABLED.test(given.trim()), lastLine: line, settings: [] });
    checkCount(sections.length - 1);
    const section = sections.at(-1);
    // Text above the first section is a title, unless it is a setting.
    if (section === undefined && content.includes("="))
      throw failureAt(line, "this setting appears before [Interface]");
    if (type === undefined) section?.settings.push(...settingOf(content, line, section));
    if (section !== undefined) section.lastLine = line;
  }
  return sections;
}

/** An empty value counts as no setting. */
function settingOf(content: string, line: number, { type }: Section): Section["settings"] {
  const [, name = "", value = ""] = /^(\w{1,24})=(.*)$/.exec(content) ?? [];
  if (name === "") throw failureAt(line, "expected [Interface], [Peer] or KEY = VALUE");
  const key = Object.values(KEYS[type])
    .flat()
    .find((known) => known.toLowerCase() === name.toLowerCase());
  if (key === undefined)
    throw failureAt(line, `WireGuard has no setting ${name} for ${type === "peer" ? "a peer" : "an interface"}`);
  return value === "" ? [] : [{ key, value, line }];
}

function clientsOf(sections: readonly Section[], labels: readonly (string | undefined)[]): ServerClient[] {
  const lineByKey = new Map<string, number>();
  return sections.map((section, at) => {
    const { line, isDisabled } = section;
    const publicKey = keyIn(section, "PublicKey");
    if (publicKey === undefined) throw failureAt(line, "[Peer] has no PublicKey");
    if (lineByKey.has(publicKey))
      throw failureAt(line, `this peer has the key of the peer in line ${lineByKey.get(publicKey)}: remove one`);
    lineByKey.set(publicKey, line);
    return {
      line,
      label: labels[at],
      publicKey,
      presharedKey: keyIn(section, "PresharedKey"),
      allowedIps: addressesIn(section, "AllowedIPs"),
      keepaliveS: keepaliveIn(section),
      isDisabled,
    };
  });
}

function keepaliveIn({ settings }: Section): number | undefined {
  const setting = settings.findLast(({ key }) => key === "PersistentKeepalive");
  if (setting === undefined || setting.value.toLowerCase() === "off") return undefined;
  const seconds = integerReader(0, 65_535)(setting.value);
  if (!seconds.ok) throw failureAt(setting.line, "PersistentKeepalive is neither off nor a number from 0 to 65535");
  return seconds.value || undefined;
}

function keyIn({ settings }: Section, name: string): string | undefined {
  const [setting, second] = settings.filter(({ key }) => key === name);
  if (setting === undefined) return undefined;
  if (second !== undefined) throw failureAt(second.line, `the section has a second ${name}: is a [Peer] line missing?`);
  if (!/^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/.test(setting.value))
    throw failureAt(setting.line, `${name} is not a WireGuard key, which has 44 characters`);
  return Buffer.from(setting.value, "base64").toString("base64url");
}

function addressesIn({ settings, line: first }: Section, name: string): string[] {
  const items = settings
    .filter(({ key }) => key === name)
    .flatMap(({ value, line }) =>
      value
        .split(",")
        .filter(Boolean)
        .map((text) => ({ text, line })),
    );
  if (items.length > MOST.routes) throw failureAt(first, `${name} has more than ${MOST.routes} items`);
  const cidrs: string[] = [];
  for (const { text, line } of items) {
    // Since 2025, wg adds an item with "+", and removes one with "-".
    const [, sign, item = ""] = /^([+-]?)(.*)$/.exec(text) ?? [];
    const cidr = canonicalCidr(item);
    if (cidr === undefined) throw failureAt(line, `${name} has an item that is not an address or a network`);
    if (cidrs.includes(cidr)) cidrs.splice(cidrs.indexOf(cidr), 1);
    if (sign !== "-") cidrs.push(cidr);
  }
  return cidrs;
}

/** Reads an address as inet_pton(3) does, with an optional length or, as `ip` allows, a netmask. Keeps the host bits. */
function canonicalCidr(text: string): string | undefined {
  const [, host = "", mask] = /^([^/]+)(?:\/(.+))?$/.exec(text) ?? [];
  const family = isIP(host);
  if (family === 0 || host.includes("%")) return undefined;
  const bits = family === 4 ? 32 : 128;
  const netmask =
    family === 4 && isIP(mask ?? "") === 4
      ? parseAnyAddress(mask ?? "")
          ?.value.toString(2)
          .padStart(32, "0")
      : undefined;
  const length = /^1*0*$/.test(netmask ?? "-")
    ? netmask?.replace(/0+$/, "").length
    : /^\d+$/.test(mask ?? "0")
      ? Number(mask ?? bits)
      : undefined;
  // The URL parser writes IPv6 in hexadecimal, even an embedded IPv4 address.
  const address = parseAnyAddress(family === 4 ? host : new URL(`http://[${host}]`).hostname.slice(1, -1));
  if (address?.family !== family || length === undefined || length > bits) return undefined;
  return `${formatAddress(address)}/${length}`;
}
