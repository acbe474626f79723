import { isStillOurs, type SysctlJournal, type Sysctls } from "../linux/sysctl.ts";
import type { HostInfo } from "../planning/host-info.ts";
import type { HostLink } from "../planning/host-links.ts";
import { disableIpv6Path } from "../planning/ipv6.ts";
import { BRIDGE_FILTERS, TCP_MIGRATION, TCP_MTU_PROBING, UDP_TIMEOUT } from "../planning/names.ts";

/** Reads the values that the settings would have without the data plane. */
export async function readBaseSysctls(
  sysctls: Sysctls,
  journal: SysctlJournal,
  links: readonly HostLink[],
): Promise<HostInfo["baseSysctl"]> {
  const names = ["all", "default", ...links.map((link) => link.name)];
  const ofLinks = names.flatMap((name) => [
    `net/ipv4/conf/${name}/forwarding`,
    `net/ipv4/conf/${name}/rp_filter`,
    `net/ipv6/conf/${name}/forwarding`,
    `net/ipv6/conf/${name}/force_forwarding`,
    `net/ipv6/conf/${name}/accept_ra`,
  ]);
  const switches = ["all", "default", "lo"].map(disableIpv6Path);
  const paths = [...switches, TCP_MIGRATION, TCP_MTU_PROBING, UDP_TIMEOUT, ...BRIDGE_FILTERS, ...ofLinks];
  const values = new Map<string, string | undefined>();
  for (const path of paths) {
    const entry = journal[path];
    const isOurs = entry !== undefined && (await isStillOurs(sysctls, path, entry));
    values.set(path, isOurs ? entry.before : await sysctls.read(path));
  }
  return (path) => values.get(path);
}
