import type { Settings } from "@arctic/client/portable";
import type { Change } from "@arctic/client/schema";
import { inOrder, type Step } from "../plan/steps.ts";
import {
  type Configuration,
  isEnded,
  POLICY_TYPES,
  peersIn,
  type Subject,
  successorOf,
  withPeersMapped,
} from "../resources/configuration.ts";
import { type KeyFacts, type RollbackPlan, withoutRevokedKeys } from "./rollback-keys.ts";

/**
 * Returns the steps that undo these changes, given newest first. Members, clients and the license stay as they are. So
 * does everything that a revocation changed, unless a new host has replaced the revoked host.
 */
export function rollbackPlan(
  changes: readonly Change[],
  { subjects, peers, delegatedGroups }: Configuration,
  keys: KeyFacts = { revokedKeys: [] },
): RollbackPlan {
  const successor = (id: string) => successorOf(id, peers);
  const isGone = (id: string) => peers.some((peer) => peer.id === id && isEnded(peer));
  const presentByKey = new Map(subjects.map((subject) => [`${subject.type} ${subject.id}`, subject]));
  const steps: Step[] = [];
  const notes: string[] = [];
  const keptServices = new Set<string>();

  for (const [key, own] of Map.groupBy(changes.toReversed(), ({ type, subject_id }) => `${type} ${subject_id}`)) {
    const { type, name, before, was_unproxied } = own[0] as Change;
    const present = presentByKey.get(key);
    if (type === "peer" && present !== undefined && before !== undefined) {
      steps.push({ type, present, wanted: withChangesUndone(present.settings, own) });
    } else if (type === "service" || POLICY_TYPES.includes(type)) {
      const wanted = before && withPeersMapped({ ...before, ...(was_unproxied && { proxy: false }) }, successor);
      const isRevoked = own.some(
        ({ revoked, was_blocked }) => was_blocked || (revoked !== undefined && successor(revoked) === revoked),
      );
      const isRestorable = !isRevoked && !peersIn(wanted ?? {}).some(isGone);
      if (isRestorable || (wanted ?? present) === undefined) steps.push({ type, present, wanted });
      else {
        notes.push(`the ${type} ${name} is not restored: it depends on a peer or credential that no longer exists`);
        if (type === "service") keptServices.add(name);
      }
    } else {
      const lasting = own.filter(({ action }) => type !== "peer" || action !== "changed");
      notes.push(...lasting.map(({ summary }) => `not undone: ${summary}`));
    }
  }
  // Keep a service that the operator may have recreated by hand for a site's new host.
  const isStandIn = ({ type, present, wanted }: Step) =>
    type === "service" && wanted === undefined && keptServices.has(String(present?.settings.name));
  const paired = withRecreatedPaired(steps.filter((step) => !isStandIn(step)));
  const allowed = withoutRevokedKeys(paired, changes, { subjects, delegatedGroups }, keys);
  return { steps: inOrder(allowed.steps), notes: [...notes, ...allowed.notes], warnings: allowed.warnings };
}

/** Reverts only the fields that the changes touched, because a peer also updates its own record. */
function withChangesUndone(present: Settings, oldestFirst: readonly Change[]): Settings {
  const wanted = { ...present };
  for (const { before = {}, after = {} } of oldestFirst.toReversed())
    for (const field of Object.keys(before))
      if (JSON.stringify(before[field]) !== JSON.stringify(after[field])) wanted[field] = before[field];
  return wanted;
}

/**
 * Pairs the steps for a service that was deleted and recreated under a new id. The service is then changed in place, so
 * that its connections stay open.
 */
function withRecreatedPaired(steps: readonly Step[]): Step[] {
  const keyOf = ({ name, source_peer_id }: Settings) => `${source_peer_id} ${name}`;
  const isSurplus = (step: Step): step is Step & { present: Subject } =>
    step.type === "service" && step.present !== undefined && step.wanted === undefined;
  const surplusByKey = Map.groupBy(steps.filter(isSurplus), ({ present }) => keyOf(present.settings));
  const paired = steps
    .filter((step) => !isSurplus(step))
    .map((step) => {
      if (step.type !== "service" || step.present !== undefined || step.wanted === undefined) return step;
      return { ...step, present: surplusByKey.get(keyOf(step.wanted))?.pop()?.present };
    });
  return [...paired, ...[...surplusByKey.values()].flat()];
}
