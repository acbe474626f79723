/** Finds the addresses behind the names that `access check` and `trace` are asked about. It reads only the cluster's records. */

import {
  DEVICE_RESOLVER_ADDRESS,
  gatewayNamedBy,
  gatewaysOfContainer,
  PROTOCOLS,
  parsePorts,
  serverWithAlias,
  type Traffic,
} from "@arctic/core/access";
import { formatAddress, isInCidr, parseAddress, parseCidr } from "@arctic/core/cidr";
import { fault, faultText } from "@arctic/core/faults";
import { withoutClusterDomain } from "@arctic/core/internal";
import { Refusal } from "../base/refusal.ts";
import { knownDevicesOf } from "../devices/enrolled.ts";
import { gatewaysIn } from "../host-plan/plan-from-registry.ts";
import { type NameRecord, nameRecordsOf } from "../host-plan/plan-resolver.ts";
import { located } from "../names/forwarding.ts";
import { hasNames, servesDevicesNames } from "../names/resolver-users.ts";
import { bodyOf, liveServices } from "../records/live-services.ts";
import type { RecordView } from "../records/view.ts";
import { type ConnectionEnd, endAt } from "./device-ends.ts";
import { type HostClass, hostClassesOf } from "./host-classes.ts";
import { topologyOf } from "./topology.ts";

export interface NamedEnds {
  /** With the cluster's domain. */
  readonly name: string;
  readonly type: NameRecord["type"];
  /** Not empty. The addresses are as rules see them. */
  readonly ends: readonly ConnectionEnd[];
}

/**
 * Looks up a server or a device, with or without the cluster's domain. A gateway needs the domain, because its network
 * often has the same name. Throws Refusal for a server that has no usable address.
 */
export function namedEndsOf(peer: RecordView, text: string): NamedEnds | undefined {
  const { access, clusterDomain } = peer.policy;
  const devices = knownDevicesOf(peer);
  const label = devices.some(({ name }) => name === text) ? text : withoutClusterDomain(text, clusterDomain);
  const aliased = serverWithAlias(access.servers, text);
  const name = aliased ? text : `${label}.${clusterDomain}`;
  const server = aliased ?? access.servers.find((one) => one.name === label);
  if (server !== undefined) {
    const ends = located(access, server.addresses).map(({ address }) => endAt(peer, formatAddress(address)));
    const facts = access.flawOfServer(server);
    if (ends.length > 0 || facts === undefined) return { name, type: "server", ends };
    throw new Refusal(
      "INVALID_REQUEST",
      `the server ${label} has no effect: ${faultText(fault("server_unusable", facts))}`,
    );
  }
  const device = devices.find((one) => one.name === label);
  if (device !== undefined) return { name, type: "device", ends: [{ address: device.address, device }] };
  const { isGateway, addresses } = access.select(text);
  if (isGateway && addresses.length > 0) {
    const ends = addresses.map(({ family, network: value }) => endAt(peer, formatAddress({ family, value })));
    return { name: `${gatewayNamedBy(text)}.${clusterDomain}`, type: "gateway", ends };
  }
  if (text.replace(/\.$/, "") !== name) return undefined;
  const record = nameRecordsOf(access, gatewaysIn(peer.planSource())).find((one) => one.name === label);
  return (
    record && { name, type: record.type, ends: record.addresses.map((one) => endAt(peer, formatAddress(one.address))) }
  );
}

/** Resolves an IP address or a name. Throws Refusal if the cluster does not have that name. */
export function endsOf(peer: RecordView, text: string): readonly ConnectionEnd[] {
  const ends = parseAddress(text) === undefined ? namedEndsOf(peer, text)?.ends : [endAt(peer, text)];
  if (ends === undefined) throw new Refusal("INVALID_REQUEST", unknownNameText(peer, text));
  return ends;
}

/** An end that may stand for many hosts of a network. */
export interface SampleEnd extends ConnectionEnd, Partial<Pick<HostClass, "selector" | "label">> {
  readonly network?: string;
}

/** Bounds the work of one check, which covers each pair of ends. */
const MAX_SAMPLES = 64;

