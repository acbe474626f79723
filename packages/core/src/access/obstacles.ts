/** Finds the faults that keep a valid rule from taking effect, and suggests remedies. */

import { type Cidr, formatCidr, parseCidr } from "../encoding/cidr.ts";
import { type Fault, fault, faultKey, faultText } from "../faults/fault.ts";
import type { PeerId } from "../identity/id.ts";
import { type Access, isCarried, type ResolvedRule } from "./access.ts";
import { connectedLans, type Gateways, whyNotCarried } from "./gateways.ts";
import { ipv6Bypasses } from "./internet-ipv6.ts";
import { contains, overlaps } from "./match.ts";
import { atItsSite } from "./matches-at-gateway.ts";
import { gatewayNamedBy } from "./names.ts";
import type { Rule } from "./rules.ts";
import type { Selection, Site } from "./sites.ts";

const MAX_LISTED = 3;

/** Returns all faults that keep a rule, or a part of it, from taking effect. Pure. */
export function faultsOfRule(given: Rule, access: Access, gateways: Gateways): Fault[] {
  const facts = access.flawFacts(given);
  if (facts !== undefined) return [fault("rule_matches_nothing", facts)];
  const rule = access.resolve(given);
  const from = networksOf(rule.from);
  const to = networksOf(rule.to);
  // A group may be empty, and people may have no lease at present.
  if (from.length === 0 || to.length === 0) return awaitedGateways(rule, access);
  if (!from.some((client) => to.some((server) => client.addresses.family === server.addresses.family)))
    return [fault("rule_matches_nothing", { cause: "two_families" })];
  const clients = from.filter((client) => to.some((server) => isCarried(client, server)));
  const servers = to.filter((server) => from.some((client) => isCarried(client, server)));
  if (clients.length === 0) return [fault("rule_matches_nothing", { cause: "one_gateway" })];
  const faults = [
    ...[clients, servers].flatMap((side) => unusable(side, gateways)),
    ...awaitedGateways(rule, access),
    ...closedGateways(given, rule, access, gateways),
    ...hiddenTargets(rule, clients, access),
    ...connectedTargets(clients, new Set(servers), access, gateways),
    ...ipv6Bypasses(rule, gateways),
  ];
  return [...new Map(faults.map((one) => [faultKey(one), one])).values()];
}

/** Returns the first few faults as sentences. */
export function obstacleTexts(faults: readonly Fault[]): string[] {
  const texts = faults.map(faultText);
  return texts.length > MAX_LISTED ? [...texts.slice(0, MAX_LISTED), `and ${texts.length - MAX_LISTED} more`] : texts;
}

function networksOf(side: readonly Selection[]): Site[] {
  return [...new Set(side.flatMap(({ networks }) => networks))];
}

/**
 * Reports the networks that no gateway carries. Ignores a site that is invited and has not joined, if the side has
 * other networks.
 */
function unusable(side: readonly Site[], gateways: Gateways): Fault[] {
  const joined = side.filter(({ peer_ids }) => !peer_ids.every((peer) => gateways(peer).isAwaited));
  return (joined.length > 0 ? joined : side).flatMap((network) => {
    const reasons = network.peer_ids.map((peer) => whyNotCarried(network, gateways(peer)));
    const [first] = reasons;
    if (first === undefined || reasons.includes(undefined)) return [];
    return { code: "rule_network_unusable", facts: { ...first.facts, network: network.name } };
  });
}

/** Reports targets whose addresses also exist at the clients' site. Traffic to those addresses stays at that site. */
function hiddenTargets(rule: ResolvedRule, clients: readonly Site[], access: Access): Fault[] {
  return namesakesIn(access).flatMap(({ lan, real, target }) => {
    const client = clients.find(
      (one) => isCarried(one, target) && one.peer_ids.some((id) => lan.peer_ids.includes(id)),
    );
    const isNamed = rule.to.some(
      ({ networks, addresses }) => networks.includes(target) && addresses.some((part) => overlaps(part, real)),
    );
    if (client === undefined || !isNamed) return [];
    return fault("rule_target_hidden", { from: client.name, to: target.name, cidr: lan.cidr });
  });
}

