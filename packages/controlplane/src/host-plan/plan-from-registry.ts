/** Turns a cluster's records into the plan for one host's data plane. */

import {
  isId,
  isPeerBody,
  isServiceBody,
  type LiveRecord,
  type PeerBody,
  type PeerId,
  type ServiceBody,
} from "@arctic/core";
import { approvedRoutes, failoverOf, type Gateways, gatewaysFrom, isOutdated, type Policy } from "@arctic/core/access";
import { isDnsName } from "@arctic/core/internal";
import type { NetworkPlan, PlanAccess, PlanPeer, PlanService } from "@arctic/dataplane/internal/plan";
import { deviceServiceOf } from "../records/device-service.ts";
import { type HostPort, hostPortText, isAddress, type LinkEnd, parseHostPort } from "../records/host-port.ts";
import { namedIn, type ServiceTerms, serviceTermsOf } from "../records/service-openings.ts";
import type { PlanSource } from "../records/view.ts";
import { deviceEndpoints } from "./device-endpoints.ts";
import { planDevices, planFromAccess } from "./plan-from-access.ts";
import { planResolver } from "./plan-resolver.ts";
import { serviceMatches, withServiceMatches } from "./service-matches.ts";

const NO_ACCESS: PlanAccess = { address_sets: [], matches: [], captured: [], networks: [] };

/**
 * Computes the complete desired network state of this host: all services that have an end here, including those derived
 * from networks and rules, and the peers at their other ends. The same registry always gives the same plan. Services
 * and peers are sorted by id.
 */
export function planFromRegistry(source: PlanSource): NetworkPlan {
  const gateways = gatewaysIn(source);
  const { services: derived, access } = planFromAccess(
    source.policy.access,
    source.self,
    gateways,
    source.policy.domains,
    source.policy,
  );
  const refusalAt = (role: PlanService["role"], other: PeerId) =>
    gateways(other).problem ?? refusalOf(source, role, other);
  const derivedIds = new Set(derived.map(({ service_id }) => service_id));
  const local = localServices(source).filter(({ id }) => !derivedIds.has(id));
  const matchesByService = new Map(
    local.flatMap(({ id, terms }) => {
      const matches = serviceMatches(terms, namedIn(source.policy));
      return matches === undefined ? [] : [[id, matches] as const];
    }),
  );
  const services = [
    ...local.map((service) => ({
      ...planService(source, service),
      ...(matchesByService.has(service.id) && { is_limited: true as const }),
    })),
    ...derived.map((service) => ({
      ...service,
      ...given("refuse", refusalAt(service.role, service.peer_id as PeerId)),
    })),
  ].sort((a, b) => compareText(a.service_id, b.service_id));
  const mayCarry = source.isMember && source.isRestored !== true && source.licenseState !== "suspended";
  const isRelay = peerBody(source, source.self)?.is_relay === true;
  const others = source.members.map(({ peerId }) => peerId);
  const relays = services.length === 0 ? [] : relaysAmong(source, others);
  const named = new Set([...services.map((service) => service.peer_id), ...relays, ...(isRelay ? others : [])]);
  const devices = mayCarry ? planDevices(source.policy, source.self) : undefined;
  const own = access && { ...access, ...given("devices", devices) };
  const served = mayCarry && source.sharesDeviceKey ? withStandbyDevices(own, source.policy, source.self) : own;
  const withPort = served?.devices && { ...served.devices, ...given("port", source.devicePort) };
  const ofRules = served && { ...served, ...given("devices", withPort) };
  return {
    format: 1,
    peer_id: source.self,
    peers: ([...named].sort() as PeerId[]).flatMap((peer) => planPeer(source, peer, relays.includes(peer)) ?? []),
    services,
    ...given(
      "access",
      matchesByService.size === 0 ? ofRules : withServiceMatches(ofRules ?? NO_ACCESS, matchesByService),
    ),
    ...given("resolver", resolverOf(source, gateways, served)),
    cluster_endpoints: clusterEndpoints(source),
    ...given("device_endpoints", deviceEndpointsIn(source)),
    agent_ports: [source.agentPort],
    ...(isRelay ? { is_relay: true } : {}),
    ...(peerBody(source, source.self)?.is_metered === true ? { is_metered: true } : {}),
  };
}

