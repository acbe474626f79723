/** Finds the closings that a write of a service would undo. Pure. */

import type { Settings } from "@arctic/client/portable";
import type { Change, RouteInput, UndoneChange } from "@arctic/client/schema";
import { Access } from "@arctic/core/access";
import type { Step } from "../plan/planner.ts";
import { closingsUndoneBy, type Requester, undoneFrom } from "./closings.ts";

/**
 * Returns the closings that a step about a service undoes. A service that is created again has a new id, so the history of an
 * earlier service counts if that service ever had the wanted name, or one of the wanted routes between the same peers.
 * @param changes the history of all services, newest first
 * @param deletedIds the services that the step's plan deletes
 */
export function serviceClosings(
  step: Step,
  changes: readonly Change[],
  requester: Requester,
  deletedIds: readonly string[] = [],
): UndoneChange[] {
  const { present, wanted } = step;
  if (wanted === undefined) return [];
  const ofServices = changes.filter(({ type }) => type === "service");
  const ids = new Set([present?.id]);
  for (const [id, history] of Map.groupBy(ofServices, ({ subject_id }) => subject_id)) {
    const latest = deletedIds.includes(id) ? undefined : history[0]?.after;
    // A service that still exists counts only against a copy at its own source peer.
    const counts = latest === undefined || (present === undefined && latest.source_peer_id === wanted.source_peer_id);
    const versions = history.flatMap(({ before, after }) => [before ?? [], after ?? []].flat());
    if (counts && versions.some((version) => isSameService(version, wanted))) ids.add(id);
  }
  // A service that has ended with its peer was not closed on purpose.
  const history = ofServices.filter(({ subject_id, revoked }) => ids.has(subject_id) && revoked === undefined);
  return closingsUndoneBy(step, history, requester, () => new Access([], [])).map(undoneFrom);
}

function isSameService(one: Settings, other: Settings): boolean {
  if (one.name === other.name) return true;
  if (one.source_peer_id !== other.source_peer_id || one.target_peer_id !== other.target_peer_id) return false;
  const routesOf = ({ routes = [] }: Settings) =>
    (routes as readonly RouteInput[]).map(({ source_cidr, dest_cidr }) => `${source_cidr} ${dest_cidr}`);
  const routes = new Set(routesOf(one));
  return routesOf(other).some((route) => routes.has(route));
}