/** Reports targets whose addresses are those of an interface at the clients' gateway. Their traffic leaves there. */
function connectedTargets(
  clients: readonly Site[],
  servers: ReadonlySet<Site>,
  access: Access,
  gateways: Gateways,
): Fault[] {
  const clientByGateway = new Map(clients.flatMap((client) => client.peer_ids.map((peer) => [peer, client] as const)));
  return [...clientByGateway].flatMap(([peer, client]) =>
    networksHiddenAt(peer, access, gateways)
      .filter((target) => servers.has(target))
      .map(({ name, addresses }) =>
        fault("rule_target_hidden", { from: client.name, to: name, cidr: formatCidr(addresses) }),
      ),
  );
}

/** Returns the networks of other gateways that have the same addresses as an unnamed LAN of this gateway. */
export function networksHiddenAt(peer: PeerId, access: Access, gateways: Gateways): Site[] {
  const isNamedHere = (lan: Cidr) =>
    access.networks.some(
      (own) => own.peer_ids.includes(peer) && !own.isInternet && overlaps(atItsSite(own.addresses, own), lan),
    );
  return connectedLans(gateways(peer)).flatMap((lan) => {
    const target = access.lanAt({ family: lan.family, value: lan.network });
    const isSame = target?.addresses.prefix === lan.prefix && !target.peer_ids.includes(peer);
    return isSame && !isNamedHere(lan) ? target : [];
  });
}

/** A mapped network (`lan`), and a network (`target`) whose addresses overlap the unmapped addresses of `lan`. */
interface Namesakes {
  readonly lan: Site;
  readonly real: Cidr;
  readonly target: Site;
}

/** Caches the search, which compares all pairs of networks and is needed for every rule. */
const namesakesByAccess = new WeakMap<Access, Namesakes[]>();

function namesakesIn(access: Access): Namesakes[] {
  const found =
    namesakesByAccess.get(access) ??
    access.networks.flatMap((lan) => {
      const real = lan.as === undefined ? undefined : parseCidr(lan.cidr);
      if (real === undefined) return [];
      return access.networks
        .filter((target) => !target.isInternet && overlaps(target.addresses, real))
        .map((target) => ({ lan, real, target }));
    });
  namesakesByAccess.set(access, found);
  return found;
}

/** Reports the named gateways that have not joined, or have no LAN yet. */
function awaitedGateways({ to }: ResolvedRule, access: Access): Fault[] {
  return to
    .filter(({ isGateway, addresses }) => isGateway && addresses.length === 0)
    .map(({ selector }) => {
      const gateway = gatewayNamedBy(selector) ?? selector;
      if (access.awaitsNetwork(selector)) return fault("rule_gateway_closed", { cause: "no_network", gateway });
      const awaited = access.networks.filter((one) => access.hasUnknownGateway(one)).map(({ name }) => name);
      const network = awaited.includes(gateway) ? gateway : (awaited[0] ?? gateway);
      return fault("rule_network_unusable", { cause: "gateway_awaited", network, gateway });
    });
}

/** Reports the gateways that the rule names, and that refuse its traffic. */
function closedGateways(
  { to }: Rule,
  { name: rule, opens, to: servers }: ResolvedRule,
  access: Access,
  gateways: Gateways,
): Fault[] {
  return access.gatewaysNamedIn(to).flatMap((named) => {
    const { name: gateway, exit_policy } = gateways(named.host.peer_id);
    const forms = [named.cidr, atItsSite(named.cidr, named.network)];
    const byOwner = exit_policy?.allowHost.flatMap(({ cidr }) => parseCidr(cidr) ?? []) ?? [];
    if (!servers.some(({ addresses }) => addresses.some((part) => contains(part, named.cidr)))) return [];
    // Another site's internet gateway reaches a public address from outside.
    if (!named.network.peer_ids.includes(named.host.peer_id)) return [];
    if (byOwner.some((open) => forms.some((form) => contains(open, form)))) return [];
    if (exit_policy?.hostRules === false) return fault("rule_gateway_closed", { cause: "vetoed", gateway });
    return opens?.includes(named) ? [] : fault("rule_gateway_closed", { cause: "not_opened", gateway, rule });
  });
}
