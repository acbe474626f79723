import { isDeepStrictEqual } from "node:util";
import { fault } from "@arctic/core/faults";
import { contains, overlaps } from "@arctic/core/match";
import { type Cidr, everything, formatCidr, moved, networkOf, overlapTest, single } from "../../base/addresses/cidr.ts";
import { type ScopedFault, stopping } from "../../plan/contract/inspection.ts";
import type { PlanService } from "../../plan/contract/plan.ts";
import { RESOLVER_PORT, RESTRICTED_PORT } from "../../plan/contract/resolver.ts";
import type { RouteTable } from "../../plan/contract/route-table.ts";
import type { ServiceInterface } from "../../plan/desired/desired.ts";
import { type HostInfo, uplinksOf } from "../../plan/desired/host-info.ts";
import { addressesOn, mayLeadOutward } from "../../plan/desired/host-links.ts";
import { DEVICE_LINK } from "../../plan/desired/names.ts";
import { VETH } from "../../plan/desired/veth.ts";
import type { LanAddress, ResolverAddresses } from "../../plan/gateway/routing/resolver-addresses.ts";
import { chainFacts, dropFacts, forwardOpenings } from "./firewall-advice.ts";
import { type Probe, passageOf } from "./firewall-walk.ts";
import type { ForeignChain } from "./foreign-chain.ts";
import { routeSamples } from "./route-samples.ts";

/** Finds conflicts with other programs' rules and settings. */

export interface ConflictInput extends Pick<HostInfo, "links" | "routes"> {
  readonly chains: readonly ForeignChain[];
  /** The services that do not refuse their traffic. */
  readonly services: readonly PlanService[];
  readonly interfaces: readonly ServiceInterface[];
  /** The networks and rules. The firewall sees the real addresses of mapped networks. */
  readonly table?: RouteTable;
  /** Whether the services' traffic crosses the veth. */
  readonly hasVeth: boolean;
  readonly pegasusPort: number;
  /** Undefined without a tunnel. */
  readonly tunnelPort: number | undefined;
  /** Undefined without devices. */
  readonly devicePort?: number | undefined;
  /** Undefined without a resolver. */
  readonly resolver?: ResolverAddresses | undefined;
  /** Whether Pegasus' links can use BBR. */
  readonly hasBbr: boolean;
  /** Peers whose route leads through another program's tunnel. */
  readonly peersBehindVpn: readonly { readonly peer: string; readonly address: string; readonly link: string }[];
}

/** Lists the conflicts. Pure: the same input gives the same findings in the same order. */
export function faultsFrom(input: ConflictInput): ScopedFault[] {
  const { services, pegasusPort, tunnelPort } = input;
  const hasForeignFirewall = input.hasVeth && input.chains.some(({ hook }) => hook !== undefined);
  return [
    ...(hasForeignFirewall
      ? [
          ...services.flatMap((service) => forwardFaults(service, input)),
          ...deviceFaults(input),
          ...uplinkFaults(input),
        ]
      : []),
    ...(services.some(({ role }) => role === "exit") ? portFaults(input, "tcp", pegasusPort) : []),
    ...(tunnelPort === undefined ? [] : portFaults(input, "tunnel", tunnelPort)),
    ...devicePortFaults(input),
    ...resolverFaults(input),
    ...(input.hasBbr ? [] : [NO_BBR]),
    ...vpnFaults(input),
  ];
}

const NO_BBR: ScopedFault = { ...fault("no_bbr"), severity: "warning" };

/**
 * Returns the interfaces through which the host reaches a network or parts of it. For clients at any address (/0),
 * returns the LAN interfaces.
 */
function linksTo(
  network: Cidr,
  { routes, links }: Pick<ConflictInput, "routes" | "links">,
  isClient: boolean,
): string[] {
  if (links.flatMap(addressesOn).some((own) => contains(single(own), network))) return [];
  const foreign = new Set([DEVICE_LINK, ...links.filter(({ isOurs }) => !isOurs).map(({ name }) => name)]);
  const ways = routes.filter(
    (route) => route.network.family === network.family && route.links.some((link) => foreign.has(link)),
  );
  if (isClient && network.prefix === 0) {
    const all = links.filter(mayLeadOutward).map(({ name }) => name);
    const lans = all.filter((name) => !uplinksOf({ routes }).has(name));
    return lans.length > 0 ? lans : all;
  }
  const [around] = ways
    .filter((route) => contains(route.network, network))
    .sort((a, b) => b.network.prefix - a.network.prefix);
  const inside = ways.filter((route) => contains(network, route.network));
  // If the network has routes of its own, assume that no client is behind the default route.
  const isDefaultIdle = isClient && inside.length > 0 && around?.network.prefix === 0;
  return [
    ...new Set([...inside, ...(around === undefined || isDefaultIdle ? [] : [around])].flatMap((route) => route.links)),
  ];
}

