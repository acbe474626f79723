/** Lists and changes named servers, forwarded domains and the cluster domain. */

import type { ClusterDomain, DnsName, Domain, Server } from "@arctic/client/schema";
import {
  dnsNamesOf,
  domainFrom,
  etagOf,
  existing,
  gatewaysIn,
  type RecordView,
  resolversOf,
  serverFrom,
} from "@arctic/controlplane/agent";
import type { Gateways } from "@arctic/core/access";
import { deletionOf, enactChange } from "../changes/single.ts";
import { pageOf } from "../http/page.ts";
import { type Handlers, reply } from "../resources/context.ts";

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
    const sorted = dnsNamesOf(policy, gateways).sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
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
  deleteServer: deletionOf("server"),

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
  deleteDomain: deletionOf("domain"),

  getClusterDomain: ({ peer }) => reply(clusterDomainOf(peer())),
  putClusterDomain: (call) => {
    enactChange(call, { type: "cluster_domain", value: call.body });
    return reply(clusterDomainOf(call.peer()));
  },
};

function gatewaysOf(peer: RecordView): Gateways {
  return gatewaysIn(peer.planSource());
}

function serverNamed({ policy }: RecordView, name: string): Server {
  return serverFrom(policy, existing("server", name, policy.servers));
}

function domainNamed(peer: RecordView, name: string): Domain {
  return domainFrom(peer.policy, existing("domain", name, peer.policy.domains), gatewaysOf(peer));
}

function clusterDomainOf({ policy }: RecordView): ClusterDomain {
  return { domain: policy.clusterDomain, etag: etagOf(policy.clusterDomain) };
}
