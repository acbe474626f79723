/**
 * The planner. A compose file, a rollback and a merge each produce the subjects that they want. {@link diff} finds the
 * steps that lead there, {@link apply} computes the state after steps, and effects.ts compares two states. Pure.
 */

import type { Settings } from "@arctic/client/portable";
import { differencesOf } from "@arctic/client/portable";
import type { Rule } from "@arctic/core/access";
import { lanNameOf, SUSPENDED_EXPIRY, withNames } from "@arctic/core/access";
import { delegatedGroups, selectorsOf } from "@arctic/core/internal";
import { delegationFrom } from "../resources/delegation.ts";
import type { State, Subject } from "../resources/state.ts";
import { groupsIn, itemsOf, keyOf, titleOf } from "../resources/state.ts";
import { RESOURCE_TYPES, resourceOf } from "../resources/table.ts";

/** A step creates a subject if `present` is absent, and deletes the subject if `wanted` is absent. */
export interface Step {
  readonly type: string;
  readonly present?: Subject | undefined;
  readonly wanted?: Settings | undefined;
  /** True if the step may give a device a revoked key. */
  readonly reinstates?: boolean;
  /** True if the step restores a stored subject, for which the agent must choose no field that can be turned off. */
  readonly isRestoring?: boolean;
  /** The groups without members that the step's rule names. */
  readonly emptyGroups?: readonly string[];
}

/**
 * Returns the steps from one state to another, deletions first. A wanted subject with a present id and another name is a
 * rename. No step lifts or changes a lock.
 */
export function diff(present: State, wanted: State): Step[] {
  const presentByKey = new Map(present.subjects.map((subject) => [keyOf(subject), subject]));
  const subjects = withSuspensionsApart(wanted.subjects, presentByKey);
  const wantedKeys = new Set(subjects.map(keyOf));
  const gone = present.subjects.filter(
    (subject) => !wantedKeys.has(keyOf(subject)) && !resourceOf(subject.type)?.isLock,
  );
  const goneNetworks = new Set(itemsOf({ subjects: gone }, "network").map(({ name }) => name));
  const networkNames = newNames(present.subjects, subjects, "network");
  const keysInUse = new Set<unknown>(itemsOf(present, "device").map(({ public_key }) => public_key));
  const emptyGroups = new Set(wanted.emptyGroups);

  const puts = subjects.flatMap((subject): Step[] => {
    const { type, settings } = subject;
    const before = presentByKey.get(keyOf(subject));
    if (before === subject || (before !== undefined && resourceOf(type)?.isLock)) return [];
    const step = { type, present: before && withReferencesRenamed(before, networkNames), wanted: settings };
    // The same name stands for something else once its network is deleted.
    const isRebound = before !== undefined && selectorsIn(before).some((name) => goneNetworks.has(name));
    if (!isChanging(step) && !isRebound) return [];
    // A key that moves to another name is revoked there, and reinstated here.
    const isKeyMoved =
      type === "device" && keysInUse.has(settings.public_key) && before?.settings.public_key !== settings.public_key;
    const empty = selectorsIn(subject).filter((name) => emptyGroups.has(name));
    return [{ ...step, ...(isKeyMoved && { reinstates: true }), ...(empty.length > 0 && { emptyGroups: empty }) }];
  });
  return [...gone.map((subject) => ({ type: subject.type, present: subject })), ...puts].sort(
    (a, b) => rankOf(a) - rankOf(b),
  );
}

/** Like {@link diff}, for subjects that were in force before: in the history, or in another cluster. */
export function diffToStored(present: State, stored: State): Step[] {
  return diff(present, stored).map((step) =>
    resourceOf(step.type)?.offByField ? { ...step, isRestoring: true } : step,
  );
}

