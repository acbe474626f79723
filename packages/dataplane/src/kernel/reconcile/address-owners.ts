import type { Runner } from "../../base/linux/runner.ts";
import { ADDRESS_OWNERS_TIMING } from "../../base/timing/reconcile.ts";
import type { DesiredObjects } from "../../plan/desired/desired.ts";
import type { HostInfo } from "../../plan/desired/host-info.ts";

/**
 * Finds the IPv4 addresses that service interfaces are about to get, but that other hosts on the LAN use (RFC 5227).
 * The kernel does this check for IPv6, and the DHCP client does it for leased addresses.
 */
export class AddressOwners {
  readonly #runner: Runner;
  /** When an address was last in use, by interface and address. */
  readonly #usedAtByKey = new Map<string, number>();

  constructor(runner: Runner) {
    this.#runner = runner;
  }

  /**
   * @param inForce the desired state that the host has had until now.
   * @returns the MACs of the other hosts, by address.
   */
  async find(
    desired: DesiredObjects,
    inForce: DesiredObjects | undefined,
    hostInfo: Pick<HostInfo, "links" | "leasedCidrs">,
    nowMs: number,
  ): Promise<ReadonlyMap<string, string>> {
    for (const [key, usedAt] of this.#usedAtByKey)
      if (nowMs - usedAt > ADDRESS_OWNERS_TIMING.keepClaimMs) this.#usedAtByKey.delete(key);
    for (const address of inForce?.addresses ?? []) this.#usedAtByKey.set(keyOf(address), nowMs);
    const leased = new Set(hostInfo.leasedCidrs.values());
    const probes = newAddresses(desired, hostInfo)
      .filter((one) => !leased.has(one.cidr) && !this.#usedAtByKey.has(keyOf(one)))
      .map(async ({ address, lower }) => [address, await ownerOf(this.#runner, address, lower)] as const);
    const answers = await Promise.all(probes);
    return new Map(answers.flatMap(([address, mac]) => (mac === undefined ? [] : [[address, mac]])));
  }
}

const keyOf = ({ link, cidr }: Pick<NewAddress, "link" | "cidr">): string => `${link} ${cidr}`;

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
