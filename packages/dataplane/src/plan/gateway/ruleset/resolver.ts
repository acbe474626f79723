/**
 * The steps that lead DNS queries to the resolver. The resolver listens on its own port at all of the host's addresses,
 * and these steps decide which clients reach it.
 */
import { formatAddress, type IpAddress } from "../../../base/addresses/cidr.ts";
import { CLIENT_SET, DNS_PORT, RESOLVER_ADDRESS, RESOLVER_PORT, RESTRICTED_PORT } from "../../contract/resolver.ts";
import { isPlainName } from "../../desired/host-links.ts";
import type { TableParts } from "../../nftables/nft.ts";
import { expiring, FAMILIES, FAMILY, intervalSet, setOf } from "../../nftables/nft-objects.ts";
import type { ResolverAddresses } from "../routing/resolver-addresses.ts";
import { DEVICE_NAME, linkSet, OUR_LINKS } from "./expressions.ts";
import type { Containers } from "./guests.ts";
import { step } from "./stages.ts";

const TCP_OR_UDP = "meta l4proto { tcp, udp }";

const TO_RESOLVER = `${TCP_OR_UDP} th dport { ${RESOLVER_PORT}, ${RESTRICTED_PORT} }`;
const FROM_RESTRICTED = `iifname ${DEVICE_NAME} ip saddr @dns_restricted4`;

/** Matches a client's packet that has been redirected to the resolver. */
export const REDIRECTED_QUERY = `${TO_RESOLVER} ct status dnat`;

const FROM_OUTSIDE = `${TO_RESOLVER} iifname != "lo"`;
const GUARD_RULES = ["ct status dnat return", "drop"];

/**
 * Closes the resolver's ports, except to the host itself and to redirected queries. The table that survives a flush also
 * has this step, so the resolver is not open while the main table is missing.
 */
export const RESOLVER_GUARD: TableParts = { sets: [], chains: [step("resolver_guard", GUARD_RULES, FROM_OUTSIDE)] };

/** Builds the steps that redirect port 53. Pure. */
export function resolverParts(
  addresses: ResolverAddresses,
  hasDevices: boolean,
  containers: readonly Containers[],
): TableParts {
  const { served, target, uplinks, lans, restricted } = addresses;
  const ends = [
    ...served.map(({ address }) => ({ dialled: formatAddress(address), address })),
    ...(target === undefined ? [] : [{ dialled: RESOLVER_ADDRESS, address: target }]),
  ];
  const refusedLinks = [...uplinks].filter(isPlainName);
  const ofDevices = [
    ...(target === undefined
      ? []
      : [
          `${FROM_RESTRICTED} ${redirection(RESOLVER_ADDRESS, target, RESTRICTED_PORT)}`,
          ...forClients(RESOLVER_ADDRESS, target).map((rule) => `iifname ${DEVICE_NAME} ${rule}`),
        ]),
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
    // The first rule ends the flows that a device has opened before it was restricted.
    step(
      "resolver_guard",
      [`${FROM_RESTRICTED} ${TCP_OR_UDP} th dport ${RESOLVER_PORT} drop`, ...GUARD_RULES],
      FROM_OUTSIDE,
    ),
  ];
  const sets = FAMILIES.flatMap((family) => [
    intervalSet("dns_lans", family, [...lans, ...containers.map(({ subnet }) => subnet)]),
    setOf(`${CLIENT_SET}${family}`, `${FAMILY[family].type}; ${expiring("1d")}`, []),
  ]);
  return { sets: [...sets, intervalSet("dns_restricted", 4, restricted)], chains };
}

/** Notes the client in a rule of its own, so that a full set does not stop the redirection. */
function forClients(dialled: string, target: IpAddress): string[] {
  const { ip } = FAMILY[target.family];
  return [
    `${ip} daddr ${dialled} udp dport ${DNS_PORT} update @${CLIENT_SET}${target.family} { ${ip} saddr }`,
    redirection(dialled, target),
  ];
}

function redirection(dialled: string, target: IpAddress, port: number = RESOLVER_PORT): string {
  const { ip } = FAMILY[target.family];
  const host = target.family === 4 ? formatAddress(target) : `[${formatAddress(target)}]`;
  return `${ip} daddr ${dialled} ${TCP_OR_UDP} th dport ${DNS_PORT} dnat ${ip} to ${host}:${port}`;
}
