import type { DeviceWithTunnel, IssuedFile } from "../schema/device.ts";

/** The content of the file that is made from this reply. Throws a TypeError if the reply lacks it, as those of 0.4 agents do. */
export function issuedFileOf({ name, public_key, address, tunnel }: DeviceWithTunnel): IssuedFile {
  if (tunnel?.mtu === undefined)
    throw new TypeError(
      `the file of ${name} cannot be recorded: the agent is older than 0.5, or the gateway serves no devices`,
    );
  const { gateway_key, endpoint, routes, dns = [], search_domains = [], mtu } = tunnel;
  return { public_key, address, gateway_key, endpoint, routes, dns, search_domains, mtu };
}
