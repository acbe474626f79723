import type { HostInfo } from "./host-info.ts";

/** Hosts whose owners have switched IPv6 off. The tunnel uses IPv6 addresses inside, whatever it carries. */

type Settings = Pick<HostInfo, "baseSysctl">;

export const MISSING_IPV6 =
  "the tunnel needs IPv6 inside, and this host's kernel has none: remove ipv6.disable=1 from its command line and restart the host. " +
  "The setting net.ipv6.conf.all.disable_ipv6=1 keeps IPv6 off on the host's own links";

export const disableIpv6Path = (link: string): string => `net/ipv6/conf/${link}/disable_ipv6`;

/** The address families of the kernel. One that was booted with `ipv6.disable=1` has no IPv6 settings. */
export function familiesOf({ baseSysctl }: Settings): readonly (4 | 6)[] {
  return baseSysctl(disableIpv6Path("all")) === undefined ? [4] : [4, 6];
}

/** The families whose connections Pegasus can take. TPROXY delivers them through the loopback link. */
export function capturedFamiliesOf({ baseSysctl }: Settings): readonly (4 | 6)[] {
  return baseSysctl(disableIpv6Path("lo")) === "0" ? [4, 6] : [4];
}
