/** Derives what a gateway's resolver answers and forwards. Pure. */

import type { PeerId } from "@arctic/core";
import {
  type Access,
  atItsSite,
  DEFAULT_CLUSTER_DOMAIN,
  type ForwardedDomain,
  type Gateways,
  overlaps,
  type Policy,
  SIGNING_IN_GROUP,
  type Site,
} from "@arctic/core/access";
import { formatAddress, formatCidr, isInCidr } from "@arctic/core/cidr";
import { answersItself, isDnsName } from "@arctic/core/internal";
import type { PlanResolver } from "@arctic/dataplane/internal/plan";
import {
  addressesByGateway,
  forwardersOf,
  gatewayIdsOf,
  type Located,
  located,
  mappingOffsetOf,
} from "../names/forwarding.ts";
import { hasNames, servesDevicesNames } from "../names/resolver-users.ts";
import { dnsNameOf } from "../names/selectors.ts";

/** The parts of the policy that names depend on. */
export interface NamesPolicy
  extends Pick<Policy, "access">,
    Partial<
      Pick<Policy, "clusterDomain" | "devices" | "allDevices" | "deviceDefaults" | "issuedFileOf" | "delegation">
    > {
  readonly domains?: readonly ForwardedDomain[];
}

/** A name under the cluster's domain. */
export interface NameRecord {
  readonly name: string;
  readonly type: "server" | "device" | "gateway";
  readonly addresses: readonly Located[];
}

/**
 * Returns the names under the cluster's domain. A gateway yields its name to a server or a device. A device or a gateway
 * has no record if its name is not a DNS name.
 */
export function nameRecordsOf(access: Access, gateways: Gateways): NameRecord[] {
  const servers = access.servers.map(
    ({ name, addresses }): NameRecord => ({ name, type: "server", addresses: located(access, addresses) }),
  );
  const devices = access.networks
    .filter(({ name, device }) => name === device)
    .map((lan): NameRecord => {
      const address = { family: lan.addresses.family, value: lan.addresses.network };
      return { name: lan.name, type: "device", addresses: [{ address, lan }] };
    });
  const hosts = [...addressesByGateway(access, gateways)].map(
    ([peer, addresses]): NameRecord => ({ name: dnsNameOf(gateways(peer).name), type: "gateway", addresses }),
  );
  const byName = new Map<string, NameRecord>();
  for (const record of [...servers, ...devices, ...hosts])
    if (isDnsName(record.name) && record.addresses.length > 0 && !byName.has(record.name))
      byName.set(record.name, record);
  return [...byName.values()];
}

/** Returns the address that clients behind this gateway use: the real address in its own networks, and otherwise the mapped one. */
export function addressSeenFrom(self: PeerId, { address, lan }: Located): string {
  const offset = lan.peer_ids.includes(self) ? mappingOffsetOf(lan) : 0n;
  return formatAddress({ family: address.family, value: address.value - offset });
}

/** The agent computes its plan every second, and a cluster may have thousands of names and devices. */
const lastByPolicy = new WeakMap<NamesPolicy, { readonly key: string; readonly plan: PlanResolver }>();

/** Returns the resolver's part of a host's plan, or undefined if no client needs it. Without names, it starts only for devices. */
export function planResolver(
  policy: NamesPolicy,
  self: PeerId,
  gateways: Gateways,
  hasStarted = false,
): PlanResolver | undefined {
  const servesLans = hasStarted || hasNames(policy);
  if (!servesLans && !servesDevicesNames(policy, self)) return undefined;
  const facts = gatewayIdsOf(policy.access).map((peer) => [gateways(peer).name, gateways(peer).links]);
  const key = JSON.stringify([self, facts, servesLans]);
  const last = lastByPolicy.get(policy);
  const plan =
    last?.key === key
      ? last.plan
      : { ...derive(policy, self, gateways), ...(!servesLans && { only_devices: true as const }) };
  lastByPolicy.set(policy, { key, plan });
  return plan;
}

