/**
 * Computes what a service opens beyond the rules. Pure.
 *
 * - A route covers devices only if it names them: its network lies inside a range of devices, or behind a device.
 * - A service that follows the rules opens only connections with an end outside the named networks and devices.
 * - If the source peer has named LANs, a route without a source leads no other client into a named network.
 */

import type { PlannedService } from "@arctic/client/schema";
import type { LiveRecord, ServiceBody } from "@arctic/core";
import { type Access, atItsSite, contains, overlaps, type Policy, type Site, usualRange } from "@arctic/core/access";
import { type Cidr, formatCidr, networkOf, parseCidr } from "@arctic/core/cidr";
import { without } from "@arctic/core/match";
import { liveServices } from "./live-services.ts";
import type { RecordView } from "./view.ts";

/** The settings of a service that decide what it opens. */
export interface ServiceTerms {
  readonly name: string;
  readonly source_peer_id: string;
  readonly target_peer_id: string;
  readonly follows_rules: boolean;
  readonly requires_interface: boolean;
  readonly routes: readonly { readonly source_cidr?: string | undefined; readonly dest_cidr?: string | undefined }[];
}

/** The named addresses of a cluster. */
export interface Named {
  readonly access: Access;
  /** The ranges that have devices, and the networks of the devices outside them. */
  readonly deviceRanges: readonly Cidr[];
}

export type Side = "source" | "destination";
export type Way = Readonly<Record<Side, Cidr>>;
export type Opening = Readonly<Record<Side, readonly Cidr[]>>;

export interface NamingPolicy {
  readonly access: Access;
  readonly deviceRange?: string | undefined;
  readonly delegation?: { readonly range?: string | undefined } | undefined;
}

/** The operator's approval decides too, so that root on the source host cannot exempt a service from the rules. */
export function serviceTermsOf(policy: Pick<Policy, "approvalOf">, record: LiveRecord): ServiceTerms {
  const { name, target_peer_id, requires_interface, routes, follows_rules } = record.body as unknown as ServiceBody;
  const approval = policy.approvalOf(record.id);
  return {
    name,
    source_peer_id: record.owner,
    target_peer_id,
    follows_rules: follows_rules === true || (typeof approval === "object" && approval.follows_rules === true),
    requires_interface,
    routes,
  };
}

const termsByPolicy = new WeakMap<Policy, { readonly hashes: object; readonly terms: ServiceTerms[] }>();

/** Returns the terms of all live services. The array stays the same until the policy or a record changes. */
export function liveTerms(peer: RecordView): readonly ServiceTerms[] {
  const { policy } = peer;
  const { hashes } = peer.node.registry;
  const known = termsByPolicy.get(policy);
  if (known?.hashes === hashes) return known.terms;
  const terms = liveServices(peer).map((record) => serviceTermsOf(policy, record));
  termsByPolicy.set(policy, { hashes, terms });
  return terms;
}

/** Returns the terms of all live services, as they will be after the planned changes. */
export function plannedTerms(peer: RecordView, planned: readonly PlannedService[]): readonly ServiceTerms[] {
  if (planned.length === 0) return liveTerms(peer);
  const byId = new Map<string, PlannedService>(planned.map((service) => [service.id, service]));
  return liveServices(peer).map((record) => ({ ...serviceTermsOf(peer.policy, record), ...byId.get(record.id) }));
}

const namedByAccess = new WeakMap<Access, Named>();

/** An `Access` belongs to one state of the policy, so the result is cached by it. */
export function namedIn({ access, deviceRange, delegation }: NamingPolicy): Named {
  const known = namedByAccess.get(access);
  if (known !== undefined) return known;
  const devices = access.networks.filter(({ device }) => device !== undefined).map(({ addresses }) => addresses);
  const singles = devices.map((cidr) => ({ address: formatCidr(cidr).replace(/\/.*/, "") }));
  const subnets = access.networks.flatMap(({ cidr, own_prefix_length }) =>
    own_prefix_length === undefined ? [] : cidr.replace(/32$/, String(own_prefix_length)),
  );
  const ranges = [deviceRange, usualRange(singles, []), delegation?.range, ...subnets]
    .flatMap((text) => networkOf(text ?? "") ?? [])
    .filter((range) => devices.some((device) => contains(range, device)));
  const outside = devices.filter((device) => !ranges.some((range) => contains(range, device)));
  const named = { access, deviceRanges: [...ranges, ...outside] };
  namedByAccess.set(access, named);
  return named;
}

