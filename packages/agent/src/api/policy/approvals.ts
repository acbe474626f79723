import type { AccessStatus, Grant } from "@arctic/client/schema";
import { grantOf, type ServiceWrite, withApproval } from "@arctic/client/signing";
import { bodyOf, checkConditions, isApproved, liveServices, needsWrite, Refusal } from "@arctic/controlplane/agent";
import type { ServiceId } from "@arctic/core";
import { rfc3339FromMs, versionAt } from "@arctic/core";
import { APPROVALS_REQUIRED, type Approval } from "@arctic/core/access";
import { delegatedGroups, REQUIRED_BY_LAST_RELEASE } from "@arctic/core/internal";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { enact, type Signing } from "../access/enact.ts";
import type { Answer } from "../http/message.ts";
import { type Handlers, reply } from "../resources/context.ts";
import { outdatedPeers } from "../resources/peer-state.ts";
import { hasScope } from "../resources/report.ts";
import { serviceEtag, serviceRecord } from "../resources/service-records.ts";
import { conflictFaults } from "./conflicts.ts";

export const approvalHandlers: Pick<Handlers, "getAccess" | "requireApproval" | "approveService" | "endService"> = {
  getAccess: (call) => {
    const { faults, delegated_groups, empty_groups, ...status } = accessStatusOf(call.peer());
    return reply(hasScope(call, "access.read") ? { ...status, faults, delegated_groups, empty_groups } : status);
  },
  requireApproval: (call) => {
    if (!call.peer().policy.requiresApproval) enact(call, APPROVALS_REQUIRED, {});
    return reply(undefined);
  },
  approveService: (call) => {
    approve(call, call.params.service_id, call.body);
    return reply(undefined);
  },
  endService: (call) => {
    const record = serviceRecord(call.peer(), call.params.service_id);
    checkConditions(call.conditions, serviceEtag(record), `the service ${bodyOf(record).name}`);
    enact(call, `approval:${record.id}`, undefined);
    return reply(undefined);
  },
};

/**
 * Signs the approval of a completed write, if this peer has the caller's key. Other callers send their own approval.
 */
export function approveWrite(call: Signing, request: Omit<ServiceWrite, "reply">, answer: Answer): Answer {
  const write = { ...request, reply: answer.body === "" ? undefined : JSON.parse(answer.body) };
  const { serviceId, grant } = grantOf(write) ?? {};
  if (serviceId === undefined || grant === undefined || call.peer().policy.approvalOf(serviceId) === "ended")
    return answer;
  approve(call, serviceId, grant);
  const seen = liveServices(call.peer()).find(({ id }) => id === serviceId);
  const reply = withApproval(write, seen !== undefined && isApproved(call.peer().policy, seen));
  return reply === undefined ? answer : { ...answer, body: JSON.stringify(reply) };
}

function approve(call: Signing, id: ServiceId, grant: Grant): void {
  const before = call.peer().policy.approvalOf(id);
  if (before === "ended") throw new Refusal("NOT_FOUND", `an operator has ended the service ${id}: create a new one`);
  if (before !== undefined && (grant.source_peer_id ?? before.source_peer_id) !== before.source_peer_id)
    throw new Refusal("CONFLICT", `the id ${id} belongs to a service of ${before.source_peer_id}`);
  const after = granted(before, { ...grant, follows_rules: isBoundToRules(call.peer(), id, grant) || undefined });
  if (after !== undefined && needsWrite(call.peer(), `approval:${id}`, before, after))
    enact(call, `approval:${id}`, after);
}

/** A first approval takes the setting from the service. */
function isBoundToRules(peer: LocalPeer, id: ServiceId, grant: Grant): boolean {
  const before = peer.policy.approvalOf(id);
  const record = liveServices(peer).find((one) => one.id === id);
  const standing = typeof before === "object" ? before : record && bodyOf(record);
  return grant.follows_rules ?? (standing === undefined || standing.follows_rules === true);
}

/** Applies a grant to an approval. Returns `undefined` if the service has no approval and the grant is only partial. */
function granted(before: Approval | undefined, grant: Grant): Approval | undefined {
  const { routes = before?.routes ?? [], changed_routes = [], follows_rules, ...settings } = grant;
  const given = Object.entries(settings).filter(([, value]) => value !== undefined);
  const changedIds = new Set(changed_routes.map(({ route_id }) => route_id));
  const after: Partial<Approval> = {
    requires_interface: false,
    fully_transparent: false,
    ...before,
    ...Object.fromEntries(given.map(([key, value]) => [key, value ?? undefined])),
    follows_rules,
    routes: [...routes.filter(({ route_id }) => !changedIds.has(route_id)), ...changed_routes].filter(
      ({ source_cidr, dest_cidr }) => (source_cidr ?? dest_cidr) !== undefined,
    ),
  };
  return after.source_peer_id === undefined || after.target_peer_id === undefined ? undefined : (after as Approval);
}

export function accessStatusOf(peer: LocalPeer): AccessStatus {
  const { networks, devices, delegation, groupsInRules } = peer.policy;
  const withMembers = new Set([
    ...[...networks, ...devices].flatMap(({ groups }) => groups),
    ...delegatedGroups(delegation),
  ]);
  return {
    requires_approval: peer.policy.requiresApproval,
    outdated_peers: outdatedPeers(peer),
    ...REQUIRED_BY_LAST_RELEASE.accessReply,
    delegated_groups: peer.policy.delegation && delegatedGroups(peer.policy.delegation),
    empty_groups: groupsInRules.filter((group) => !withMembers.has(group)).sort(),
    revision: rfc3339FromMs(
      peer.node.registry.live("policy").reduce((latest, { version }) => Math.max(latest, versionAt(version)), 0),
    ),
    faults: conflictFaults(peer),
  };
}
