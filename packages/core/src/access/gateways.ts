/** Applies networks and rules to a cluster's actual gateways, with their addresses and faults. */

import {
  type Cidr,
  formatAddress,
  type IpAddress,
  isInCidr,
  networkOf,
  parseAnyAddress,
  parseCidr,
} from "../encoding/cidr.ts";
import { type FactsOf, type Fault, fault, faultText, knownAdvice } from "../faults/fault.ts";
import type { PeerId } from "../identity/id.ts";
import type { PeerBody } from "../kinds/peer.ts";
import { isFollower, isOutdated } from "./level.ts";
import type { Network } from "./networks.ts";
import type { Site } from "./sites.ts";

/** The facts about a gateway that every peer knows. */
export interface Gateway {
  readonly name: string;
  /** Why the gateway cannot carry any network. */
  readonly fault?: Fault | undefined;
  /** The sentence of `fault`. */
  readonly problem?: string | undefined;
  /** True if the gateway was invited and has not joined yet. */
  readonly isAwaited?: boolean;
  /** True if other peers see the gateway at an address that it does not have. */
  readonly isBehindNat?: boolean;
  /** What the host's owner allows. Absent until the gateway has reported on its site. */
  readonly exit_policy?:
    | {
        readonly allowHost: readonly {
          readonly cidr: string;
          readonly protocol?: string | undefined;
          readonly port?: number | undefined;
        }[];
        readonly hostRules?: boolean | undefined;
      }
    | undefined;
  /** The host's routes that lead neither to a connected network nor everywhere. */
  readonly routes?:
    | readonly { readonly cidr: string; readonly link: string; readonly via?: string | undefined }[]
    | undefined;
  /** The addresses of each of the gateway's interfaces, with their prefix lengths. */
  readonly links: readonly {
    readonly name?: string;
    readonly is_uplink?: boolean;
    /** True if the interface has a default route, but is no uplink, because it is in one of the gateway's networks. */
    readonly has_router?: boolean | undefined;
    readonly addresses: readonly string[];
  }[];
  /**
   * The networks that the gateway refuses, identified by their CIDR at their own site. `reason` is the sentence of the
   * fault with this `code` and these `facts`.
   */
  readonly faults: readonly {
    readonly cidr: string;
    readonly reason: string;
    readonly code?: string | undefined;
    readonly facts?: Fault["facts"] | undefined;
  }[];
}

export type Gateways = (peer: PeerId) => Gateway;

