/** Whether an IPv6 address is a unique local one (RFC 4193). */
const isUniqueLocal = (address: string): boolean => /^f[cd][0-9a-f]{2}:/i.test(address);

/** The first address of the destination's family. As in RFC 6724, a local address speaks to local ones, and a global one to the rest. */
export function sourceAmong(addresses: readonly string[], destination: string): string | undefined {
  const alike = addresses.filter((address) => address.includes(":") === destination.includes(":"));
  return alike.find((address) => isUniqueLocal(address) === isUniqueLocal(destination)) ?? alike[0];
}