/** A site depends on a resolver that has started, so the resolver outlasts the names and the networks. */
function resolverOf(source: PlanSource, gateways: Gateways, access: NetworkPlan["access"]): NetworkPlan["resolver"] {
  const { resolver: state, policy, self, members } = source;
  if (!source.isMember || (state === undefined ? access === undefined : state.is_off)) return undefined;
  const plan = planResolver(policy, self, gateways, state !== undefined);
  if (plan === undefined) return undefined;
  const former = state?.lans.filter((lan) => !access?.networks.some(({ cidr }) => cidr === lan)) ?? [];
  const endpoints = members
    .flatMap(({ peerId, provenAddresses }) => [...provenAddresses, ...(peerBody(source, peerId)?.addresses ?? [])])
    .flatMap((text) => parseHostPort(text)?.host.toLowerCase() ?? [])
    .filter((host) => isDnsName(host) && plan.forwards.some(({ domain }) => host.endsWith(`.${domain}`)));
  return {
    ...plan,
    ...(former.length > 0 && { former_lans: former }),
    ...(endpoints.length > 0 && { endpoints: [...new Set(endpoints)].sort() }),
  };
}

/** Returns the routes of a service that its exit carries, or `undefined` if the exit does not carry the service. */
export function carriedRoutes(policy: PlanSource["policy"], record: LiveRecord): ServiceBody["routes"] | undefined {
  if (policy.requiresApproval || policy.approvalOf(record.id) === "ended") return coveredRoutes(policy, record);
  return (record.body as unknown as ServiceBody).routes;
}

/** Whether an operator has approved all of a service. */
export function isApproved(policy: PlanSource["policy"], record: LiveRecord): boolean {
  return coveredRoutes(policy, record)?.length === (record.body as unknown as ServiceBody).routes.length;
}

function coveredRoutes(
  policy: PlanSource["policy"],
  { id, owner, body }: LiveRecord,
): ServiceBody["routes"] | undefined {
  const approval = policy.approvalOf(id);
  return typeof approval === "object" ? approvedRoutes(approval, owner, body as unknown as ServiceBody) : undefined;
}

export function gatewaysIn({ peerRecord, peerView, reportOf }: PlanSource): Gateways {
  return gatewaysFrom((peer) => ({
    body: peerRecord(peer)?.body as unknown as PeerBody | undefined,
    hasEnded: ["left", "revoked"].includes(peerView(peer)?.standing ?? ""),
    report: reportOf(peer),
  }));
}

/** Chooses relays by id. All hosts choose the same relays, because two hosts can meet only at a relay that both use. */
function relaysAmong(source: PlanSource, members: readonly PeerId[]): PeerId[] {
  const relays = members.filter((peer) => {
    const body = peerBody(source, peer);
    return body?.is_relay === true && body.pegasus !== undefined && !isOutdated(body);
  });
  return relays.sort().slice(0, MAX_RELAYS);
}

const MAX_RELAYS = 3;
/** Limits the addresses per peer. More would only delay connection attempts. */
const MAX_ADDRESSES = 16;

interface LocalService {
  readonly id: string;
  readonly owner: PeerId;
  readonly role: "entry" | "exit";
  readonly other: PeerId;
  readonly body: ServiceBody;
  readonly terms: ServiceTerms;
  /** Undefined while the service waits for an approval. */
  readonly carried: ServiceBody["routes"] | undefined;
}

/**
 * Returns the services with an end on this host, one per id. If several owners use an id, an approved service wins,
 * then this peer's, and then the smaller owner id.
 */
function localServices(source: PlanSource): LocalService[] {
  const serviceById = new Map<string, LocalService>();
  const byOwner = [...source.services].sort((a, b) => compareText(rank(a, source.self), rank(b, source.self)));
  for (const record of byOwner) {
    const service = localService(source, record);
    const before = serviceById.get(record.id);
    if (service !== undefined && (before === undefined || (!before.carried && service.carried)))
      serviceById.set(service.id, service);
  }
  return [...serviceById.values()];
}

function rank(record: LiveRecord, self: PeerId): string {
  return record.owner === self ? "" : record.owner;
}

function localService(source: PlanSource, record: LiveRecord): LocalService | undefined {
  const body: unknown = record.body;
  if (!isServiceBody(body)) return undefined;
  const target = body.target_peer_id;
  const { owner } = record;
  if (!isId("peer", owner) || owner === target || ![owner, target].includes(source.self)) return undefined;
  if (source.policy.approvalOf(record.id) === "ended") return undefined;
  const common = {
    id: record.id,
    owner,
    body,
    terms: serviceTermsOf(source.policy, record),
    carried: carriedRoutes(source.policy, record),
  };
  if (owner === source.self) return { ...common, role: "entry", other: target };
  // An exit serves only members. A non-member's record must not open anything on this host.
  if (target === source.self && isMember(source, owner)) return { ...common, role: "exit", other: owner };
  return undefined;
}

