/**
 * Finds the closings that a step would undo. A closing is a change that deleted an item, restricted it, or moved it to a
 * new address. Pure.
 */

import type { Settings } from "@arctic/client/portable";
import type { Change, RouteInput, UndoneChange } from "@arctic/client/schema";
import type { ClientId } from "@arctic/core";
import type { Access } from "@arctic/core/access";
import type { Step } from "../plan/planner.ts";
import { grantsAccess } from "../resources/grants.ts";
import { hasNewItem } from "../resources/resource.ts";
import { resourceOf } from "../resources/table.ts";

/** The author of a request. */
export interface Requester {
  /** A client's id, or `root`. Absent if unknown. */
  readonly client: string | undefined;
  /** The command of the request's batch. Absent for a program. */
  readonly command: string | undefined;
}

/** In place of the ids of the changes to undo, this word names them all. */
export const ALL_CHANGES = "all";

/** These commands write values that were saved earlier, as programs do. In any other command, a person names each value. */
const COPYING_COMMANDS: readonly string[] = ["compose apply", "cluster merge", "rollback"];

export function mayBeStale({ command }: Requester): boolean {
  return command === undefined || COPYING_COMMANDS.includes(command);
}

/** A file or a program knows only of its own changes. It does not know what a person did with the same credential. */
export function isKnownTo({ client, command }: Requester, { by, batch }: Pick<Change, "by" | "batch">): boolean {
  return by === client && (command === "rollback" || batch?.command === command);
}

/**
 * Returns the closings that the step undoes, and that the requester does not know of.
 * @param changes the history of the step's item, newest first
 * @param access the networks after the step's whole plan
 */
export function closingsUndoneBy(
  { type, present, wanted }: Step,
  changes: readonly Change[],
  requester: Requester,
  access: () => Access,
): Change[] {
  if (wanted === undefined || resourceOf(type)?.isLock) return [];
  const covers = (settings: Settings, field: string, part: unknown) =>
    !opens(type, settings, { ...settings, [field]: part }, access());
  /** The item's settings from the change on. */
  const since: Settings[] = present === undefined ? [] : [present.settings];
  const isReopened = (before: Settings): boolean => {
    if (since.length === 0) return !resourceOf(type)?.settingId || opens(type, undefined, wanted, access());
    return Object.keys({ ...before, ...wanted }).some((field) =>
      partsOf(before[field], wanted[field]).some(
        (part) =>
          !since.some((settings) => covers(settings, field, part)) &&
          covers(before, field, part) &&
          covers(wanted, field, part),
      ),
    );
  };
  return changes.filter((change) => {
    if (change.after !== undefined) since.push(change.after);
    const { after, by } = change;
    // A file cannot say that it omits a field on purpose, so a limit that the item had from its creation counts too.
    const isFile = requester.command === "compose apply" && present !== undefined;
    const before = change.before ?? (isFile && after ? withoutOmittedLimits(after, wanted) : undefined);
    return before !== undefined && by !== undefined && !isKnownTo(requester, change) && isReopened(before);
  });
}

function withoutOmittedLimits(created: Settings, wanted: Settings): Settings {
  const kept = Object.fromEntries(Object.entries(created).filter(([field]) => wanted[field] !== undefined));
  if (created.routes === undefined) return kept;
  const open = (wanted.routes as readonly RouteInput[]).filter(({ source_cidr }) => !source_cidr);
  const routes = (created.routes as readonly RouteInput[]).map(
    (route) => open.find(({ dest_cidr }) => dest_cidr === route.dest_cidr) ?? route,
  );
  return { ...kept, routes };
}

/** Whether the new settings grant access, or announce another address. */
export function opens(type: string, before: Settings | undefined, after: Settings, access: Access): boolean {
  const announced = ({ addresses = [], endpoint = [] }: Settings) => [addresses, endpoint].flat();
  return (
    grantsAccess(type, before, after, access) ||
    (before !== undefined && hasNewItem(announced(before), announced(after)))
  );
}

/** Returns the values of a field that may allow what both given values allow. */
function partsOf(one: unknown, other: unknown): unknown[] {
  const items = [one, other].filter(Array.isArray).flat();
  return items.length === 0 ? [one, other] : [one, other, items, ...items.map((item) => [item])];
}

/** Returns the changes of other authors that a rollback's steps undo. */
export function othersChanges(
  changes: readonly Change[],
  steps: readonly Step[],
  client: string | undefined,
): Change[] {
  const touched = new Set(
    steps.flatMap(({ type, present, wanted }) => [present?.id, wanted?.name].map((name) => `${type} ${name}`)),
  );
  return changes.filter(
    ({ type, subject_id, name, by }) =>
      by !== client && (touched.has(`${type} ${subject_id}`) || touched.has(`${type} ${name}`)),
  );
}

export function undoneFrom(change: Omit<Change, "subject_id">): UndoneChange {
  const { id, batch, type, name, action, summary, at, by, by_name } = change;
  return {
    id,
    batch_id: batch?.id,
    type,
    name,
    action: action === "deleted" ? "deleted" : "restricted",
    summary,
    changed_at: at,
    changed_by: by as ClientId,
    changed_by_name: by_name,
  };
}

/** Returns the changes that none of the ids names. The id of a command names all its steps. */
export function unnamed(undone: readonly UndoneChange[], ids: readonly string[] = []): UndoneChange[] {
  const named = new Set<string | undefined>(ids);
  return named.has(ALL_CHANGES) ? [] : undone.filter(({ id, batch_id }) => !named.has(id) && !named.has(batch_id));
}

/** Returns the ids under which the history lists these changes. */
export function idsOf(undone: readonly UndoneChange[]): string[] {
  const byCommand = Map.groupBy(undone, ({ id, batch_id = id }) => batch_id);
  return [...byCommand].flatMap(([batch, steps]) => (steps.length > 1 ? batch : steps[0]?.id) ?? []);
}

export function undoneText(undone: UndoneChange): string {
  const { id = "", type, name, action, summary = `${action} ${type} ${name}` } = undone;
  const author = undone.changed_by_name ?? undone.changed_by;
  return `the change ${id} by ${author} at ${undone.changed_at.replace(/\.\d+Z$/, "Z")}: ${summary}`;
}
