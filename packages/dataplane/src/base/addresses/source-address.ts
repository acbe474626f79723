/** Whether an IPv6 address is a unique local address (ULA, RFC 4193). */
const isUniqueLocal = (address: string): boolean => /^f[cd][0-9a-f]{2}:/i.test(address);

/**
 * Selects the first source address of the destination's family. As in RFC 6724, it prefers a ULA for a ULA destination,
 * and a global address for any other destination.
 */
export function sourceAmong(addresses: readonly string[], destination: string): string | undefined {
  const alike = addresses.filter((address) => address.includes(":") === destination.includes(":"));
  return alike.find((address) => isUniqueLocal(address) === isUniqueLocal(destination)) ?? alike[0];
}
