/**
 * The addresses of members: `host:port`, or a `ws://` or `wss://` URL. A peer record allows only `host:port`, so a node
 * announces a URL as a host name in the reserved domain `.invalid` (RFC 6761).
 */
import { HostError } from "../base/host-error.ts";

const HOST_AND_PORT = /^(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+):\d{1,5}$/;
const WEB_SOCKET_URL = /^wss?:\/\//i;
const URL_SUFFIX = ".url.invalid:1";
/** The limit of an address in a peer record. */
const ANNOUNCED_CHARS = 262;

/**
 * Throws HostError if the text is not a member's address.
 * @param option the name of the option that holds the text
 */
export function checkAddress(text: string, option?: string): void {
  if (HOST_AND_PORT.test(text) || isPlainUrl(text)) return;
  throw new HostError(
    "option_invalid",
    `${option ? `${option}: ` : ""}${text} is not an address: write host:port, such as example.com:443, or wss://example.com/path`,
  );
}

/** Returns an address in the form that a peer record allows. Throws HostError if a URL is too long for that. */
export function announcedFormOf(address: string): string {
  if (!WEB_SOCKET_URL.test(address)) return address;
  const url = new URL(address);
  const isSecure = url.protocol === "wss:";
  const plain = `${url.hostname}:${url.port || (isSecure ? 443 : 80)}`;
  // Prefer the plain form, which every node can dial.
  if (urlOf(plain).href === url.href) return plain;
  const escaped = url.href.replace(/[^a-z0-9.]/gi, (character) => `-${character.charCodeAt(0).toString(16)}`);
  if (escaped.length + URL_SUFFIX.length <= ANNOUNCED_CHARS) return escaped + URL_SUFFIX;
  throw new HostError("option_invalid", `listen.address: ${address} is too long: use a shorter path`);
}

/** The inverse of `announcedFormOf`. */
export function readableFormOf(address: string): string {
  if (!address.endsWith(URL_SUFFIX)) return address;
  return decodeURIComponent(address.slice(0, -URL_SUFFIX.length).replaceAll("-", "%"));
}

/**
 * Returns the URL to dial. The inner channel is encrypted, so plain `ws:` is enough for `host:port`, except for port
 * 443, which implies a TLS proxy. Throws a TypeError if the address is malformed.
 */
export function urlOf(address: string, isTlsRequired = false): URL {
  if (WEB_SOCKET_URL.test(address)) return new URL(address);
  return new URL(`${isTlsRequired || address.endsWith(":443") ? "wss" : "ws"}://${address}`);
}

/** True for a WebSocket URL without a fragment, which WebSockets forbid, and without credentials. */
function isPlainUrl(text: string): boolean {
  if (!WEB_SOCKET_URL.test(text) || /[#\s]/.test(text)) return false;
  try {
    const { username, password } = new URL(text);
    return username + password === "";
  } catch {
    return false;
  }
}