/** Returns the state after the steps. Rules follow a renamed network, and a suspension follows a renamed device. */
export function apply(present: State, steps: readonly Step[]): State {
  const replaced = new Set(steps.flatMap((step) => (step.present ? keyOf(step.present) : [])));
  const written = steps.flatMap(({ type, present, wanted }) =>
    wanted ? subjectAfter(type, present ? withOffValues(type, wanted) : wanted, present) : [],
  );
  const networkNames = newNames(present.subjects, written, "network");
  const deviceNames = newNames(present.subjects, written, "device");
  const kept = present.subjects
    .filter((subject) => !replaced.has(keyOf(subject)))
    .map((subject) => withReferencesRenamed(subject, subject.type === "rule" ? networkNames : deviceNames));
  const signIn = steps.find(({ type }) => type === "delegation");
  return {
    ...present,
    subjects: [...kept, ...written],
    delegatedGroups: signIn ? delegatedGroups(signIn.wanted && delegationFrom(signIn.wanted)) : present.delegatedGroups,
    emptyGroups: [...groupsIn(present), ...steps.flatMap(({ emptyGroups = [] }) => emptyGroups)],
  };
}

/** A step that lacks a field which can be turned off turns that field off, as the step's change does. */
function withOffValues(type: string, wanted: Settings): Settings {
  const fields = Object.entries(resourceOf(type)?.offByField ?? {});
  return { ...wanted, ...Object.fromEntries(fields.map(([field, off]) => [field, wanted[field] ?? off])) };
}

/** Returns the subject with these settings that replaces `present`. Without `present`, its id is unlike any stored id. */
export function subjectAfter(type: string, settings: Settings, present: Subject | undefined): Subject {
  if (present === undefined) return { type, id: `new ${titleOf({ type, settings })}`, settings };
  const chosen = resourceOf(type)?.chosenFields?.map((field) => [
    field,
    (settings[field] ?? present.settings[field]) || undefined,
  ]);
  return { type, id: present.id, settings: chosen ? { ...settings, ...Object.fromEntries(chosen) } : settings };
}

export function isChanging({ present, wanted }: Step): boolean {
  if (present === undefined || wanted === undefined) return (present ?? wanted) !== undefined;
  return differencesOf(present.settings, wanted, String).length > 0;
}

/** A peer comes last, because it accepts no further requests once it is internal. */
const ORDER: readonly string[] = [...RESOURCE_TYPES, "service", "peer"];

/** Orders steps so that nothing refers to a missing item. */
export function rankOf({ type, wanted }: Step): number {
  return wanted === undefined ? -1 - ORDER.indexOf(type) : ORDER.indexOf(type);
}

/** Returns the names and addresses in a rule. Other subjects have none. */
export function selectorsIn({ type, settings }: Pick<Subject, "type" | "settings">): string[] {
  return type === "rule" ? selectorsOf(settings) : [];
}

/** Maps the former names of the renamed subjects of a type, and of the LANs behind devices, to their new names. */
export function newNames(
  before: readonly Subject[],
  after: readonly Subject[],
  type: "network" | "device",
): Map<string, string> {
  const namesIn = (subjects: readonly Subject[]) =>
    new Map(subjects.filter((subject) => subject.type === type).map(({ id, settings }) => [id, String(settings.name)]));
  const formerById = namesIn(before);
  const names = new Map<string, string>();
  for (const [id, name] of namesIn(after)) {
    const former = formerById.get(id) ?? name;
    if (former === name) continue;
    names.set(former, name);
    if (type === "device") names.set(lanNameOf(former), lanNameOf(name));
  }
  return names;
}

export function withReferencesRenamed(subject: Subject, names: ReadonlyMap<string, string>): Subject {
  const { type, settings } = subject;
  if (names.size === 0) return subject;
  if (type === "rule") return { ...subject, settings: withNames(settings as Settings & Rule, names) };
  const name = type === "suspension" ? names.get(String(settings.name)) : undefined;
  return name === undefined ? subject : { ...subject, settings: { ...settings, name } };
}

/** The API and the history show a suspension as an expiry. Such a device keeps its present expiry, and is suspended. */
function withSuspensionsApart(subjects: readonly Subject[], presentByKey: ReadonlyMap<string, Subject>): Subject[] {
  const listed = new Set<unknown>(itemsOf({ subjects }, "suspension").map(({ name }) => name));
  return subjects.flatMap((subject): Subject | Subject[] => {
    const { type, id, settings } = subject;
    const before = type === "device" && settings.expires_at === SUSPENDED_EXPIRY && presentByKey.get(keyOf(subject));
    if (!before) return subject;
    const device = { type, id, settings: { ...settings, expires_at: before.settings.expires_at } };
    return listed.has(settings.name) ? device : [device, { type: "suspension", id, settings: { name: settings.name } }];
  });
}
