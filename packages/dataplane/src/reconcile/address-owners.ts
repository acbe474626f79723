import type { Runner } from "../linux/runner.ts";
import type { DesiredObjects } from "../planning/desired.ts";
import type { HostInfo } from "../planning/host-info.ts";

/**
 * Finds the IPv4 addresses that service interfaces are about to get, but that other hosts on the LAN use (RFC 5227).
 * The kernel does this check for IPv6, and the DHCP client does it for leased addresses.
 * @returns the MACs of those hosts, by address.
 */
export async function findAddressOwners(
  runner: Runner,
  desired: DesiredObjects,
  hostInfo: Pick<HostInfo, "links" | "leasedCidrs">,
): Promise<ReadonlyMap<string, string>> {
  const leased = new Set(hostInfo.leasedCidrs.values());
  const probes = newAddresses(desired, hostInfo)
    .filter(({ cidr }) => !leased.has(cidr))
    .map(async ({ address, lower }) => [address, await ownerOf(runner, address, lower)] as const);
  const answers = await Promise.all(probes);
  return new Map(answers.flatMap(([address, mac]) => (mac === undefined ? [] : [[address, mac]])));
}

/**
 * Announces the IPv4 addresses that service interfaces have just received (RFC 5227, 2.3). Neighbours would otherwise
 * keep the MAC of a previous owner. Does not wait for the second announcement.
 * @param before the host's state before the addresses were added.
 */
export function announceAddresses(runner: Runner, desired: DesiredObjects, before: Pick<HostInfo, "links">): void {
  for (const { address, link } of newAddresses(desired, before))
    void runner.run(["busybox", "arping", "-U", "-c", "2", "-I", link, address]);
}

interface NewAddress {
  readonly cidr: string;
  readonly address: string;
  readonly link: string;
  readonly lower: string;
}

/** The IPv4 addresses that service interfaces should have, but lack. */
function newAddresses({ links, addresses }: DesiredObjects, hostInfo: Pick<HostInfo, "links">): NewAddress[] {
  const found = new Map(hostInfo.links.map((link) => [link.name, link]));
  return links.flatMap((link) => {
    if (link.kind !== "macvlan" || !found.has(link.lower)) return [];
    const present = new Set(found.get(link.name)?.addresses.map(({ cidr }) => cidr));
    return addresses
      .filter(({ link: name, cidr }) => name === link.name && !cidr.includes(":") && !present.has(cidr))
      .map(({ cidr }) => ({ cidr, address: cidr.split("/")[0] ?? "", link: link.name, lower: link.lower }));
  });
}

/** Sends up to two ARP probes and waits one second for an answer to each. */
async function ownerOf(runner: Runner, address: string, link: string): Promise<string | undefined> {
  const options = ["-D", "-f", "-c", "2", "-w", "2", "-I", link];
  const { stdout } = await runner.run(["busybox", "arping", ...options, address]);
  return /reply from \S+ \[([0-9a-f:]{17})\]/.exec(stdout)?.[1];
}
