import { type Match, PROTOCOLS } from "@arctic/core/match";
import { everything } from "../../../base/addresses/cidr.ts";
import { realRules } from "../../contract/mapped-addresses.ts";
import type { RouteTable } from "../../contract/route-table.ts";
import { LABEL } from "../../desired/mark.ts";
import { SERVICE_LINK_PREFIX } from "../../desired/names.ts";
import { AddressSets, DENIAL_SET, denialRules, TO_SERVER } from "../../nftables/access-chains.ts";
import type { TableParts } from "../../nftables/nft.ts";
import { FAMILIES, ICMPV6 } from "../../nftables/nft-objects.ts";
import { betweenSites, VETH_NAME } from "./expressions.ts";
import { step } from "./stages.ts";

/**
 * Refuses a datagram to another site that no rule allows, before the host tracks its flow. If only the inner namespace
 * refused it, the host's firewall would treat datagrams in the opposite direction as replies. Also, a datagram that the
 * host's firewall has dropped leaves a conntrack entry in the inner namespace, which would let the forbidden datagram
 * pass as a reply.
 *
 * TCP and ping are left to the inner namespace, because their requests never look like replies.
 */
export function refusedDatagramParts(table: RouteTable, logGroup: number | undefined): TableParts {
  if (table.networks.length === 0) return { sets: [], chains: [] };
  const sets = new AddressSets();
  const rules = [
    `meta l4proto { tcp, icmp, ${ICMPV6} } return`,
    `iifname ${VETH_NAME} return`,
    `iifname "${SERVICE_LINK_PREFIX}*" return`,
    `ct label ${LABEL.toVeth} return`,
    ...sets.conditionsOf([...datagramRules(table), ...serviceRoutes(table)], TO_SERVER).map((one) => `${one} return`),
    ...denialRules(logGroup),
    "reject with icmpx type admin-prohibited",
  ];
  const isNew = (family: 4 | 6) => `ct state new oifname ${VETH_NAME} ${betweenSites(family)}`;
  return {
    sets: [...sets.all, DENIAL_SET],
    chains: [step("datagrams", rules, ...FAMILIES.map(isNew))],
  };
}

/**
 * Returns the rules that concern datagrams. The host's table has only these, so changing any other rule does not
 * rewrite it.
 */
function datagramRules(table: RouteTable): Match[] {
  return realRules(table).flatMap((rule) => {
    const ports = rule.ports?.filter(({ protocol }) => protocol !== PROTOCOLS.tcp && protocol !== PROTOCOLS.icmp);
    if (ports?.length === 0) return [];
    return { sources: table.ownAmong(rule.sources), destinations: rule.destinations, ports };
  });
}

const serviceRoutes = (table: RouteTable): Match[] =>
  table.unfilteredEntries.map(({ family, source = everything(family), destination = everything(family) }) => ({
    sources: [source],
    destinations: [destination],
  }));