/** Returns probe packets for each route of a service, one for each interface that the route may use on this host. */
function waysOf(service: PlanService, input: ConflictInput): Probe[][] {
  const isEntry = service.role === "entry";
  const way = (source: Cidr, destination: Cidr, links: readonly string[]): Probe[] =>
    links.map((link) => ({
      source,
      destination,
      protocol: "tcp",
      state: "new",
      ...(isEntry ? { inLink: link, outLink: VETH.host.name } : { inLink: VETH.host.name, outLink: link }),
    }));
  const here = (cidr: Cidr): Cidr => {
    const mapping = input.table?.mapped.find(({ seen }) => contains(seen, cidr));
    return mapping === undefined ? cidr : moved(cidr, mapping.seen, mapping.real);
  };
  const byRoutes = routeSamples(service, input.table).map(({ source, destination }) =>
    way(here(source), here(destination), linksTo(here(isEntry ? source : destination), input, isEntry)),
  );
  const own = input.interfaces.find(({ numbered }) => numbered.service.service_id === service.service_id);
  const byInterface = (own?.cidrs ?? []).flatMap((cidr) => {
    const network = networkOf(cidr);
    return network === undefined || own === undefined ? [] : [way(network, everything(network.family), [own.link])];
  });
  const ways = [...byRoutes, ...byInterface].filter((probes) => probes.length > 0);
  // Probe one device's address as a sample for all devices.
  const isOfDevice = (probes: Probe[]) =>
    probes.every(({ inLink, outLink }) => [inLink, outLink].includes(DEVICE_LINK));
  const first = ways.find(isOfDevice);
  return ways.filter((probes) => probes === first || !isOfDevice(probes));
}

const replyTo = (probe: Probe): Probe => ({
  ...probe,
  inLink: probe.outLink,
  outLink: probe.inLink,
  state: "established",
  source: probe.destination,
  destination: probe.source,
});

/** Returns a chain that drops the first packet, if the firewall drops all of them. */
function chainDropping(probes: readonly Probe[], chains: readonly ForeignChain[]): ForeignChain | undefined {
  const passages = probes.map((probe) => passageOf(chains, probe));
  const [first] = passages;
  return first?.type === "dropped" && passages.every(({ type }) => type === "dropped") ? first.chain : undefined;
}

/** Arctic's rules filter this traffic, so the remedy names only interfaces, and also covers later sites and devices. */
function ruleFault(probes: readonly Probe[], chain: ForeignChain, chains: readonly ForeignChain[]) {
  const openings = probes.flatMap((probe) =>
    forwardOpenings(probe, chains, { source: undefined, destination: undefined }),
  );
  const linksOf = (side: "inLink" | "outLink") => [...new Set(probes.map((probe) => probe[side]))].join(" and ");
  const direction = { in_link: linksOf("inLink"), out_link: linksOf("outLink") };
  return fault("firewall_drops", { cause: "rules", ...direction, ...dropFacts(chain, chains, openings) });
}

