import type { LiveRecord } from "@arctic/core";
import type { GatewayHost } from "@arctic/core/access";
import { Policy, SESSION_CLAIMS } from "@arctic/core/access";
import { DEVICE_LOG, ENROLMENTS } from "@arctic/core/internal";
import type { PolicyLists } from "../resources/resource.ts";
import { gatewayHostsOf } from "./gateway-hosts.ts";
import type { NodeView, PlanSource } from "./view.ts";

interface Cached {
  readonly hash: object;
  readonly clients: object;
  readonly records: readonly LiveRecord[];
  readonly hosts: readonly GatewayHost[];
  readonly policy: Policy;
}

const cachedByNode = new WeakMap<NodeView, Cached>();

/**
 * Returns the node's current policy. It is cached, because each plan and many requests need it: the object stays the
 * same until a decision changes, a rule or a device expires, a lease ends, a device changes its gateway, or a gateway changes
 * its enrolments, its name or its addresses.
 */
export function policyOf(node: NodeView, now = 0): Policy {
  const hash = node.registry.hashes;
  const { clients } = node.cluster;
  const found = cachedByNode.get(node);
  const cached = found?.clients === clients && now < found.policy.validUntil ? found : undefined;
  if (cached?.hash === hash) return cached.policy;
  const records = [
    ...node.registry.live("policy"),
    ...node.registry.live(SESSION_CLAIMS),
    ...node.registry.live(ENROLMENTS),
    ...node.registry.live(DEVICE_LOG),
  ];
  const isSame = cached?.records.length === records.length && cached.records.every((one, at) => one === records[at]);
  const hosts = gatewayHostsOf(node);
  const policy =
    isSame && JSON.stringify(cached.hosts) === JSON.stringify(hosts) ? cached.policy : new Policy(node, now, hosts);
  cachedByNode.set(node, { hash, clients, records, hosts, policy });
  return policy;
}

const plannedByPolicy = new WeakMap<Policy, PlanSource["policy"]>();

/** Returns the policy as a plan needs it. Its `devices` include the enrolled devices, because the data plane treats all alike. */
export function plannedPolicyOf(policy: Policy): PlanSource["policy"] {
  const { access, allDevices, deviceRange, deviceDefaults, failovers, domains, clusterDomain, requiresApproval } =
    policy;
  const planned = plannedByPolicy.get(policy) ?? {
    access,
    devices: allDevices,
    deviceRange,
    deviceDefaults,
    failovers,
    domains,
    clusterDomain,
    requiresApproval,
    pingsGateways: policy.pingsGateways,
    gatewaysEverOf: (network) => policy.gatewaysEverOf(network),
    approvalOf: (id) => policy.approvalOf(id),
    issuedFileOf: (device) => policy.issuedFileOf(device),
  };
  plannedByPolicy.set(policy, planned);
  return planned;
}

/** Returns the policy's resources, without the suspensions and the revoked keys. */
export function listsOf(policy: Policy): PolicyLists {
  return { ...policy, suspensions: undefined, clusterDomain: { domain: policy.clusterDomain } };
}