function planService(source: PlanSource, { id, role, other, body, carried }: LocalService): PlanService {
  // The approval may be on its way, so only the problem `service_unapproved` gives advice.
  const waiting = carried === undefined ? "this gateway has not received an operator's approval of it" : undefined;
  const refusal = refusalOf(source, role, other) ?? waiting;
  // The entry also captures unapproved routes, so that their traffic does not leave unencrypted.
  const routes = role === "exit" ? (carried ?? []) : body.routes;
  return {
    service_id: id,
    name: body.name,
    role,
    peer_id: other,
    fully_transparent: body.fully_transparent,
    bandwidth_limit_mbps: body.bandwidth_limit_mbps,
    ...(body.requires_interface
      ? {
          interface: {
            ...given("ipv4_cidr", body.desired_ipv4_cidr),
            ...given("ipv6_cidr", body.desired_ipv6_cidr),
            ...given("parent", body.interface_parent),
          },
        }
      : {}),
    routes: routes.map(({ route_id, priority, weight, source_cidr, dest_cidr }) => ({
      route_id,
      priority,
      ...given("weight", weight),
      ...given("source_cidr", source_cidr),
      ...given("dest_cidr", dest_cidr),
    })),
    ...given("refuse", refusal),
  };
}

/** Returns a human-readable reason why a service must refuse traffic, or `undefined` if it may carry traffic. */
function refusalOf(source: PlanSource, role: "entry" | "exit", other: PeerId): string | undefined {
  const end = role === "entry" ? "target" : "source";
  if (!source.isMember) return "this peer has left its cluster or was revoked, so it carries no traffic";
  if (source.isRestored === true)
    return "this peer was restored from a backup, and waits for a member: see arctic status";
  if (source.licenseState === "suspended")
    return "the license has expired and services are suspended: install a renewed license";
  const standing = source.peerView(other)?.standing;
  if (standing === "left") return `the ${end} peer ${other} has left the cluster: choose another or delete the service`;
  if (standing === "revoked") return `the ${end} peer ${other} was revoked: choose another or delete the service`;
  if (standing !== "member") return `the ${end} peer ${other} is not a member of this cluster`;
  const body = peerBody(source, other);
  if (body === undefined) return `the record of the ${end} peer ${other} has not arrived yet`;
  if (isOutdated(body)) return `the ${end} peer ${body.name} is too old to carry traffic: upgrade it to 0.9 first`;
  if (body.pegasus === undefined && body.tunnel === undefined) {
    return `the ${end} peer ${body.name} runs no data plane: start arctic-dataplane there`;
  }
  return undefined;
}

/** Only members that are not outdated are in a plan. A service with any other peer refuses traffic. */
function planPeer(source: PlanSource, peer: PeerId, isRelay: boolean): PlanPeer | undefined {
  const body = peerBody(source, peer);
  if (body === undefined || !isMember(source, peer) || isOutdated(body)) return undefined;
  return {
    peer_id: peer,
    name: body.name,
    addresses: addressesOf(source, peer, body),
    ...given("pegasus", body.pegasus && { port: body.pegasus.port, tls_fingerprint: body.pegasus.tls_fingerprint }),
    ...given("tunnel", body.tunnel && { public_key: body.tunnel.public_key, port: body.tunnel.port }),
    agent_endpoints: agentEndpointsOf(source, peer, body),
    ...(isRelay ? { is_relay: true } : {}),
    ...(body.is_metered === true ? { is_metered: true } : {}),
  };
}

/** Returns where the peer's agent listens: first the endpoints that worked, then the endpoints that it announces. */
function agentEndpointsOf(source: PlanSource, peer: PeerId, body: PeerBody): NetworkPlan["cluster_endpoints"] {
  const named = [...(source.peerView(peer)?.provenAddresses ?? []), ...body.addresses];
  const endpoints = named
    .flatMap((text) => parseHostPort(text) ?? [])
    .flatMap(({ host, port }) =>
      (isAddress(host) ? [host] : source.resolved(host)).map((address) => ({ address, port })),
    );
  return [...new Map(endpoints.map((one) => [`${one.address} ${one.port}`, one])).values()].slice(0, MAX_ADDRESSES);
}

