import { contains } from "@arctic/core/match";
import {
  type Cidr,
  formatAddress,
  formatCidr,
  type IpAddress,
  isInCidr,
  parseAddress,
  parseCidr,
} from "../addresses/cidr.ts";
import type { NetworkPlan, PlanAccess } from "../contract/plan.ts";
import type { TableParts } from "../nftables/nft.ts";
import { FAMILIES, FAMILY, familyOf, outermostOf, setOf } from "../nftables/nft-objects.ts";
import type { HostLink } from "../planning/host-links.ts";
import { hook, VETH_NAME } from "./way-back.ts";

/**
 * The host's NAT for the networks whose gateway it is. Rules need the client's real address, so this NAT comes before that of other
 * programs. It maps a network that other sites know by other addresses, so the inner namespace sees only those, and the host's
 * firewall only the real ones.
 */

interface OwnNetwork {
  readonly real: Cidr;
  readonly seen: Cidr;
}

/** Pure. */
export function ownNetworkParts(access: PlanAccess | undefined, links: readonly HostLink[]): TableParts {
  if (access === undefined) return { sets: [], chains: [] };
  const networks = ownNetworksOf(access);
  const mapped = networks.filter(({ real, seen }) => real.network !== seen.network);
  const named = access.captured.flatMap(({ source_cidr, dest_cidr }) => (source_cidr === undefined ? dest_cidr : []));
  const leaving = [
    ...networks.flatMap((network) => sourceRules(network, access)),
    ...networks.flatMap((network) => ownSourceRule(network, links)),
  ];
  return {
    sets: FAMILIES.map((family) => {
      const own = outermostOf(named.filter((text) => familyOf(text) === family));
      return setOf(`networks${family}`, `${FAMILY[family].type}; flags interval`, own);
    }),
    chains: [
      { name: "network_source", rules: [hook("nat", "postrouting", 89), `oifname != ${VETH_NAME} return`, ...leaving] },
      ...(mapped.length === 0 ? [] : mappingChains(mapped)),
    ],
  };
}

/** The address that a destination has at this site. */
export function atThisSite({ access }: NetworkPlan, address: IpAddress): IpAddress {
  const own = ownNetworksOf(access).find(({ seen }) => isInCidr(seen, address));
  return own === undefined ? address : { ...address, value: address.value - own.seen.network + own.real.network };
}

/** The address that other sites see for a client of this site. */
export function atOtherSites({ access }: NetworkPlan, address: IpAddress): IpAddress {
  const own = ownNetworksOf(access).find(({ real }) => isInCidr(real, address));
  return own === undefined ? address : { ...address, value: address.value - own.real.network + own.seen.network };
}

function ownNetworksOf(access: PlanAccess | undefined): OwnNetwork[] {
  return (access?.networks ?? []).flatMap(({ cidr, as = cidr }) => {
    const [real, seen] = [parseCidr(cidr), parseCidr(as)];
    return real === undefined || seen === undefined ? [] : { real, seen };
  });
}

function sourceRules({ real, seen }: OwnNetwork, { captured }: PlanAccess): string[] {
  const { ip } = FAMILY[real.family];
  const translate = `snat ${ip} to ${moved("saddr", seen)}`;
  const toInternet = captured.flatMap(({ source_cidr = "", dest_cidr }) => {
    const source = parseCidr(source_cidr);
    return source !== undefined && contains(real, source) ? `${ip} saddr ${source_cidr} ${ip} daddr ${dest_cidr}` : [];
  });
  const toNetworks = `${ip} saddr ${formatCidr(real)} ${ip} daddr @networks${real.family}`;
  return [toNetworks, ...toInternet].map((match) => `${match} ${translate}`);
}

/** The gateway's own programs connect from its address in the network, whichever address the kernel chose. */
function ownSourceRule({ real, seen }: OwnNetwork, links: readonly HostLink[]): string[] {
  const addresses = links.flatMap((link) =>
    link.addresses.flatMap(({ cidr }) => parseAddress(cidr.split("/")[0] ?? "") ?? []),
  );
  const own = addresses.find((address) => isInCidr(real, address));
  if (own === undefined) return [];
  const { ip } = FAMILY[real.family];
  const source = formatAddress({ family: own.family, value: own.value - real.network + seen.network });
  return [`fib saddr type local ${ip} daddr @networks${real.family} snat ${ip} to ${source}`];
}

function mappingChains(mapped: readonly OwnNetwork[]): TableParts["chains"] {
  const rules = (of: (network: OwnNetwork, ip: string) => string) =>
    mapped.map((network) => `iifname ${VETH_NAME} ${of(network, FAMILY[network.real.family].ip)}`);
  return [
    {
      name: "network_destination",
      rules: [
        hook("nat", "prerouting", -110),
        ...rules(({ real, seen }, ip) => `${ip} daddr ${formatCidr(seen)} dnat ${ip} to ${moved("daddr", real)}`),
      ],
    },
    {
      // The exit did not recognise this host by its mapped address.
      name: "network_gateway",
      rules: [
        hook("filter", "input", -10),
        ...rules(
          ({ seen }, ip) =>
            `ct direction original ct original ${ip} daddr ${formatCidr(seen)} reject with icmpx type admin-prohibited`,
        ),
      ],
    },
  ];
}

/** The expression for the address that has the packet's host bits in this network. */
function moved(side: "saddr" | "daddr", { family, network, prefix }: Cidr): string {
  const { ip, bits } = FAMILY[family];
  const [hostBits, base] = [(1n << BigInt(bits - prefix)) - 1n, network].map((value) =>
    formatAddress({ family, value }),
  );
  return prefix === bits ? `${base}` : `${ip} ${side} & ${hostBits} | ${base}`;
}
