/**
 * The IPv6 addresses of devices. Arctic carries no IPv6 for a device. The address exists because NetworkManager and iOS ignore the
 * route `::/0` on an interface without one, and so that the gateway can answer with a refusal.
 */
import { type Cidr, formatAddress, parseAddress, parseCidr } from "../encoding/cidr.ts";

/** A unique local prefix (RFC 4193). The last 32 bits of a device's IPv6 address are its IPv4 address. */
export const DEVICE_IPV6_PREFIX = "fd61:7263:7464::/96";

const PREFIX = parseCidr(DEVICE_IPV6_PREFIX) as Cidr;

/**
 * Returns the IPv6 address, without a prefix length, of the device with this IPv4 address. Throws a `RangeError` for other text.
 *
 * @example
 * deviceIpv6Address("10.213.0.7"); // "fd61:7263:7464::ad5:7"
 */
export function deviceIpv6Address(ipv4Address: string): string {
  const address = parseAddress(ipv4Address);
  if (address?.family !== 4) throw new RangeError(`${ipv4Address} is not an IPv4 address`);
  return formatAddress({ family: 6, value: PREFIX.network | address.value });
}