/**
 * Like {@link endsOf}, but also takes a network or a group. Returns one end for each class of its hosts that the rules for
 * this port treat alike. Throws Refusal if there are too many classes.
 */
export function sampleEndsOf(peer: RecordView, text: string, side: "from" | "to", port: string): readonly SampleEnd[] {
  const { access } = peer.policy;
  const { networks, isServer } = access.select(text);
  if (isServer || networks.length === 0 || networks.some(({ device }) => device === text)) return endsOf(peer, text);
  const { protocol, first = 0 } = parsePorts(port) ?? {};
  const sides = access.rules
    .filter(
      ({ ports }) => ports?.some((one) => one.protocol === protocol && one.first <= first && first <= one.last) ?? true,
    )
    .map((rule) => rule[side]);
  const routes = liveServices(peer)
    .flatMap((record) => bodyOf(record).routes)
    .flatMap(({ source_cidr, dest_cidr }) => parseCidr((side === "from" ? source_cidr : dest_cidr) ?? "") ?? []);
  const classes = networks.flatMap((site) =>
    hostClassesOf(site, access, sides, routes).map((one) => ({ ...one, network: site.name })),
  );
  if (classes.length <= MAX_SAMPLES) return classes.map((one) => ({ ...one, ...endAt(peer, one.address) }));
  throw new Refusal(
    "INVALID_REQUEST",
    `${text} covers too many address ranges to check at once: give an address, or see arctic access matrix`,
  );
}

function unknownNameText({ policy: { clusterDomain } }: RecordView, text: string): string {
  const isOutside = withoutClusterDomain(text, clusterDomain).includes(".");
  const advice = isOutside
    ? `Rules do not depend on names outside ${clusterDomain}: give the address, which arctic trace ${text} looks up`
    : "See arctic devices list and arctic names list";
  return `${text} is neither an IP address nor a device or a named server. ${advice}`;
}

export const isSameFamily = (a: string, b: string): boolean => a.includes(":") === b.includes(":");

export function familiesDiffer(source: string, destination: string): Refusal {
  return new Refusal("INVALID_REQUEST", `${source} and ${destination} are in different address families`);
}

/**
 * Decides a connection to the fixed address of a gateway's resolver. Returns undefined for other connections. Only devices
 * are given that address, so a refusal is returned only for a device, and only if no rule leads to the address.
 */
export function resolverVerdict(
  peer: RecordView,
  traffic: Traffic,
): { readonly isAllowed: boolean; readonly text: string } | undefined {
  const { policy } = peer;
  if (formatAddress(traffic.destination) !== DEVICE_RESOLVER_ADDRESS) return undefined;
  const lan = policy.access.networks.find(
    ({ isInternet, addresses }) => !isInternet && isInCidr(addresses, traffic.source),
  );
  const owners = gatewaysOfContainer(traffic.source, topologyOf(peer));
  const [gateway] = lan?.peer_ids ?? owners;
  if (gateway === undefined || owners.length > 1) return undefined;
  const { name, problem } = gatewaysIn(peer.planSource())(gateway);
  const refused = (text: string) =>
    lan?.device === undefined || policy.access.check(traffic).rules.length > 0 ? undefined : { isAllowed: false, text };
  if (!hasNames(policy) && !(lan?.device !== undefined && servesDevicesNames(policy, gateway)))
    return refused(
      `${name} runs no resolver, because the cluster has no names: add a server with arctic names add NAME ADDRESS`,
    );
  if (problem !== undefined) return refused(problem);
  const isDns = traffic.port === 53 && (traffic.protocol === PROTOCOLS.udp || traffic.protocol === PROTOCOLS.tcp);
  const limit =
    lan?.enrolment === "lapsed" ? ", but without a lease only with public names and those of the sign-in" : "";
  return isDns
    ? { isAllowed: true, text: `the resolver of ${name} answers its own site at ${DEVICE_RESOLVER_ADDRESS}${limit}` }
    : refused(`${DEVICE_RESOLVER_ADDRESS} is the resolver of ${name}, which accepts only udp/53 and tcp/53`);
}
