/** What networks and rules mean on the gateways that a cluster really has: their versions, addresses and faults. */
import { formatAddress, type IpAddress, isInCidr, parseAnyAddress, parseCidr } from "../encoding/cidr.ts";
import type { PeerId } from "../identity/id.ts";
import type { PeerBody } from "../kinds/peer.ts";
import type { Access, ResolvedRule, Selection, Site } from "./access.ts";
import { overlaps } from "./match.ts";
import type { Network } from "./values.ts";

/** What every peer knows about a gateway. */
export interface Gateway {
  readonly name: string;
  /** Why it carries no network at all, for a person. */
  readonly problem?: string | undefined;
  /** True if it was invited and has not joined yet. */
  readonly isAwaited?: boolean;
  /** True if it drops TCP that comes through the tunnel, as 0.3 does. */
  readonly needsProxy: boolean;
  /** True if all devices of a gateway share one service from it or to it. Peers of 0.3 derive one for each device. */
  readonly knowsDevices?: boolean;
  /** The addresses of each of its links, with their prefix length. */
  readonly links: readonly { readonly addresses: readonly string[] }[];
  /** The networks that it refuses, by their addresses at their own site. */
  readonly faults: readonly { readonly cidr: string; readonly reason: string }[];
}

export type Gateways = (peer: PeerId) => Gateway;

/** What a peer's records say. */
export interface GatewayRecords {
  /** Absent if its record has not arrived. */
  readonly body: PeerBody | undefined;
  /** True if it has left or was revoked. */
  readonly hasEnded: boolean;
  /** Absent if it does not report on its site. The addresses that it announces then stand for its links. */
  readonly report: Pick<Gateway, "links" | "faults"> | undefined;
}

/** Returns a lookup that reads the records of each gateway once. */
export function gatewaysFrom(recordsOf: (peer: PeerId) => GatewayRecords): Gateways {
  const gatewayById = new Map<PeerId, Gateway>();
  return (peer) => {
    const gateway = gatewayById.get(peer) ?? gatewayFrom(peer, recordsOf(peer));
    gatewayById.set(peer, gateway);
    return gateway;
  };
}

/**
 * Whether a peer's record lists a feature. `access`: it knows networks, rules and approvals. `gateway`: it reports on its site, and
 * takes TCP from the tunnel. `names`: it knows renamed networks. `devices`: it knows devices. `revocations`: it enforces removals.
 */
export function hasFeature(
  body: PeerBody | undefined,
  feature: "access" | "gateway" | "names" | "devices" | "revocations",
): boolean {
  const { features } = (body ?? {}) as { readonly features?: unknown };
  return Array.isArray(features) && features.includes(feature);
}

/**
 * True for a member that embeds core and runs no agent. Its record has an empty `agent_version`, or shows in another way that no
 * agent wrote it: agents have a certificate, and list their features since version 0.3.
 */
export function isFollower(body: PeerBody | undefined): boolean {
  if (body === undefined || "features" in body || body.pegasus !== undefined || body.tunnel !== undefined) return false;
  return !/^0\.[0-2]\./.test(body.agent_version) || /^0+$/.test(body.tls_fingerprint);
}

function gatewayFrom(peer: PeerId, { body, hasEnded, report }: GatewayRecords): Gateway {
  const absent = { name: peer, needsProxy: false, links: [], faults: [] };
  if (hasEnded)
    return {
      ...absent,
      problem: `the gateway ${peer} is no longer a member: name another one with arctic networks update --peer`,
    };
  if (body === undefined) return { ...absent, isAwaited: true, problem: `the gateway ${peer} has not joined yet` };
  const { name } = body;
  if (isFollower(body))
    return {
      ...absent,
      name,
      problem: `the gateway ${name} runs no agent: name another one with arctic networks update --peer`,
    };
  const { links, faults } = report ?? { links: [{ addresses: announcedBy(body) }], faults: [] };
  const problem = hasFeature(body, "access")
    ? undefined
    : `the gateway ${name} does not know networks: upgrade Arctic there`;
  // A peer cannot announce the feature before it has a data plane.
  const needsProxy = body.pegasus !== undefined && !hasFeature(body, "gateway");
  return { name, problem, needsProxy, knowsDevices: hasFeature(body, "devices"), links, faults };
}

