import type { DeviceWithTunnel, IssuedFile } from "../schema/device.ts";

/**
 * Returns the content of the WireGuard file that is built from this reply. Throws a TypeError if the reply lacks the
 * necessary fields.
 */
export function issuedFileOf({
  name,
  public_key,
  address,
  tunnel,
}: Partial<DeviceWithTunnel> & Pick<DeviceWithTunnel, "name" | "public_key" | "address">): IssuedFile {
  if (tunnel === undefined)
    throw new TypeError(`the file of ${name} cannot be recorded: its gateway serves no devices`);
  const { gateway_key, endpoint, routes, dns, search_domains, mtu } = tunnel;
  return { public_key, address, gateway_key, endpoint, routes, dns, search_domains, mtu };
}
