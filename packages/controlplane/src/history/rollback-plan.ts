import type { Settings } from "@arctic/client/portable";
import type { Change } from "@arctic/client/schema";
import { ALL, SUSPENDED_EXPIRY } from "@arctic/core/access";
import { isName } from "@arctic/core/internal";
import type { Step } from "../plan/planner.ts";
import { diffToStored, selectorsIn } from "../plan/planner.ts";
import { inOrder } from "../plan/steps.ts";
import { accessIn } from "../resources/access.ts";
import { type Configuration, isEnded, peersIn, successorOf, withPeersMapped } from "../resources/configuration.ts";
import type { State, Subject } from "../resources/state.ts";
import { keyOf, settingsOf } from "../resources/state.ts";
import type { ResourceType } from "../resources/table.ts";
import { resourceOf } from "../resources/table.ts";
import { lineagesOf } from "./lineages.ts";
import { type KeyFacts, type RollbackPlan, withoutRevokedKeys } from "./rollback-keys.ts";

/**
 * Returns the steps that undo these changes, given newest first. Members, clients and the license stay as they are. So
 * does everything that a revocation changed, unless a new host has replaced the revoked host. A rollback restores
 * suspensions and blocks, but never lifts them.
 */
export function rollbackPlan(
  changes: readonly Change[],
  { peers, ...state }: Configuration,
  keys: KeyFacts = { revokedKeys: [] },
): RollbackPlan {
  const successor = (id: string) => successorOf(id, peers);
  const isGone = (id: string) => peers.some((peer) => peer.id === id && isEnded(peer));
  const presentByKey = new Map(state.subjects.map((subject) => [keyOf(subject), subject]));
  const wantedByKey = new Map(presentByKey);
  const want = (type: string, id: string, settings: Settings | undefined): void => {
    if (settings === undefined) wantedByKey.delete(keyOf({ type, id }));
    else wantedByKey.set(keyOf({ type, id }), { type, id, settings });
  };
  const notes: string[] = [];
  const keptServices = new Set<string>();

  for (const own of lineagesOf(changes)) {
    const { type, name, before, was_unproxied } = own[0] as Change;
    const last = own.at(-1) as Change;
    // Another device may have the name of a deleted device by now.
    const id = type === "device" && last.after === undefined ? `deleted ${last.id}` : last.subject_id;
    const present = presentByKey.get(keyOf({ type, id }));
    if (type === "peer" && present !== undefined && before !== undefined) {
      // A replacement is never undone, so the new host keeps the name and the settings that it has inherited.
      const isHeir = peers.some((peer) => isEnded(peer) && successor(peer.id) === id);
      const undone = own.filter((change) => !(isHeir && isRenameTo(present.settings.name, change)));
      want(type, id, withChangesUndone(present.settings, undone));
    } else if (!isUndoable(type)) {
      const lasting = own.filter(({ action }) => type !== "peer" || action !== "changed");
      notes.push(...lasting.map(({ summary }) => `not undone: ${summary}`));
    } else if (resourceOf(type)?.isLock) {
      if (present !== undefined) notes.push(`not undone: ${last.summary}`);
      else if (before !== undefined) want(type, id, settingsOf(type as ResourceType, { ...before, name: id }));
    } else {
      const wanted = before && withPeersMapped({ ...before, ...(was_unproxied && { proxy: false }) }, successor);
      const isRevoked = own.some(
        ({ revoked, was_blocked }) => was_blocked || (revoked !== undefined && successor(revoked) === revoked),
      );
      const isRestorable = !isRevoked && !peersIn(wanted ?? {}).some(isGone);
      if (isRestorable || (wanted ?? present) === undefined) want(type, id, wanted);
      else {
        notes.push(`the ${type} ${name} is not restored: it depends on a peer or credential that no longer exists`);
        if (type === "service") keptServices.add(name);
      }
      if (type === "device" && wanted && wanted.expires_at !== SUSPENDED_EXPIRY && presentByKey.has(`suspension ${id}`))
        notes.push(`the device ${name} stays suspended. To end that: arctic devices resume ${name}`);
      if (type === "delegation" && wanted && wanted.client_id !== present?.settings.client_id)
        notes.push("the client secret is not restored: arctic sign-in setup --client-secret-file FILE");
    }
  }
  const subjects = [...wantedByKey.values()];
  const steps = diffToStored(state, {
    subjects,
    emptyGroups: unknownNames({ ...state, subjects }, changes),
  });
  // Keep a service that the operator may have recreated by hand for a site's new host.
  const isStandIn = ({ type, present, wanted }: Step) =>
    type === "service" && wanted === undefined && keptServices.has(String(present?.settings.name));
  const paired = withRecreatedPaired(steps.filter((step) => !isStandIn(step)));
  const allowed = withoutRevokedKeys(paired, changes, state, keys);
  return { steps: inOrder(allowed.steps), notes: [...notes, ...allowed.notes], warnings: allowed.warnings };
}

function isRenameTo(name: unknown, { before, after }: Change): boolean {
  return before?.name !== name && after?.name === name;
}

function isUndoable(type: string): boolean {
  return type === "service" || (resourceOf(type) !== undefined && type !== "revoked_key");
}

/** Returns the names in the rules that select nothing, and that no undone change is about. They were empty groups. */
function unknownNames(wanted: State, changes: readonly Change[]): string[] {
  const access = accessIn(wanted);
  const changed = new Set(changes.filter(({ type }) => type !== "rule").map(({ name }) => name));
  const isUnknown = (name: string) => isName(name) && name !== ALL && access.select(name).addresses.length === 0;
  return wanted.subjects.flatMap(selectorsIn).filter((name) => isUnknown(name) && !changed.has(name));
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