/** Reports a firewall that drops what the rules allow between this host's devices and its own site. No leg carries that. */
function deviceFaults(input: ConflictInput): ScopedFault[] {
  const { table, chains } = input;
  if (table === undefined || table.devices.length === 0) return [];
  const isOfDevice = overlapTest(table.devices);
  const lans = table.networks.filter(({ real }) => real.family === 4 && !isOfDevice(real));
  const endsAmong = (all: readonly Cidr[], isClient: boolean): { cidr: Cidr; links: string[] }[] => {
    const device = table.devices.find(overlapTest(all));
    const isForInternet = !isClient && table.access?.devices?.has_internet && all.some(({ prefix }) => prefix < 8);
    const sites = lans.filter(({ seen }) => all.some((one) => overlaps(one, seen))).map(({ real }) => real);
    return [
      ...(device === undefined ? [] : [{ cidr: device, links: [DEVICE_LINK] }]),
      ...sites.map((cidr) => ({ cidr, links: linksTo(cidr, input, isClient) })),
      ...(isForInternet ? [{ cidr: everything(4), links: [...uplinksOf(input)] }] : []),
    ];
  };
  const ways = table.rules.flatMap(({ sources, destinations }) =>
    endsAmong(sources, true).flatMap((client) =>
      endsAmong(destinations, false).map((server) =>
        client.links.flatMap((inLink) =>
          server.links.map(
            (outLink): Probe => ({
              source: client.cidr,
              destination: server.cidr,
              protocol: "tcp",
              state: "new",
              inLink,
              outLink,
            }),
          ),
        ),
      ),
    ),
  );
  return ways
    .filter((probes) => probes.some(({ inLink, outLink }) => [inLink, outLink].includes(DEVICE_LINK)))
    .flatMap((probes): ScopedFault | [] => {
      const chain = chainDropping(probes, chains) ?? chainDropping(probes.map(replyTo), chains);
      return chain === undefined ? [] : { ...ruleFault(probes, chain, chains), severity: "info" };
    });
}

/**
 * Reports routes for which the firewall drops all TCP. If the firewall passes some TCP, it is assumed to work as its
 * owner intends.
 */
function forwardFaults(service: PlanService, input: ConflictInput): ScopedFault[] {
  const { chains } = input;
  const ways = waysOf(service, input);
  const dropperOf = (probes: readonly Probe[]) => chainDropping(probes, chains);
  // A route for all sources also serves clients on an uplink, as on a gateway with a single interface.
  const mayPassFromUplink = (way: Probe): boolean =>
    service.role === "entry" &&
    way.source.prefix === 0 &&
    [...uplinksOf(input)]
      .map((inLink) => ({ ...way, inLink }))
      .some((probe) => (dropperOf([probe]) ?? dropperOf([replyTo(probe)])) === undefined);
  const blocked = ways.flatMap((probes) => {
    const chain = dropperOf(probes) ?? dropperOf(probes.map(replyTo));
    return chain === undefined || probes.some(mayPassFromUplink) ? [] : [{ probes, chain }];
  });
  const dropsUdp = blocked.every(({ probes }) => dropperOf(probes.map((probe) => ({ ...probe, protocol: "udp" }))));
  const part = blocked.length < ways.length ? "route" : dropsUdp ? "all" : "tcp";
  return blocked.map(({ probes, chain }) => {
    if (service.is_filtered) return stopping(part, ruleFault(probes, chain, chains), service.service_id);
    const openings = probes.flatMap((probe) => forwardOpenings(probe, chains));
    const found = fault("firewall_drops", {
      cause: "service",
      service: service.name,
      in_links: [...new Set(probes.map(({ inLink }) => inLink))].join(" "),
      destination: formatCidr(probes[0]?.destination ?? everything(4)),
      ...dropFacts(chain, chains, openings),
    });
    return stopping(part, found, service.service_id);
  });
}

/**
 * Reports a firewall rule for the veth that names no incoming interface. Such a rule lets other machines on the uplink
 * into the remote site.
 */
function uplinkFaults(input: ConflictInput): ScopedFault[] {
  const { chains, services } = input;
  const entries = services.filter(({ role }) => role === "entry").flatMap((service) => waysOf(service, input).flat());
  // The clients of a gateway beside its router are on the uplink themselves.
  const outward = [...uplinksOf(input)].filter((uplink) => !entries.some(({ inLink }) => inLink === uplink));
  const open = outward.flatMap((uplink) => {
    const fromUplink = entries.map((way) => ({ way, probe: { ...way, inLink: uplink } }));
    const found = fromUplink.flatMap(({ way, probe }) => {
      if (passageOf(chains, probe).type !== "passes") return [];
      const toLan = passageOf(chains, { ...probe, outLink: way.inLink, destination: way.source });
      return toLan.type === "dropped" ? [{ uplink, lan: way.inLink, chain: toLan.chain }] : [];
    });
    return found.slice(0, 1);
  });
  return open.map(({ uplink, lan, chain }) => ({
    ...fault("uplink_open", { ...chainFacts(chain), uplink, lan: lan ?? "", veth: VETH.host.name }),
    severity: "info",
  }));
}