/** The contents of a peer's records that describe it as a gateway. */
export interface GatewayRecords {
  /** Undefined if the peer's record has not arrived. */
  readonly body: PeerBody | undefined;
  /** True if the peer has left or was revoked. */
  readonly hasEnded: boolean;
  /** Undefined if the peer does not report on its site. Its announced addresses then stand in for its interfaces. */
  readonly report: Pick<Gateway, "links" | "faults" | "exit_policy" | "routes"> | undefined;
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

function gatewayFrom(peer: PeerId, { body, hasEnded, report }: GatewayRecords): Gateway {
  const absent = { name: peer, links: [], faults: [] };
  if (hasEnded) return { ...absent, ...unusable({ cause: "gateway_ended", gateway: peer }) };
  if (body === undefined)
    return { ...absent, isAwaited: true, ...unusable({ cause: "gateway_awaited", gateway: peer }) };
  const { name } = body;
  if (isFollower(body)) return { ...absent, name, ...unusable({ cause: "gateway_without_agent", gateway: name }) };
  const { links, faults } = report ?? { links: [{ addresses: announcedBy(body) }], faults: [] };
  const own = new Set(links.flatMap(({ addresses }) => addresses.map(withoutLength)));
  const gateway = {
    name,
    ...(announcedBy(body).some((cidr) => !own.has(withoutLength(cidr))) && { isBehindNat: true }),
    exit_policy: report?.exit_policy,
    routes: report?.routes,
    links,
    faults,
  };
  return isOutdated(body) ? { ...gateway, ...unusable({ cause: "gateway_outdated", gateway: name }) } : gateway;
}

function unusable(facts: FactsOf<"network_without_gateway">): Pick<Gateway, "fault" | "problem"> {
  const found = fault("network_without_gateway", facts);
  return { fault: found, problem: faultText(found) };
}

function announcedBy({ addresses }: PeerBody): string[] {
  return addresses.flatMap((text) => {
    const address = parseAnyAddress(text.replace(/^\[|\]?:\d+$/g, ""));
    return address === undefined ? [] : hostCidr(address);
  });
}

/** Returns the first reason why a gateway does not carry one of its networks, or undefined if it carries the network. */
export function whyNotCarried(network: Network, gateway: Gateway): Fault | undefined {
  const { problem } = gateway;
  if (problem === undefined) return refusalsOf(network, gateway)[0];
  return gateway.fault ?? fault("network_without_gateway", { cause: "gateway_unusable", problem });
}

/** Returns messages that say why a gateway refuses one of its networks. */
export function faultsOf(network: Network, gateway: Gateway): string[] {
  return refusalsOf(network, gateway).map(faultText);
}

function refusalsOf({ cidr }: Network, { name, faults }: Gateway): Fault[] {
  return faults.filter((one) => one.cidr === cidr).map((one) => refusalFrom(name, one));
}

/** Uses the reported facts if this release has a sentence for them, and otherwise the gateway's own sentence. */
function refusalFrom(gateway: string, { cidr, reason, code = "", facts }: Gateway["faults"][number]): Fault {
  const cause = facts?.cause === undefined ? code : `${code}_${facts.cause}`;
  const typed = { code: "network_refused", facts: { ...facts, cause, gateway, cidr } };
  if (facts !== undefined && knownAdvice(typed) !== undefined) return typed;
  return fault("network_refused", { cause: "gateway_refuses", gateway, cidr, reason });
}

/** Returns the subnets of the gateway's reported interfaces, except its uplinks. */
export function connectedLans({ links }: Gateway): Cidr[] {
  return links
    .flatMap(({ is_uplink, addresses }) => (is_uplink === false ? addresses : []))
    .flatMap((text) => networkOf(text) ?? []);
}

/** Returns a gateway's own addresses in a network, sorted and without the network's mapping. */
export function ownAddressesIn({ cidr }: Network, { links }: Gateway): IpAddress[] {
  const real = parseCidr(cidr);
  const texts = new Set(links.flatMap(({ addresses }) => addresses.map(withoutLength)));
  return [...texts]
    .flatMap((text) => parseAnyAddress(text) ?? [])
    .filter((address) => real !== undefined && isInCidr(real, address))
    .sort((a, b) => (a.value < b.value ? -1 : 1));
}

/**
 * Returns a gateway's own addresses in a LAN with several gateways, as host routes. The addresses are mapped as other
 * sites see them.
 */
export function hostRoutesInto(lan: Site, peer: PeerId, gateways: Gateways): string[] {
  if (lan.peer_ids.length < 2 || lan.isInternet) return [];
  const offset = lan.addresses.network - (parseCidr(lan.cidr) ?? lan.addresses).network;
  return ownAddressesIn(lan, gateways(peer)).map(({ family, value }) => hostCidr({ family, value: value + offset }));
}

/**
 * Returns the unmapped addresses of a LAN's other gateways. Excludes the addresses of `self`, because a shared address
 * that has moved to `self` may still be in a twin's last report.
 */
export function twinAddresses(lan: Site, self: PeerId, gateways: Gateways): string[] {
  const textsOf = (peer: PeerId) => ownAddressesIn(lan, gateways(peer)).map(formatAddress);
  const own = textsOf(self);
  return [...new Set(lan.peer_ids.flatMap(textsOf))].filter((address) => !own.includes(address));
}

const withoutLength = (cidr: string): string => cidr.replace(/\/.*/, "");

function hostCidr(address: IpAddress): string {
  return `${formatAddress(address)}/${address.family === 4 ? 32 : 128}`;
}