function announcedBy({ addresses }: PeerBody): string[] {
  return addresses.flatMap((text) => {
    const address = parseAnyAddress(text.replace(/^\[|\]?:\d+$/g, ""));
    return address === undefined ? [] : hostCidr(address);
  });
}

/** Why a gateway refuses one of its networks, for a person. */
export function faultsOf({ cidr }: Network, { name, faults }: Gateway): string[] {
  return faults
    .filter((fault) => fault.cidr === cidr)
    .map(({ reason }) => `the gateway ${name} refuses ${cidr}: ${reason}`);
}

/** A gateway's own addresses in a network, as its own site uses them. Sorted. */
export function ownAddressesIn({ cidr }: Network, { links }: Gateway): IpAddress[] {
  const real = parseCidr(cidr);
  const texts = new Set(links.flatMap(({ addresses }) => addresses.map((text) => text.replace(/\/.*/, ""))));
  return [...texts]
    .flatMap((text) => parseAnyAddress(text) ?? [])
    .filter((address) => real !== undefined && isInCidr(real, address))
    .sort((a, b) => (a.value < b.value ? -1 : 1));
}

/** A gateway's own addresses in a LAN that has several gateways, as host routes in the addresses that other sites use. */
export function hostRoutesInto(lan: Site, peer: PeerId, gateways: Gateways): string[] {
  if (lan.peer_ids.length < 2 || lan.isInternet) return [];
  const offset = lan.addresses.network - (parseCidr(lan.cidr) ?? lan.addresses).network;
  return ownAddressesIn(lan, gateways(peer)).map(({ family, value }) => hostCidr({ family, value: value + offset }));
}

/** The real addresses of a LAN's other gateways. A shared address that has moved to `self` may still be in a twin's last report. */
export function twinAddresses(lan: Site, self: PeerId, gateways: Gateways): string[] {
  const textsOf = (peer: PeerId) => ownAddressesIn(lan, gateways(peer)).map(formatAddress);
  const own = textsOf(self);
  return [...new Set(lan.peer_ids.flatMap(textsOf))].filter((address) => !own.includes(address));
}

function hostCidr(address: IpAddress): string {
  return `${formatAddress(address)}/${address.family === 4 ? 32 : 128}`;
}

/**
 * The rules, with `proxy: false` only between networks whose gateways all can do without the proxy. A rule that also names other
 * networks appears twice: whole with the proxy, and then narrowed without it.
 */
export function rulesAsCarried({ rules }: Access, gateways: Gateways): ResolvedRule[] {
  const narrowedBySelection = new Map<Selection, Selection>();
  const narrowed = (selection: Selection): Selection => {
    const found = narrowedBySelection.get(selection) ?? withoutOutdated(selection, gateways);
    narrowedBySelection.set(selection, found);
    return found;
  };
  return rules.flatMap((rule) => {
    const { proxy, ...proxied } = rule;
    if (proxy === undefined || [...rule.from, ...rule.to].every((side) => narrowed(side) === side)) return rule;
    return [proxied, { ...rule, from: rule.from.map(narrowed), to: rule.to.map(narrowed) }];
  });
}

function withoutOutdated(selection: Selection, gateways: Gateways): Selection {
  const networks = selection.networks.filter(({ peer_ids }) => !peer_ids.some((peer) => gateways(peer).needsProxy));
  if (networks.length === selection.networks.length) return selection;
  const addresses = selection.addresses.filter((part) => networks.some((one) => overlaps(one.addresses, part)));
  return { ...selection, networks, addresses };
}
