import { type Cidr, formatCidr, Prefixes, parseCidr } from "../addresses/cidr.ts";
import type { NetworkPlan, PlanService } from "../contract/plan.ts";
import type { ServiceFault } from "../planning/desired.ts";
import type { HostInfo } from "../planning/host-info.ts";
import { connectedNetworksOf, type HostLink } from "../planning/host-links.ts";
import { destinationsOf, everything } from "./captures.ts";
import { atThisSite } from "./own-networks.ts";

/**
 * The host's own networks that its exits lead into. If the route to one disappears, the exit's traffic would take the default
 * route, unencrypted. So the data plane remembers these networks as long as a service leads there.
 */

const MAX_REMEMBERED = 4096;

/** Adds the host's present networks to those that it had before, and leaves out those that no exit leads into. Pure. */
export function exitNetworksFrom(plan: NetworkPlan, { routes, links, exitNetworks }: HostInfo): Cidr[] {
  const present = [...connectedNetworksOf(links), ...routes.filter((route) => route.links.length > 0)];
  const all = [...present.map(({ network }) => network), ...exitNetworks.flatMap((text) => parseCidr(text) ?? [])];
  const known = [...new Map(all.filter(({ prefix }) => prefix > 0).map((one) => [formatCidr(one), one])).values()];
  const destinations = plan.services
    .filter(({ role }) => role === "exit")
    .flatMap((service) => [
      ...realDestinations(service, plan),
      ...(service.interface === undefined ? [] : [everything(4), everything(6)]),
    ]);
  const [served, own] = [new Prefixes(destinations), new Prefixes(known)];
  const around = new Set(destinations.flatMap((one) => own.longestAround(one) ?? []).map(formatCidr));
  return known
    .filter((network) => served.longestAround(network) !== undefined || around.has(formatCidr(network)))
    .slice(0, MAX_REMEMBERED)
    .sort((a, b) => a.family - b.family || Number(a.network - b.network) || a.prefix - b.prefix);
}

/** The exit services whose networks this host cannot reach. Pegasus reports them to the entries, which then use other exits. */
export function lostExits(plan: NetworkPlan, networks: readonly Cidr[], hostInfo: HostInfo): ServiceFault[] {
  const own = new Prefixes(networks);
  const connected = Map.groupBy(connectedNetworksOf(hostInfo.links), ({ network }) => formatCidr(network));
  const routed = new Set(hostInfo.routes.map(({ network }) => formatCidr(network)));
  const lossOf = (destination: Cidr): string | undefined => {
    const network = own.longestAround(destination);
    if (network === undefined) return undefined;
    const text = formatCidr(network);
    const links = connected.get(text)?.map(({ link }) => link) ?? [];
    if (links.length > 0) return linkLoss(links);
    if (routed.has(text)) return undefined;
    return `this host has lost its route to ${text}, and the default route would send the traffic out unencrypted: restore the address or the route, such as by ip route add ${text} via GATEWAY`;
  };
  return plan.services.flatMap((service): ServiceFault[] => {
    const losses = service.role === "exit" ? realDestinations(service, plan).map(lossOf) : [];
    const [reason] = losses;
    if (reason === undefined || losses.includes(undefined)) return [];
    return [{ serviceId: service.service_id, part: "exit", reason }];
  });
}

function realDestinations(service: PlanService, plan: NetworkPlan): Cidr[] {
  const real = (one: Cidr): Cidr => ({
    ...one,
    network: atThisSite(plan, { family: one.family, value: one.network }).value,
  });
  return service.is_filtered === true ? destinationsOf(service).map(real) : destinationsOf(service);
}

function linkLoss(links: readonly HostLink[]): string | undefined {
  const [first] = links;
  if (first === undefined || links.some(({ isUp, hasCarrier }) => isUp && hasCarrier)) return undefined;
  const remedy = first.isUp ? "has no carrier: check its cable or switch" : `is down: ip link set ${first.name} up`;
  return `${first.name}, the link into its network, ${remedy}`;
}
