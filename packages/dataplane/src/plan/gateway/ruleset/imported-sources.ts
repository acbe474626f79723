import { contains } from "@arctic/core/match";
import { type Cidr, isInCidr, networkOf, parseCidr } from "../../../base/addresses/cidr.ts";
import type { RouteTable } from "../../contract/route-table.ts";
import type { HostLink } from "../../desired/host-links.ts";
import type { AddressSets } from "../../nftables/access-chains.ts";
import { addressIn, type Chain } from "../../nftables/nft-objects.ts";
import { type Containers, fromContainers } from "./guests.ts";
import { ownAddresses, ownSourceRules } from "./own-networks.ts";

/**
 * Source NAT by which the host and its containers call an imported client, and the networks behind it, from the old server's
 * address in that client's subnet. The client's file may route nothing else. For a program, the kernel always chooses
 * the server's first address. Pure.
 */
export function importedSources(
  table: RouteTable,
  links: readonly HostLink[],
  containers: readonly Containers[],
  sets: AddressSets,
): { readonly rules: string[]; readonly chains: Chain[] } {
  const servers = (table.access?.own_addresses ?? []).filter((text) => !text.endsWith("/32"));
  const [first, ...others] = servers.map((text) => text.replace(/\/.*/, ""));
  const devices = (table.access?.devices?.peers ?? []).map(({ cidrs }) =>
    cidrs.flatMap((text) => parseCidr(text) ?? []),
  );
  const own = ownAddresses(table, links, 4);
  // A peer that only routes a LAN has no address in any subnet.
  const serverOf = (cidrs: readonly Cidr[]): number =>
    Math.max(
      0,
      servers.findIndex((text) => cidrs.some((one) => contains(networkOf(text) as Cidr, one))),
    );
  const parts = servers.map((text, at) => {
    const subnet = networkOf(text) as Cidr;
    const behind = devices.filter((cidrs) => serverOf(cidrs) === at).flat();
    const name = `imported_source${at}`;
    const rules = addressIn("daddr", behind).flatMap((match) => [
      ...(at === 0 ? [] : [`fib saddr type local ip saddr ${first} ${match} snat ip to ${others[at - 1]}`]),
      ...fromContainers(containers).map((from) => `${from} ${match} jump ${name}`),
    ]);
    const ordered = new Set([...own.filter((address) => isInCidr(subnet, address)), ...own]);
    return {
      rules,
      chains: containers.length === 0 ? [] : [{ name, rules: ownSourceRules(table, [...ordered], sets) }],
    };
  });
  return { rules: parts.flatMap(({ rules }) => rules), chains: parts.flatMap(({ chains }) => chains) };
}
