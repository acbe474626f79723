/** Reads a WireGuard server's file, as wg(8) and wg-quick(8) define it. The clients' names come from comments. Pure. */

import { MOST } from "@arctic/core/access";
import { networkOf } from "@arctic/core/cidr";
import { integerReader } from "@arctic/core/readers";
import { checkCount, mistakeAt } from "./mistake.ts";

export interface ServerFile {
  /** Keys are base64url. */
  readonly privateKey: string;
  readonly port: number;
  /** The server's own addresses, with their prefix lengths. */
  readonly addresses: readonly string[];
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
  readonly isDisabled: boolean;
}

const KEYS = {
  interface: {
    kept: ["PrivateKey", "ListenPort", "Address"],
    ignored: ["PreUp", "PostUp", "PreDown", "PostDown", "DNS", "MTU", "Table", "FwMark", "SaveConfig"],
  },
  peer: { kept: ["PublicKey", "PresharedKey", "AllowedIPs"], ignored: ["Endpoint", "PersistentKeepalive"] },
};

interface Section {
  readonly type: keyof typeof KEYS;
  readonly line: number;
  readonly isDisabled: boolean;
  /** The comments directly above the section and inside it, in the order of the file. */
  readonly comments: string[];
  readonly settings: { readonly key: string; readonly value: string; readonly line: number }[];
}

/** PiVPN puts this before each line of a client that it has turned off. */
const DISABLED = /^#\[disabled\]/i;

/** How PiVPN, Nyr's script, wg-easy, angristan's script and wireguard-ui write a client's name, in this order. */
const NAME_COMMENTS = [
  /^begin (.+)/i,
  /^begin_peer (.+)/i,
  /^client: (.+) \([\w-]+\)$/i,
  /^client:? (.+)/i,
  /^(?:friendly_)?name ?[:=](.+)/i,
];

const MAX_COMMENT_CHARS = 200;

export function isServerFile(text: string): boolean {
  return /^[^\S\n]*(\[ *(interface|peer) *\]|(private|preshared)key *=)/im.test(text);
}

/** Throws a Failure that names the line of the first mistake. */
export function readServerFile(text: string): ServerFile {
  const sections = sectionsOf(text);
  const [server, second] = sections.filter(({ type }) => type === "interface");
  if (server === undefined) throw mistakeAt(1, "the file has no [Interface] section: give the server's whole file");
  if (second !== undefined) throw mistakeAt(second.line, "this is a second [Interface] section: import one server");
  const listen = server.settings.findLast(({ key }) => key === "ListenPort");
  if (listen === undefined)
    throw mistakeAt(server.line, "[Interface] has no ListenPort, as in a client's file: give the server's file");
  const port = integerReader(1, 65_535)(listen.value);
  if (!port.ok) throw mistakeAt(listen.line, "ListenPort is not a number from 1 to 65535");
  const privateKey = keyIn(server, "PrivateKey");
  if (privateKey === undefined)
    throw mistakeAt(
      server.line,
      "[Interface] has no PrivateKey: add the key that wg show INTERFACE private-key prints",
    );
  return {
    privateKey,
    port: port.value,
    addresses: addressesIn(server, "Address"),
    clients: clientsOf(sections.filter(({ type }) => type === "peer")),
    ignored: sections.flatMap(({ type, settings }) =>
      settings.flatMap(({ key, line }) => (KEYS[type].ignored.includes(key) ? { key, line } : [])),
    ),
  };
}