function derive(policy: NamesPolicy, self: PeerId, gateways: Gateways): PlanResolver {
  const { access, domains = [], clusterDomain } = policy;
  const lapsed = access.networks.filter(({ enrolment, peer_ids }) => enrolment === "lapsed" && peer_ids.includes(self));
  const lans = access.networks.filter(({ isInternet, name, device }) => !isInternet && name !== device);
  const serversByDomain = new Map(
    domains.filter((one) => !answersItself(one)).map((domain) => [domain, forwardersOf(access, domain)]),
  );
  const reversed = Map.groupBy(lans, (lan) => reverseDomainOf(lan, serversByDomain));
  const records = nameRecordsOf(access, gateways).map(({ name, addresses }) => ({
    name,
    addresses: addresses.map((address) => addressSeenFrom(self, address)),
  }));
  const inOtherDomains = domains
    .filter((domain) => answersItself(domain) && domain.name !== clusterDomain)
    .flatMap((domain) => records.map((record) => ({ ...record, name: `${record.name}.${domain.name}` })));
  const ofServers = access.servers.flatMap((server) => {
    const addresses = server.aliases ? located(access, server.addresses).map((one) => addressSeenFrom(self, one)) : [];
    return addresses.length === 0 ? [] : (server.aliases ?? []).map((name) => ({ name, addresses }));
  });
  const taken = new Set(ofServers.map(({ name }) => name));
  const aliases = [...ofServers, ...inOtherDomains.filter(({ name }) => !taken.has(name))];
  return {
    ...(aliases.length > 0 && { aliases }),
    domain: clusterDomain ?? DEFAULT_CLUSTER_DOMAIN,
    records,
    ...(lapsed.length > 0 && { restricted: { clients: lapsed.map(({ cidr }) => cidr), names: signInNamesOf(policy) } }),
    forwards: [...serversByDomain].map(([domain, servers]) => ({
      domain: domain.name,
      servers: servers.map((server) => addressSeenFrom(self, server)),
      // The servers know a mapped network only by its real addresses, which mean the same only at the servers' own site.
      reverse: (reversed.get(domain) ?? [])
        .filter((lan) => lan.as === undefined || (lan.peer_ids.includes(self) && isAtSiteOf(servers, lan)))
        .map(({ cidr }) => cidr),
      aliases: aliasesFor(servers, lans, self),
    })),
  };
}

/**
 * Returns the names that a device without a lease may resolve beside public names: those of the provider and of the
 * sign-in pages, and those of the named servers that rules allow the group `signing-in`.
 */
function signInNamesOf({
  access,
  delegation,
  domains = [],
  clusterDomain = DEFAULT_CLUSTER_DOMAIN,
}: NamesPolicy): string[] {
  const urls = delegation === undefined ? [] : [delegation.issuer, ...delegation.gateways.map(({ url }) => url)];
  const hosts = urls
    .flatMap((url) => URL.parse(url)?.hostname.replace(/\.$/, "") ?? [])
    .filter((host) => HOST_NAME.test(host));
  const reached = access.rules
    .filter(({ from }) => from.some(({ selector }) => selector === SIGNING_IN_GROUP))
    .flatMap(({ to }) => to.flatMap(({ addresses }) => addresses));
  const suffixes = [clusterDomain, ...domains.filter(answersItself).map(({ name }) => name)];
  const ofServers = access.servers
    .filter(({ addresses }) =>
      located(access, addresses).some(({ address }) => reached.some((part) => isInCidr(part, address))),
    )
    .flatMap(({ name, aliases = [] }) => [...suffixes.map((suffix) => `${name}.${suffix}`), ...aliases]);
  return [...new Set([...hosts, ...ofServers])].sort();
}

/** A name, and not an IP address. */
const HOST_NAME = /^(?![\d.]+$)[a-z0-9][a-z0-9.-]{0,252}$/;

/** Returns the domain that answers for a network's reverse zone: one with a server in that network, or else the first. */
function reverseDomainOf(
  lan: Site,
  serversByDomain: ReadonlyMap<ForwardedDomain, readonly Located[]>,
): ForwardedDomain | undefined {
  const willing = [...serversByDomain].filter(([{ reverse }]) => reverse);
  const local = willing.find(([, servers]) => servers.some((server) => server.lan === lan));
  return (local ?? willing[0])?.[0];
}

/**
 * Returns the translations for these servers' answers. A server knows only real addresses. If several networks have the
 * same real addresses, the server means the network at its own site. Without such a network, the answer is ambiguous and stays as it is.
 */
function aliasesFor(
  servers: readonly Located[],
  lans: readonly Site[],
  self: PeerId,
): PlanResolver["forwards"][number]["aliases"] {
  const realOf = (lan: Site) => atItsSite(lan.addresses, lan);
  const isAtServer = (lan: Site): boolean => isAtSiteOf(servers, lan);
  const isMeant = (lan: Site): boolean =>
    !lans.some(
      (other) => other !== lan && overlaps(realOf(other), realOf(lan)) && (isAtServer(other) || !isAtServer(lan)),
    );
  return lans
    .filter((lan) => lan.as !== undefined && lan.addresses.family === 4 && !lan.peer_ids.includes(self) && isMeant(lan))
    .map((lan) => ({ real: lan.cidr, mapped: formatCidr(lan.addresses) }));
}

function isAtSiteOf(servers: readonly Located[], { peer_ids }: Site): boolean {
  return servers.some(({ lan }) => lan.peer_ids.some((peer) => peer_ids.includes(peer)));
}
