import type { DeviceWithTunnel } from "@arctic/client/schema";
import { bytesFromBase64url } from "@arctic/core";
import { DEFAULT_DEVICE_MTU } from "@arctic/core/access";
import { toBase64 } from "@exodus/bytes/base64.js";

/** Keepalives hold an idle device's NAT mapping open, so that servers can still reach the device. */
const KEEPALIVE_S = 25;

/** wg-quick and NetworkManager name the interface after the file, and Linux allows 15 characters. */
const INTERFACE_NAME = /^[\w=+.-]{1,15}$/;

/** Formats a key as WireGuard's tools do. */
export const wireguardKeyText = (key: string): string => toBase64(bytesFromBase64url(key) ?? new Uint8Array());

/** Returns the device's file for wg-quick(8), or `undefined` if its gateway serves no devices. */
export function deviceFile(
  { address, dns: ownResolvers = [], tunnel }: Partial<DeviceWithTunnel> & Pick<DeviceWithTunnel, "address">,
  privateKey: string | undefined,
): string | undefined {
  if (tunnel === undefined) return undefined;
  const { ipv6_address, mtu = DEFAULT_DEVICE_MTU } = tunnel;
  const addresses = [`${address}/32`, ...(ipv6_address === undefined ? [] : [`${ipv6_address}/128`])];
  const dns = [...(tunnel.dns ?? ownResolvers), ...(tunnel.search_domains ?? [])];
  const values = [...addresses, tunnel.endpoint, ...tunnel.routes, ...dns, String(mtu)];
  // Validate the values: they come from another host, and wg-quick runs a file's commands as root.
  if (values.some((value) => !/^[\w.:/[\]-]+$/.test(value)))
    throw new TypeError("the agent's reply has a value that is not valid in a WireGuard file");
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

/** Whether wg-quick and NetworkManager accept this file name, given without a directory. */
export function isUsableFileName(fileName: string): boolean {
  return fileName.endsWith(".conf") && INTERFACE_NAME.test(fileName.slice(0, -".conf".length));
}

/** Returns a name for the device's file that wg-quick and NetworkManager accept. */
export function deviceFileName(name: string): string {
  return `${name.slice(0, 15).replace(/[._-]+$/, "")}.conf`;
}

/** Returns a sentence that says what the rules and the services let a device reach. */
export function reachText({ name, tunnel }: DeviceWithTunnel): string {
  const ways = (tunnel?.reaches ?? []).map(
    ({ to, part, ports, service }) =>
      `${to}${part ? ` (${part})` : ""} on ${ports?.join(",") ?? "all ports"}${service ? `, by the service ${service}` : ""}`,
  );
  if (ways.length === 0)
    return `No rule lets ${name} reach anything yet: arctic access allow --from ${name} --to NETWORK`;
  return `${name} may reach ${ways.slice(0, 10).join("; ")}${ways.length > 10 ? `, and ${ways.length - 10} more` : ""}.`;
}