function sectionsOf(text: string): Section[] {
  const sections: Section[] = [];
  let comments: string[] = [];
  let isAfterGap = false;
  for (const [at, given] of text.split("\n").entries()) {
    const line = at + 1;
    const [before = "", ...after] = given.trim().replace(DISABLED, "").split("#");
    const content = before.replace(/[\s\p{Cf}]/gu, "");
    const comment = after.join(" ").slice(0, MAX_COMMENT_CHARS).replace(/\s+/g, " ").trim();
    if (isAfterGap && content === "" && comment !== "") comments = [];
    isAfterGap = given.trim() === "";
    // The comments so far describe a client that has ended, or that is commented out.
    if (/^(end |end_peer |\[peer\]|(publickey|allowedips) ?=)/i.test(comment)) comments = [];
    else if (comment !== "") comments.push(comment);
    if (content === "") continue;

    const type = /^\[(interface|peer)\]$/.exec(content.toLowerCase())?.[1] as Section["type"] | undefined;
    if (type !== undefined)
      sections.push({ type, line, isDisabled: DISABLED.test(given.trim()), comments: [], settings: [] });
    checkCount(sections.length - 1);
    const section = sections.at(-1);
    // Text above the first section is a title, unless it is a setting.
    if (section === undefined && content.includes("=")) throw mistakeAt(line, "this setting stands before [Interface]");
    if (type === undefined) section?.settings.push(...settingOf(content, line, section));
    for (const one of comments.splice(0)) section?.comments.push(one);
  }
  return sections;
}

/** An empty value counts as no setting. */
function settingOf(content: string, line: number, { type }: Section): Section["settings"] {
  const [, name = "", value = ""] = /^(\w{1,24})=(.*)$/.exec(content) ?? [];
  if (name === "") throw mistakeAt(line, "expected [Interface], [Peer] or KEY = VALUE");
  const key = Object.values(KEYS[type])
    .flat()
    .find((known) => known.toLowerCase() === name.toLowerCase());
  if (key === undefined)
    throw mistakeAt(line, `WireGuard has no setting ${name} for ${type === "peer" ? "a peer" : "an interface"}`);
  return value === "" ? [] : [{ key, value, line }];
}

function clientsOf(sections: readonly Section[]): ServerClient[] {
  const lineByKey = new Map<string, number>();
  return sections.map((section) => {
    const { line, isDisabled, comments } = section;
    const publicKey = keyIn(section, "PublicKey");
    if (publicKey === undefined) throw mistakeAt(line, "[Peer] has no PublicKey");
    if (lineByKey.has(publicKey))
      throw mistakeAt(line, `this peer has the key of the peer in line ${lineByKey.get(publicKey)}: remove one`);
    lineByKey.set(publicKey, line);
    return {
      line,
      label: labelFrom(comments),
      publicKey,
      presharedKey: keyIn(section, "PresharedKey"),
      allowedIps: addressesIn(section, "AllowedIPs"),
      isDisabled,
    };
  });
}

/** People keep a client's private key in a comment, and a name is public. So a comment with a key is never a name. */
function labelFrom(all: readonly string[]): string | undefined {
  const comments = all.filter((comment) => !/[\w+/]{42}/.test(comment));
  const [named] = NAME_COMMENTS.flatMap((pattern) => comments.flatMap((one) => pattern.exec(one)?.[1] ?? []));
  return (named ?? comments.find((one) => /\p{L}/u.test(one) && !/\w ?= ?\w/.test(one)))?.trim();
}

function keyIn({ settings }: Section, name: string): string | undefined {
  const [setting, second] = settings.filter(({ key }) => key === name);
  if (setting === undefined) return undefined;
  if (second !== undefined) throw mistakeAt(second.line, `the section has a second ${name}: is a [Peer] line missing?`);
  if (!/^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/.test(setting.value))
    throw mistakeAt(setting.line, `${name} is not a WireGuard key, which has 44 characters`);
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
  if (items.length > MOST.routes) throw mistakeAt(first, `${name} has more than ${MOST.routes} items`);
  return items.map(({ text, line }) => {
    const cidr = text.includes("/") ? text : `${text}/${text.includes(":") ? 128 : 32}`;
    if (networkOf(cidr) === undefined) throw mistakeAt(line, `${name} has an item that is not an address or a network`);
    return cidr;
  });
}