/**
 * Returns the peer's IP addresses in dial order: first the addresses that worked, then those that it announces. The
 * source address of its inbound connections comes last, because it may belong to a NAT or proxy that forwards nothing.
 */
function addressesOf(source: PlanSource, peer: PeerId, body: PeerBody): string[] {
  const end = source.linkEndOf(peer);
  const proven = source.peerView(peer)?.provenAddresses ?? [];
  const named = [...proven, ...body.addresses].flatMap((text) => parseHostPort(text)?.host ?? []);
  const hosts = named.flatMap((host) => (isAddress(host) ? host : source.resolved(host)));
  const linked = end === undefined ? [] : [end.host];
  return [...new Set(end?.direction === "out" ? [...linked, ...hosts] : [...hosts, ...linked])].slice(0, MAX_ADDRESSES);
}

/**
 * Returns the endpoints whose connections are not captured. They must be proven by a handshake, not merely announced by
 * a peer.
 */
function clusterEndpoints(source: PlanSource, members = source.members): NetworkPlan["cluster_endpoints"] {
  const endpoints = members.flatMap(({ peerId, provenAddresses }) => [
    ...provenAddresses.flatMap((text) => parseHostPort(text) ?? []),
    ...dialledEnd(source.linkEndOf(peerId)),
  ]);
  const byText = new Map(
    endpoints.filter(({ host }) => isAddress(host)).map((endpoint) => [hostPortText(endpoint), endpoint]),
  );
  return [...byText].sort(([a], [b]) => compareText(a, b)).map(([, { host, port }]) => ({ address: host, port }));
}

/** Returns `undefined` if there are no endpoints. */
function deviceEndpointsIn(source: PlanSource): NetworkPlan["device_endpoints"] {
  const { access, devices = [], deviceDefaults } = source.policy;
  const endpoints = deviceEndpoints({
    access,
    devices,
    defaultEndpoint: deviceDefaults?.endpoint,
    portOf: (peer) => deviceServiceOf(peerBody(source, peer))?.port,
    provenAddressesOf: (peer) => {
      const members = source.members.filter(({ peerId }) => peerId === peer);
      return clusterEndpoints(source, members).map(({ address }) => address);
    },
    resolved: source.resolved,
  });
  return endpoints.length === 0 ? undefined : endpoints;
}

/** Returns the remote end of an outbound link. It shows which IP address a proven host name had at the time. */
function dialledEnd(end: LinkEnd | undefined): HostPort[] {
  return end?.direction === "out" ? [end] : [];
}

/** A hub computes its plan every few seconds, and reads each record many times. Records never change. */
const checkedBodies = new WeakMap<LiveRecord, PeerBody | undefined>();

function peerBody(source: PlanSource, peer: PeerId): PeerBody | undefined {
  const record = source.peerRecord(peer);
  if (record === undefined) return undefined;
  const body: unknown = record.body;
  if (!checkedBodies.has(record)) checkedBodies.set(record, isPeerBody(body) ? body : undefined);
  return checkedBodies.get(record);
}

function isMember(source: PlanSource, peer: PeerId): boolean {
  return source.peerView(peer)?.standing === "member";
}

function given<K extends string, V>(key: K, value: V | undefined): { [P in K]?: V } {
  return (value === undefined ? {} : { [key]: value }) as { [P in K]?: V };
}

function compareText(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/**
 * Adds the devices whose sessions are at other gateways of this host's failover. They may complete a handshake here,
 * but have no addresses until this host has claimed their sessions. Call it only if this host has the failover's key.
 * Pure.
 */
function withStandbyDevices(
  access: PlanAccess | undefined,
  policy: Pick<Policy, "access"> & Partial<Pick<Policy, "devices" | "failovers">>,
  self: PeerId,
): PlanAccess | undefined {
  const gateways = failoverOf(policy.failovers ?? [], self)?.peer_ids ?? [];
  const inForce = new Set(policy.access.networks.map(({ device }) => device));
  const peerByKey = new Map(access?.devices?.peers.map((peer) => [peer.public_key, peer]));
  for (const { name, peer_id, public_key, expires_at } of policy.devices ?? [])
    if (gateways.includes(peer_id) && inForce.has(name) && !peerByKey.has(public_key))
      peerByKey.set(public_key, { public_key, cidrs: [], ...(expires_at && { expires_at }) });
  if (peerByKey.size === 0) return access;
  const { devices = { masqueraded: [], has_internet: false }, ...rest } = access ?? NO_ACCESS;
  return { ...rest, devices: { ...devices, peers: [...peerByKey.values()], is_shared: true } };
}
