import {
  type Cidr,
  everything,
  formatAddress,
  formatCidr,
  type IpAddress,
  isInCidr,
  networkOf,
  single,
} from "../../../base/addresses/cidr.ts";
import type { SiteReport } from "../../contract/gateway-report.ts";
import type { HostAccess } from "../../contract/mapped-addresses.ts";
import { realRules } from "../../contract/mapped-addresses.ts";
import type { RouteTable } from "../../contract/route-table.ts";
import { addressesOn, type HostLink, isPlainName } from "../../desired/host-links.ts";
import { LABEL } from "../../desired/mark.ts";
import { AddressSets, TO_SERVER } from "../../nftables/access-chains.ts";
import { allowedHostMatches } from "../../nftables/exit-chains.ts";
import type { TableParts } from "../../nftables/nft.ts";
import { addressIn, type Chain, FAMILIES, FAMILY, intervalSet } from "../../nftables/nft-objects.ts";
import type { Captures } from "../routing/captures.ts";
import { betweenSites, keepSource, VETH_NAME } from "./expressions.ts";
import { step } from "./stages.ts";

/**
 * The host's chains for the networks for which it is the gateway. Rules need a client's real address, so this NAT runs
 * before other programs' NAT.
 */

/** The maximum number of the gateway's addresses that are considered as sources for its own programs. */
const MAX_OWN_SOURCES = 16;

interface OwnNetworksInput {
  readonly table: RouteTable;
  readonly captures: Captures;
  readonly links: readonly HostLink[];
  readonly portForwards: readonly Cidr[];
  readonly exitPolicy: HostAccess;
  /** Undefined if the host has no devices. */
  readonly devicePort: number | undefined;
}

/** Builds the chains and sets for the host's own networks. Pure. */
export function ownNetworkParts(input: OwnNetworksInput): TableParts {
  const { table, captures, links, portForwards, exitPolicy, devicePort } = input;
  const own = table.networks.map(({ real }) => real);
  const addressSets = new AddressSets();
  const ownSources = FAMILIES.flatMap((family) =>
    ownSourceRules(table, ownAddresses(table, links, family), addressSets),
  );
  const sets = FAMILIES.flatMap((family) => [
    intervalSet("own", family, own),
    intervalSet("networks", family, captures.foreign),
  ]);
  const forwardRules = [
    "ct direction reply return",
    "ct status dnat return",
    ...addressIn("daddr", portForwards).map((match) => `${match} goto not_forwarded`),
  ];
  const chains = [
    { name: "own_source", rules: ownSources },
    step(
      "network_source",
      [
        ...FAMILIES.flatMap((family) => [
          `${FAMILY[family].ip} daddr @networks${family} fib saddr type local jump own_source`,
          `${betweenSites(family)} ${keepSource(family)}`,
        ]),
      ],
      `oifname ${VETH_NAME}`,
    ),
    // A hub's NAT must not give a service's packet an address that rules allow.
    step("network_transit", [
      ...FAMILIES.map(
        (family) => `iifname ${VETH_NAME} oifname ${VETH_NAME} ct direction original ${betweenSites(family)} drop`,
      ),
    ]),
    {
      name: "not_forwarded",
      rules: [
        ...allowedHostMatches(exitPolicy).map((match) => `${match} return`),
        ...(devicePort === undefined ? [] : [`udp dport ${devicePort} return`]),
        "meta l4proto tcp reject with tcp reset",
        "reject with icmpx type admin-prohibited",
      ],
    },
    // Clients that use this host for the internet may reach the uplink's port forwards and its port for devices, but
    // not the host's own programs.
    step("port_forwards", portForwards.length === 0 ? [] : forwardRules, `iifname ${VETH_NAME}`),
  ];
  return {
    sets: [...sets, ...addressSets.all],
    chains: own.length + portForwards.length === 0 && devicePort === undefined ? [] : chains,
  };
}

/** The host's addresses in its own networks. */
export function ownAddresses({ networks }: RouteTable, links: readonly HostLink[], family: 4 | 6): IpAddress[] {
  const all = links.flatMap(addressesOn).filter((address) => address.family === family);
  return networks.flatMap(({ real }) => all.filter((address) => isInCidr(real, address)));
}

/**
 * Source NAT that makes the gateway's own programs connect from an address that a rule allows, whichever address the
 * kernel chose.
 * @param shownAs converts an address to the form that the other end sees.
 */
export function ownSourceRules(
  table: RouteTable,
  all: readonly IpAddress[],
  sets: AddressSets,
  shownAs: (address: IpAddress) => IpAddress = (address) => address,
): string[] {
  const addresses = all.slice(0, MAX_OWN_SOURCES);
  const [first, second] = addresses;
  if (first === undefined) return [];
  const { family } = first;
  const { ip } = FAMILY[family];
  const rules = second === undefined ? [] : realRules(table);
  const allowed = (address: IpAddress, source: Cidr): string[] => {
    const own = rules.filter(({ sources }) => sources.some((one) => isInCidr(one, address)));
    return sets.conditionsOf(
      own.map((rule) => ({ ...rule, sources: [source] })),
      TO_SERVER,
    );
  };
  const become = (address: IpAddress): string => `snat ${ip} to ${formatAddress(shownAs(address))}`;
  return [
    ...addresses.flatMap((one) => allowed(one, single(one)).map((match) => `${match} ${become(one)}`)),
    ...addresses.flatMap((one) => allowed(one, everything(family)).map((match) => `${match} ${become(one)}`)),
    `${ip} saddr != @own${family} ${become(first)}`,
  ];
}

/**
 * Masquerades IPv4 connections into a LAN by source NAT to the address that `masquerade` would choose. The kernel
 * forgets the connections of `masquerade` when their interface goes down or loses its address, and the host then resets
 * them. Source NAT outlasts that. If the address does not return, outdated-flows.ts deletes the entries.
 *
 * Connections through an uplink's router are left to `masquerade`, which also lets them move to another uplink.
 */
export function lanMasqueradeStep({ links }: SiteReport): Chain {
  const rules = links
    .filter(({ name }) => isPlainName(name))
    .flatMap(({ name, is_uplink, addresses }) =>
      // The first matching rule wins, and the kernel lists the primary address of a subnet first.
      addresses.flatMap((cidr) => {
        const network = networkOf(cidr);
        if (network?.family !== 4 || cidr.startsWith("169.254.")) return [];
        const subnet = formatCidr(network);
        const match = `oifname "${name}" rt ip nexthop ${subnet}${is_uplink ? ` ip daddr ${subnet}` : ""}`;
        return `ct label ${LABEL.masqueraded} ${match} ct label set ${LABEL.lanSource} snat ip to ${cidr.split("/")[0]}`;
      }),
    );
  return step("lan_masquerade", rules);
}
