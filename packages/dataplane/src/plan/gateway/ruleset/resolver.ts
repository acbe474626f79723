/**
 * The steps that lead DNS queries to the resolver. The resolver listens on its own port at all of the host's addresses,
 * and these steps decide which clients reach it.
 */
import { formatAddress, type IpAddress } from "../../../base/addresses/cidr.ts";
import { CLIENT_SET, DNS_PORT, RESOLVER_ADDRESS, RESOLVER_PORT } from "../../contract/resolver.ts";
import { isPlainName } from "../../desired/host-links.ts";
import type { TableParts } from "../../nftables/nft.ts";
import { expiring, FAMILIES, FAMILY, intervalSet, setOf } from "../../nftables/nft-objects.ts";
import type { ResolverAddresses } from "../routing/resolver-addresses.ts";
import { DEVICE_NAME, linkSet, OUR_LINKS } from "./expressions.ts";
import { step } from "./stages.ts";

const TCP_OR_UDP = "meta l4proto { tcp, udp }";

/** Matches a client's packet that has been redirected to the resolver. */
export const REDIRECTED_QUERY = `${TCP_OR_UDP} th dport ${RESOLVER_PORT} ct status dnat`;

/**
 * Closes the resolver's port, except to the host itself and to redirected queries. The table that survives a flush also
 * has this step, so the resolver is not open while the main table is missing.
 */
export const RESOLVER_GUARD: TableParts = {
  sets: [],
  chains: [
    step("resolver_guard", [
      `${TCP_OR_UDP} th dport ${RESOLVER_PORT} iifname != "lo" ct status dnat return`,
      `${TCP_OR_UDP} th dport ${RESOLVER_PORT} iifname != "lo" drop`,
    ]),
  ],
};

/** Builds the steps that redirect port 53. Pure. */
export function resolverParts({ served, target, uplinks, lans }: ResolverAddresses, hasDevices: boolean): TableParts {
  const ends = [
    ...served.map(({ address }) => ({ dialled: formatAddress(address), address })),
    ...(target === undefined ? [] : [{ dialled: RESOLVER_ADDRESS, address: target }]),
  ];
  const refusedLinks = [...uplinks].filter(isPlainName);
  const ofDevices = [
    ...(target === undefined
      ? []
      : forClients(RESOLVER_ADDRESS, target).map((rule) => `iifname ${DEVICE_NAME} ${rule}`)),
    // The rules decide about a device's packets to the host's other addresses.
    `iifname ${DEVICE_NAME} return`,
    "ip saddr @devices4 return",
  ];
  const chains = [
    step("resolver_queries", [
      `iifname ${OUR_LINKS} return`,
      ...(refusedLinks.length === 0 ? [] : [`iifname ${linkSet(refusedLinks)} return`]),
      ...(hasDevices ? ofDevices : []),
      // The source decides, because a LAN's interface may also be the uplink.
      "ip saddr != @dns_lans4 return",
      "ip6 saddr != @dns_lans6 return",
      ...ends.flatMap(({ dialled, address }) => forClients(dialled, address)),
    ]),
    step(
      "resolver_own_queries",
      ends.map(({ dialled, address }) => redirection(dialled, address)),
    ),
  ];
  const sets = FAMILIES.flatMap((family) => [
    intervalSet("dns_lans", family, lans),
    setOf(`${CLIENT_SET}${family}`, `${FAMILY[family].type}; ${expiring("1d")}`, []),
  ]);
  return { sets, chains: [...chains, ...RESOLVER_GUARD.chains] };
}

/** Notes the client in a rule of its own, so that a full set does not stop the redirection. */
function forClients(dialled: string, target: IpAddress): string[] {
  const { ip } = FAMILY[target.family];
  return [
    `${ip} daddr ${dialled} udp dport ${DNS_PORT} update @${CLIENT_SET}${target.family} { ${ip} saddr }`,
    redirection(dialled, target),
  ];
}

function redirection(dialled: string, target: IpAddress): string {
  const { ip } = FAMILY[target.family];
  const host = target.family === 4 ? formatAddress(target) : `[${formatAddress(target)}]`;
  return `${ip} daddr ${dialled} ${TCP_OR_UDP} th dport ${DNS_PORT} dnat ${ip} to ${host}:${RESOLVER_PORT}`;
}
