import type { Match } from "@arctic/core/match";
import { contains, overlaps, without } from "@arctic/core/match";
import { type Cidr, formatCidr, moved, outermost, parseCidr, single } from "../../base/addresses/cidr.ts";
import type { SiteReport } from "./gateway-report.ts";
import { unicastAddressesOf } from "./host-facts.ts";
import type { ExitPolicy } from "./plan.ts";
import type { AllowedMatch, RouteTable } from "./route-table.ts";

/** Converts address lists between real and mapped form, to match packets on either side of the mapping. */

/** Returns the networks, plus the mapped form of any parts that lie in a mapped network. */
export function withMapped({ mapped }: RouteTable, networks: readonly Cidr[]): Cidr[] {
  const parts = mapped.flatMap(({ real, seen }) => partsIn(real, networks).map((part) => moved(part, real, seen)));
  return [...networks, ...parts];
}

/** The networks in both their real and their mapped form. */
function eitherForm(table: RouteTable, texts: readonly string[]): Cidr[] {
  const given = texts.flatMap((text) => parseCidr(text) ?? []);
  const reals = table.mapped.flatMap(({ real, seen }) => partsIn(seen, given).map((part) => moved(part, seen, real)));
  return [...withMapped(table, given), ...reals];
}

/**
 * Returns the policy with each exit_allow_host entry in both real and mapped form, because the operator may give
 * either.
 */
export function inBothForms(table: RouteTable, policy: ExitPolicy): ExitPolicy {
  const allowHost = policy.allowHost.flatMap((one) =>
    eitherForm(table, [one.cidr]).map((network) => ({ ...one, cidr: formatCidr(network) })),
  );
  return { ...policy, allowHost };
}

/**
 * Returns the policy for traffic between a device and its own site. That traffic may use either form of an address, so
 * exit_allow and exit_sources also accept both forms.
 */
export function policyWithinSite(table: RouteTable, policy: ExitPolicy): ExitPolicy {
  return {
    ...inBothForms(table, policy),
    allow: outermost(eitherForm(table, policy.allow)).map(formatCidr),
    sources: outermost(eitherForm(table, policy.sources)).map(formatCidr),
  };
}

/**
 * Returns the rules for packets that carry this site's real addresses. If nothing is mapped, returns the table's own
 * list.
 */
export function realRules(table: RouteTable): readonly AllowedMatch[] {
  const rules = realRulesByTable.get(table) ?? (table.mapped.length === 0 ? table.rules : translatedRules(table));
  realRulesByTable.set(table, rules);
  return rules;
}

const realRulesByTable = new WeakMap<RouteTable, readonly AllowedMatch[]>();

function translatedRules({ mapped, networks, rules }: RouteTable): AllowedMatch[] {
  const reals = mapped.map(({ real }) => real);
  const own = (list: readonly Cidr[]): Cidr[] =>
    mapped.flatMap(({ real, seen }) => partsIn(seen, list).map((part) => moved(part, seen, real)));
  const holes = mapped.flatMap(({ real, seen }) => [real, seen]);
  const lists = new Set(rules.flatMap(({ sources, destinations }) => [sources, destinations]));
  const here = new Map(
    [...lists].map((list) => [list, outermost([...list.flatMap((one) => without(one, holes)), ...own(list)])]),
  );
  return rules.flatMap((rule) => {
    const { sources, destinations } = rule;
    // Another site may use the same real addresses as this site. Its clients can connect here, but this site's clients
    // never connect there.
    const lookalikes = reals.flatMap((real) => partsIn(real, sources));
    // A network's other gateway sends this site's clients here with their mapped addresses.
    const throughTwin = mapped.flatMap(({ seen, twins }) => (twins === undefined ? [] : partsIn(seen, sources)));
    const ownServers = (throughTwin.length === 0 ? [] : networks).flatMap(({ real }) =>
      partsIn(real, here.get(destinations) ?? []),
    );
    return [
      { ...rule, sources: outermost(throughTwin), destinations: outermost(ownServers) },
      { ...rule, sources: here.get(sources) ?? [], destinations: here.get(destinations) ?? [] },
      { ...rule, sources: outermost(lookalikes), destinations: outermost(own(destinations)) },
    ];
  });
}

/** The parts of the networks that lie in `whole`. */
export const partsIn = (whole: Cidr, networks: readonly Cidr[]): Cidr[] =>
  networks.filter((one) => overlaps(whole, one)).map((one) => (contains(one, whole) ? whole : one));

/** The owner's policy, with the connections to the host that rules add. Their destinations have both forms. */
export interface HostAccess extends ExitPolicy {
  readonly opened?: readonly Match[];
}

/** A rule opens only the addresses that the host's interfaces have now, even if it covers a whole network. */
export function withHostRules(table: RouteTable, policy: ExitPolicy, site: Pick<SiteReport, "links">): HostAccess {
  const { hostRules = [] } = table;
  if (!policy.hostRules || hostRules.length === 0) return policy;
  const allowed = policy.allow.flatMap((text) => parseCidr(text) ?? []);
  const isIn = (networks: readonly Cidr[], address: Cidr) => networks.some((one) => contains(one, address));
  const addresses = withMapped(table, unicastAddressesOf(site).map(single)).filter(
    (address) => allowed.length === 0 || isIn(allowed, address),
  );
  const opened = hostRules.map((rule) => ({
    ...rule,
    destinations: eitherForm(table, addresses.filter((address) => isIn(rule.destinations, address)).map(formatCidr)),
  }));
  return { ...policy, opened };
}