/** The networks of each route. A service's own interface leads from any address to any address. */
export function waysOf({ routes, requires_interface }: ServiceTerms): Way[] {
  const ofInterface = requires_interface ? [{ dest_cidr: "0.0.0.0/0" }, { dest_cidr: "::/0" }] : [];
  return [...routes, ...ofInterface].flatMap(({ source_cidr, dest_cidr }: ServiceTerms["routes"][number]) => {
    const everything = `${source_cidr}${dest_cidr}`.includes(":") ? "::/0" : "0.0.0.0/0";
    const source = parseCidr(source_cidr ?? everything);
    const destination = parseCidr(dest_cidr ?? everything);
    return source === undefined || destination === undefined ? [] : { source, destination };
  });
}

/** Returns the connections that a service carries without a rule, or `undefined` if those are all that it routes. */
export function openingsOf(service: ServiceTerms, named: Named): Opening[] | undefined {
  const parts = waysOf(service).map((way) => {
    const covered = (side: Side) => without(way[side], namesDevices(way[side], named) ? [] : named.deviceRanges);
    const plain = (side: Side) => without(way[side], governedIn(way[side], side, service, named));
    const isWhole = (side: Side, cidrs: readonly Cidr[]) => cidrs[0]?.prefix === way[side].prefix;
    const whole = { source: covered("source"), destination: covered("destination") };
    const isOpen = !service.follows_rules || SIDES.some((side) => isWhole(side, plain(side)));
    return {
      isWhole: isOpen && SIDES.every((side) => isWhole(side, whole[side])),
      openings: isOpen ? [whole] : SIDES.map((side) => ({ ...whole, [side]: plain(side) })),
    };
  });
  return parts.every(({ isWhole }) => isWhole) ? undefined : parts.flatMap(({ openings }) => openings);
}

const SIDES = ["source", "destination"] as const;

export const namesDevices = (end: Cidr, { deviceRanges }: Named): boolean =>
  deviceRanges.some((range) => contains(range, end));

/** The peer at one side of a service. */
export const peerAt = (side: Side, service: ServiceTerms): string =>
  side === "source" ? service.source_peer_id : service.target_peer_id;

/** Whether rules govern a network at one side of a service. No rule leads from an entry into its own networks. */
export function isGoverned(site: Site, side: Side, service: ServiceTerms): boolean {
  return !site.isInternet && (side === "source" || site.device !== undefined || !isAt(site, service.source_peer_id));
}

export const isAt = ({ peer_ids }: Site, peer: string): boolean => peer_ids.some((one) => one === peer);

/** A network's addresses as a service may name them. The real addresses of a mapped network count at its own site. */
export function formsOf(site: Site, peer: string): Cidr[] {
  const isMappedHere = site.as !== undefined && isAt(site, peer);
  return isMappedHere ? [site.addresses, atItsSite(site.addresses, site)] : [site.addresses];
}

/** Whether a network has addresses of one end of a route: it overlaps the end at the end's peer, or contains the end. */
export function isAtEnd(site: Site, end: Cidr, peer: string): boolean {
  const matches = isAt(site, peer) ? overlaps : contains;
  return !site.isInternet && formsOf(site, peer).some((cidr) => matches(cidr, end));
}

/** Whether one end of a route is a missing source, at a peer that has named LANs. */
export function standsForLans(end: Cidr, side: Side, { source_peer_id }: ServiceTerms, { access }: Named): boolean {
  const isLan = (site: Site) => site.device === undefined && isAt(site, source_peer_id);
  return (
    side === "source" &&
    end.prefix === 0 &&
    access.networks.some((site) => isLan(site) && isAtEnd(site, end, source_peer_id))
  );
}

/** Returns the addresses at one end of a route for which the rules may decide. */
export function governedIn(end: Cidr, side: Side, service: ServiceTerms, named: Named): Cidr[] {
  if (standsForLans(end, side, service, named)) return [end];
  const lans = named.access.networks.filter((site) => site.device === undefined && isGoverned(site, side, service));
  return [...named.deviceRanges, ...lans.flatMap((site) => formsOf(site, peerAt(side, service)))];
}

/** Whether any of the networks has an address of a service's routes at one side. */
export function touches(cidrs: readonly Cidr[], side: Side, ways: readonly Way[]): boolean {
  return ways.some((way) => cidrs.some((cidr) => overlaps(cidr, way[side])));
}
