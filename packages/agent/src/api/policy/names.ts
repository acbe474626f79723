/** Lists and changes named servers, forwarded domains and the cluster domain. */

import type { ClusterDomain, DnsName, Domain, Server } from "@arctic/client/schema";
import { addressesByGateway, faultsOfDomain } from "@arctic/controlplane";
import {
  addressSeenFrom,
  etagFor,
  etagOf,
  existing,
  gatewaysIn,
  nameRecordsOf,
  needsResolvers,
} from "@arctic/controlplane/agent";
import type { PeerId } from "@arctic/core";
import type { Authored, ForwardedDomain, Gateways, NamedServer, Policy } from "@arctic/core/access";
import { formatAddress } from "@arctic/core/cidr";
import { type Fault, fault, faultText } from "@arctic/core/faults";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { enactChange } from "../changes/single.ts";
import { pageOf } from "../http/page.ts";
import { type Handlers, reply } from "../resources/context.ts";

/** A list of domains has to fit into a relayed response. */
const MAX_FAULTS = 8;

type NameOperation =
  | "listNames"
  | `list${"Servers" | "Domains"}`
  | `${"get" | "put" | "delete"}${"Server" | "Domain"}`
  | `${"get" | "put"}ClusterDomain`;

export const nameHandlers: Pick<Handlers, NameOperation> = {
  listNames: ({ peer, query }) => {
    const { policy } = peer();
    const gateways = gatewaysOf(peer());
    const keyOf = ({ name, type }: DnsName) => `${name} ${type}`;
    const sorted = namesOf(policy, gateways).sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
    const { items: names, ...next } = pageOf(sorted, keyOf, query);
    return reply({ cluster_domain: policy.clusterDomain, resolvers: resolversOf(policy, gateways), names, ...next });
  },

  listServers: ({ peer, query }) => {
    const { policy } = peer();
    const { items, ...next } = pageOf(policy.servers, ({ name }) => name, query);
    return reply({ servers: items.map((server) => serverFrom(policy, server)), ...next });
  },
  getServer: ({ peer, params }) => reply(serverNamed(peer(), params.name)),
  putServer: (call) => {
    enactChange(call, { type: "server", name: call.params.name, value: call.body });
    return reply(serverNamed(call.peer(), call.params.name));
  },
  deleteServer: (call) => {
    enactChange(call, { type: "server", name: call.params.name, value: null });
    return reply(undefined);
  },

  listDomains: ({ peer, query }) => {
    const { policy } = peer();
    const gateways = gatewaysOf(peer());
    const { items, ...next } = pageOf(policy.domains, ({ name }) => name, query);
    return reply({ domains: items.map((domain) => domainFrom(policy, domain, gateways)), ...next });
  },
  getDomain: ({ peer, params }) => reply(domainNamed(peer(), params.name)),
  putDomain: (call) => {
    enactChange(call, { type: "domain", name: call.params.name, value: call.body });
    return reply(domainNamed(call.peer(), call.params.name));
  },
  deleteDomain: (call) => {
    enactChange(call, { type: "domain", name: call.params.name, value: null });
    return reply(undefined);
  },

  getClusterDomain: ({ peer }) => reply(clusterDomainOf(peer())),
  putClusterDomain: (call) => {
    enactChange(call, { type: "cluster_domain", value: call.body });
    return reply(clusterDomainOf(call.peer()));
  },
};

function gatewaysOf(peer: LocalPeer): Gateways {
  return gatewaysIn(peer.planSource());
}

function serverNamed({ policy }: LocalPeer, name: string): Server {
  return serverFrom(policy, existing("server", name, policy.servers));
}

function domainNamed(peer: LocalPeer, name: string): Domain {
  return domainFrom(peer.policy, existing("domain", name, peer.policy.domains), gatewaysOf(peer));
}

function clusterDomainOf({ policy }: LocalPeer): ClusterDomain {
  return { domain: policy.clusterDomain, etag: etagOf(policy.clusterDomain) };
}

export function serverFrom(policy: Policy, server: NamedServer & Authored): Server {
  return {
    ...server,
    full_name: `${server.name}.${policy.clusterDomain}`,
    addresses: [...server.addresses],
    aliases: server.aliases && [...server.aliases],
    etag: etagFor(policy, server),
    ...withProblem(faultsOfServer(policy, server)),
  };
}

export function domainFrom(policy: Policy, domain: ForwardedDomain & Authored, gateways: Gateways): Domain {
  const faults = faultsOfDomain(policy.access, domain, gateways).slice(0, MAX_FAULTS);
  return { ...domain, to: [...domain.to], etag: etagFor(policy, domain), ...withProblem(faults) };
}

function faultsOfServer({ access }: Policy, server: NamedServer): Fault[] {
  const facts = access.flawOfServer(server);
  return facts === undefined ? [] : [fault("server_unusable", facts)];
}

function withProblem(faults: Fault[]): Pick<Server, "faults" | "problem"> {
  return { faults, ...(faults.length > 0 && { problem: faults.map(faultText).join("; ") }) };
}

/** Includes the servers that are not in force, with their problems. */
function namesOf(policy: Policy, gateways: Gateways): DnsName[] {
  const servers = policy.servers.map((server) => {
    const { name, addresses, aliases, description } = server;
    const { problem } = withProblem(faultsOfServer(policy, server));
    return { name, type: "server", addresses: [...addresses], aliases: aliases && [...aliases], description, problem };
  });
  const personByDevice = new Map(policy.allDevices.map(({ name, person }) => [name, person?.name]));
  const others = nameRecordsOf(policy.access, gateways)
    .filter(({ type }) => type !== "server")
    .map((record) => ({
      ...record,
      person: personByDevice.get(record.name),
      addresses: record.addresses.map(({ address }) => formatAddress(address)),
    }));
  return [...servers, ...others].map((one) => ({ ...one, full_name: `${one.name}.${policy.clusterDomain}` }));
}

function resolversOf(policy: Policy, gateways: Gateways): { peer_id: PeerId; name: string; addresses: string[] }[] {
  if (!needsResolvers(policy)) return [];
  return [...addressesByGateway(policy.access, gateways)]
    .filter(([peer]) => gateways(peer).problem === undefined)
    .map(([peer_id, own]) => ({
      peer_id,
      name: gateways(peer_id).name,
      addresses: own.map((address) => addressSeenFrom(peer_id, address)),
    }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}
