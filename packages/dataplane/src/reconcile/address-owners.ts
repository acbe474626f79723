import type { Runner } from "../linux/runner.ts";
import type { DesiredKernel } from "../planning/desired.ts";
import type { HostInfo } from "../planning/host-info.ts";

/**
 * Finds the IPv4 addresses that service interfaces are about to get, but that other hosts on the LAN use (RFC 5227). For
 * IPv6 the kernel does this, and for leased addresses the DHCP client.
 * @returns the MACs of those hosts, by address.
 */
export async function findAddressOwners(
  runner: Runner,
  { links, addresses }: Pick<DesiredKernel, "links" | "addresses">,
  hostInfo: Pick<HostInfo, "links" | "leasedCidrs">,
): Promise<ReadonlyMap<string, string>> {
  const found = new Map(hostInfo.links.map((link) => [link.name, link]));
  const probes = links.flatMap((link) => {
    if (link.kind !== "macvlan" || !found.has(link.lower)) return [];
    const present = new Set(found.get(link.name)?.addresses.map(({ cidr }) => cidr));
    return addresses
      .filter(({ link: name, cidr }) => name === link.name && !cidr.includes(":") && !present.has(cidr))
      .filter(({ cidr }) => cidr !== hostInfo.leasedCidrs.get(link.owner))
      .map(async ({ cidr }) => {
        const address = cidr.split("/")[0] ?? "";
        return [address, await ownerOf(runner, address, link.lower)] as const;
      });
  });
  const answers = await Promise.all(probes);
  return new Map(answers.flatMap(([address, mac]) => (mac === undefined ? [] : [[address, mac]])));
}

/** Sends up to two ARP probes and waits one second for an answer to each. */
async function ownerOf(runner: Runner, address: string, link: string): Promise<string | undefined> {
  const options = ["-D", "-f", ...["-c", "2"], ...["-w", "2"], ...["-I", link]];
  const { stdout } = await runner.run(["busybox", "arping", ...options, address]);
  return /reply from \S+ \[([0-9a-f:]{17})\]/.exec(stdout)?.[1];
}
