import type { ClusterNode, LiveRecord } from "@arctic/core";
import { Policy, SESSION_CLAIMS } from "@arctic/core/access";

interface Cached {
  readonly hash: string;
  readonly clients: object;
  readonly records: readonly LiveRecord[];
  readonly policy: Policy;
}

const cachedByNode = new WeakMap<ClusterNode, Cached>();

/** The node's present policy. It is the same object until a decision changes, or a device expires or changes its gateway, because each plan and many requests need it. */
export function policyOf(node: ClusterNode, now = 0): Policy {
  const hash = node.registry.hashes.others;
  const { clients } = node.cluster;
  const found = cachedByNode.get(node);
  const cached = found?.clients === clients && now < found.policy.validUntil ? found : undefined;
  if (cached?.hash === hash) return cached.policy;
  const records = [...node.registry.live("policy"), ...node.registry.live(SESSION_CLAIMS)];
  const isSame = cached?.records.length === records.length && cached.records.every((one, at) => one === records[at]);
  const policy = isSame ? cached.policy : new Policy(node, now);
  cachedByNode.set(node, { hash, clients, records, policy });
  return policy;
}
