import type { DeviceWithTunnel } from "@arctic/client/schema";
import { bytesFromBase64url, nobleCrypto } from "@arctic/core";
import { DEFAULT_DEVICE_MTU, wireguardPublicKey } from "@arctic/core/access";

/** A NAT forgets a silent device, and servers could then no longer reach it. */
const KEEPALIVE_S = 25;

/** wg-quick and NetworkManager name the interface after the file, and Linux allows 15 characters. */
const INTERFACE_NAME = /^[\w=+.-]{1,15}$/;

const base64 = (bytes: Uint8Array = new Uint8Array()): string => btoa(String.fromCharCode(...bytes));

/** Draws a device's keys. The private one is in WireGuard's own form, and belongs only into {@link deviceFile}. */
export function createDeviceKeys(): { readonly privateKey: string; readonly public_key: string } {
  const secret = nobleCrypto.randomBytes(32);
  return { privateKey: base64(secret), public_key: wireguardPublicKey(secret) };
}

/** A key as WireGuard's own programs write it. */
export const wireguardKeyText = (key: string): string => base64(bytesFromBase64url(key));

/** The device's file for wg-quick(8). `undefined` if its gateway serves no devices. */
export function deviceFile(
  { address, dns: ownResolvers = [], tunnel }: DeviceWithTunnel,
  privateKey: string | undefined,
): string | undefined {
  if (tunnel === undefined) return undefined;
  const { ipv6_address, mtu = DEFAULT_DEVICE_MTU } = tunnel;
  const addresses = [`${address}/32`, ...(ipv6_address === undefined ? [] : [`${ipv6_address}/128`])];
  const dns = [...(tunnel.dns ?? ownResolvers), ...(tunnel.search_domains ?? [])];
  const values = [...addresses, tunnel.endpoint, ...tunnel.routes, ...dns, String(mtu)];
  // wg-quick runs the commands of a file as root, and these values come from another host.
  if (values.some((value) => !/^[\w.:/[\]-]+$/.test(value)))
    throw new TypeError("the agent's answer is not fit for a WireGuard file");
  return [
    "[Interface]",
    privateKey === undefined ? "# PrivateKey = the device's own" : `PrivateKey = ${privateKey}`,
    `Address = ${addresses.join(", ")}`,
    ...(dns.length === 0 ? [] : [`DNS = ${dns.join(", ")}`]),
    `MTU = ${mtu}`,
    "",
    "[Peer]",
    `PublicKey = ${wireguardKeyText(tunnel.gateway_key)}`,
    `Endpoint = ${tunnel.endpoint}`,
    `AllowedIPs = ${tunnel.routes.join(", ")}`,
    `PersistentKeepalive = ${KEEPALIVE_S}`,
    "",
  ].join("\n");
}

/** Whether wg-quick and NetworkManager accept a file of this name, which has no folder. */
export function isUsableFileName(fileName: string): boolean {
  return fileName.endsWith(".conf") && INTERFACE_NAME.test(fileName.slice(0, -".conf".length));
}

/** A usable name for the file of this device. */
export function deviceFileName(name: string): string {
  return `${name.slice(0, 15).replace(/[._-]+$/, "")}.conf`;
}

/** What the rules let a device reach, in a sentence. */
export function reachText({ name, tunnel }: DeviceWithTunnel): string {
  const ways = tunnel?.reaches.map(({ to, ports }) => `${to} on ${ports?.join(",") ?? "all ports"}`) ?? [];
  if (ways.length === 0)
    return `No rule lets ${name} reach anything yet: arctic access allow --from ${name} --to NETWORK`;
  return `${name} may reach ${ways.slice(0, 10).join("; ")}${ways.length > 10 ? `, and ${ways.length - 10} more` : ""}.`;
}
