/** Serves the states and the access matrix that the CLI and the dashboard display. */

import type { ClusterView } from "@arctic/controlplane";
import { accessMatrixOf, overviewOf, placeholdersFor } from "@arctic/controlplane";
import { connectionChecker, liveServices } from "@arctic/controlplane/agent";
import { Access, type Policy } from "@arctic/core/access";
import { type Handlers, reply } from "../resources/context.ts";
import { hasScope, linksOf } from "../resources/report.ts";
import { serviceStates } from "../resources/service-records.ts";
import { serviceFrom } from "../resources/services.ts";
import { clusterViewOf } from "./cluster-view.ts";

export const overviewHandlers: Pick<Handlers, "getOverview" | "getAccessMatrix"> = {
  getOverview: (call) => {
    const peer = call.peer();
    const enrolled = peer.policy.allDevices.filter(({ person }) => person !== undefined);
    let view = clusterViewOf(peer, call.context, enrolled);
    const missing: string[] = [];
    if (!hasScope(call, "access.read")) {
      view = withoutPolicy(view);
      missing.push("devices", "networks", "rules");
    }
    if (!hasScope(call, "services.read")) {
      view = { ...view, services: [] };
      missing.push("services");
    }
    return reply(overviewOf({ ...view, missing, report: { name: peer.ownBody()?.name ?? "", links: linksOf(peer) } }));
  },
  getAccessMatrix: async (call) => {
    const peer = call.peer();
    const { networks, clusterDomain } = peer.policy;
    const access = withEmptyGroups(peer.policy);
    const stateOf = serviceStates(peer);
    const records = hasScope(call, "services.read") ? liveServices(peer) : [];
    const services = records.map((record) => serviceFrom(peer, record, stateOf));
    const check = connectionChecker(peer);
    return reply(
      await accessMatrixOf(
        {
          deviceRange: peer.policy.deviceRange,
          delegation: peer.policy.delegation,
          access,
          networks,
          services,
          clusterDomain,
          check: async (one) => check(one),
        },
        call.query,
      ),
    );
  },
};

/** Adds a placeholder to each delegated group without a device, so that the matrix shows what its rules will allow. */
function withEmptyGroups({ access, rules }: Policy): Access {
  const empty = access.delegatedGroups.filter((group) => access.select(group).networks.every(({ device }) => !device));
  if (empty.length === 0) return access;
  const inForce = new Set(access.rules.map(({ name }) => name));
  const networks = [...access.networks, ...placeholdersFor(empty, [])];
  return new Access(
    networks,
    rules.filter(({ name }) => inForce.has(name)),
    access.servers,
    [],
    [],
    access.hosts,
  );
}

function withoutPolicy({ access, ...view }: ClusterView): ClusterView {
  return {
    ...view,
    networks: [],
    rules: [],
    devices: [],
    servers: [],
    domains: [],
    access: access && { ...access, faults: [] },
  };
}