/** Reports a closed port of Pegasus or of the tunnel. Traffic may still pass, because this host also dials out. */
function portFaults(input: ConflictInput, part: "tcp" | "tunnel", port: number): ScopedFault[] {
  const drops = portDrops(input, part === "tcp" ? "tcp" : "udp", port);
  return drops.map((drop) => stopping(part, fault("port_closed", { cause: part, ...drop })));
}

/** Returns the facts of each chain that drops packets to a port on every interface of the host, in either family. */
function portDrops({ chains, links }: ConflictInput, protocol: "tcp" | "udp", port: number) {
  const drops = ([4, 6] as const).flatMap((family) => {
    const anywhere = { source: everything(family), destination: everything(family) };
    const passages = links
      .filter(
        (link) =>
          mayLeadOutward(link) &&
          link.addresses.some(({ cidr }) => !cidr.startsWith("fe80") && cidr.includes(":") === (family === 6)),
      )
      .map(({ name }) => passageOf(chains, { ...anywhere, inLink: name, protocol, port, state: "new" }));
    const [first] = passages;
    if (first?.type !== "dropped" || passages.some(({ type }) => type !== "dropped")) return [];
    return { ...dropFacts(first.chain, chains, [{ family, protocol, port }]), port: String(port) };
  });
  // One chain can serve both families.
  return isDeepStrictEqual(drops[0], drops[1]) ? drops.slice(0, 1) : drops;
}

/** Reports a closed device port as `info`, because it does not stop any service. */
function devicePortFaults(input: ConflictInput): ScopedFault[] {
  const { devicePort: port } = input;
  const drops = port === undefined ? [] : portDrops(input, "udp", port);
  return drops.map((drop) => ({ ...fault("device_port_closed", drop), severity: "info" }));
}

/** Reports each chain that drops the resolver's queries from a LAN or from devices. This stops no service either. */
function resolverFaults(input: ConflictInput): ScopedFault[] {
  const { resolver, devicePort, chains } = input;
  const { served = [], taken = [], target, restricted = [], lans = [] } = resolver ?? {};
  const behindRouters = lans
    .filter((lan) => lan.prefix > 0 && ![...served, ...taken].some(({ network }) => overlaps(network, lan)))
    .flatMap((network) =>
      served
        .filter(
          ({ link, address }) => address.family === network.family && linksTo(network, input, true).includes(link),
        )
        .slice(0, 1)
        .map((own) => ({ ...own, network })),
    );
  const ofDevices = target && devicePort ? [{ link: DEVICE_LINK, network: everything(4), address: target }] : [];
  return [
    ...resolverPortFaults(chains, [...served, ...behindRouters, ...ofDevices], RESOLVER_PORT),
    ...resolverPortFaults(chains, restricted.length > 0 ? ofDevices : [], RESTRICTED_PORT),
  ];
}

function resolverPortFaults(
  chains: ConflictInput["chains"],
  clients: readonly LanAddress[],
  port: number,
): ScopedFault[] {
  const drops = clients.flatMap(({ link: inLink, network: source, address }) =>
    (["udp", "tcp"] as const).flatMap((protocol) => {
      const packets = { inLink, source, protocol, port };
      const passage = passageOf(chains, { ...packets, destination: single(address), state: "new", isRedirected: true });
      return passage.type === "dropped" ? { chain: passage.chain, opening: { ...packets, family: source.family } } : [];
    }),
  );
  return [...Map.groupBy(drops, ({ chain }) => chain)].map(([chain, dropped]) => {
    const openings = dropped.map(({ opening }) => opening);
    const in_link = [...new Set(openings.map(({ inLink }) => inLink))].join(" and ");
    const facts = { ...dropFacts(chain, chains, openings), in_link, port: String(port) };
    return { ...fault("resolver_port_closed", facts), severity: "info" };
  });
}

function vpnFaults({ peersBehindVpn }: ConflictInput): ScopedFault[] {
  return peersBehindVpn.map(({ peer, address, link }) => ({
    ...fault("peer_behind_vpn", { peer_name: peer, address, link }),
    severity: "info",
  }));
}
