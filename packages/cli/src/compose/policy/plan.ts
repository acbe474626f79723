/** Finds the policy that a compose file wants, and lets the planner find the steps. Pure. */

import type { ChangeEffects } from "@arctic/client";
import type { ResourceType, State, Subject } from "@arctic/controlplane";
import {
  accessIn,
  apply,
  diff,
  effects,
  grantsAccess,
  groupsIn,
  isChanging,
  itemsOf,
  NO_EFFECTS,
  RESOURCES,
  resourceOf,
  type Step,
  type Surroundings,
  subjectAfter,
  subjectsIn,
  titleOf,
} from "@arctic/controlplane";
import { Access, lanNameOf } from "@arctic/core/access";
import { delegatedGroups } from "@arctic/core/internal";
import type { ObservedAccess } from "../../access/observe.ts";
import { observedState } from "../../access/observe.ts";
import { exportedAccess } from "./export.ts";
import type { Skipped } from "./revoked-keys.ts";
import { allowedDevices, ruleNarrower } from "./revoked-keys.ts";
import type { AccessSections, ComposeRule } from "./schema.ts";
import { accessSectionsSchema, listsIn, networksOfDevices, SECTION_BY_TYPE } from "./schema.ts";
import type { DeletionReason } from "./text.ts";
import { accessStepText, changedFields } from "./text.ts";

/** A step of the planner, as a compose plan lists it. A peer that has no id yet appears under its name. */
export interface AccessStep {
  readonly type: `${"put" | "delete"}_${ResourceType}`;
  readonly step: Step;
  readonly text: string;
  /** The fields that an update changes. */
  readonly differs: readonly string[];
  readonly isGranting: boolean;
  /** The reason for a deletion. */
  readonly why: DeletionReason;
}

export interface AccessPlan extends ChangeEffects {
  readonly steps: readonly AccessStep[];
  /** The items that are kept although their section does not list them, such as `rule web`. */
  readonly unlisted: readonly string[];
  /** The parts of the file that are skipped because of revoked keys. */
  readonly skipped: readonly Skipped[];
  /** The devices that the steps change, and that stay suspended. */
  readonly staySuspended: readonly string[];
  /** Present if a network in the file overlaps a network that is kept. */
  readonly conflict?: string;
}

interface File extends AccessSections {
  readonly peers: readonly { readonly name: string }[];
  readonly revision?: string | undefined;
}

type IdOf = (peer: string) => string | undefined;

type Item = Pick<Subject, "type" | "settings">;

export function planAccess(
  compose: File,
  observed: ObservedAccess | undefined,
  idOf: IdOf,
  isPruning: boolean,
  services: Surroundings["services"] = { before: [], after: [] },
): AccessPlan {
  const present = observedState(observed);
  const { wanted, unlisted, skipped } = wantedBy(compose, present, observed, idOf, isPruning);
  const steps = diff(present, wanted);
  const after = apply(present, steps);
  const access = accessIn(after);

  const nameById = new Map(compose.peers.map(({ name }) => [idOf(name), name]));
  const nameOf = (id: string) => nameById.get(id) ?? id;
  const described = (step: Step): AccessStep => {
    const type = step.type as ResourceType;
    const before = step.present?.settings;
    const isListed = !step.wanted && type === "rule" && compose.access?.some(({ name }) => name === before?.name);
    const why = !isListed ? "pruned" : steps.includes(step) ? "revoked" : "replaced";
    return {
      type: `${step.wanted || RESOURCES[type].settingId ? "put" : "delete"}_${type}`,
      step,
      text: accessStepText(step, why, nameOf),
      differs: changedFields(step, nameOf),
      isGranting: step.wanted !== undefined && grantsAccess(type, before, step.wanted, access),
      why,
    };
  };
  const [conflict] = steps.flatMap(({ type, wanted }) => {
    const text = wanted && (type === "network" || type === "device") && access.conflictOf(String(wanted.name));
    return text ? `the network ${wanted.name} ${text}` : [];
  });
  const suspended = new Set(itemsOf(present, "suspension").map(({ name }) => name));
  const changedDevices = steps.flatMap(({ type, wanted }) => (type === "device" && wanted ? String(wanted.name) : []));
  return {
    steps: steps.map(described),
    staySuspended: changedDevices.filter((name) => suspended.has(name)),
    skipped,
    unlisted,
    ...(conflict !== undefined && { conflict }),
    ...(steps.length + services.before.length + services.after.length === 0
      ? NO_EFFECTS
      : effects(present, after, { now: Date.now(), services })),
  };
}

export function isAccessStep(step: { readonly type: string }): step is AccessStep {
  return "step" in step;
}

/** A file changes only the types of resources for which it has a section. */
function wantedBy(compose: File, present: State, observed: ObservedAccess | undefined, idOf: IdOf, isPruning: boolean) {
  const { devices = [], revokedKeys = [] } = observed ?? {};
  const allowed = allowedDevices(compose.devices ?? [], devices, revokedKeys);
  const file = { ...compose, devices: allowed.devices };
  const known = new Set(
    [...allowed.devices, ...(isPruning && compose.devices ? devices.filter(({ person }) => person) : devices)].map(
      ({ name }) => name,
    ),
  );
  const suspended = compose.suspended?.filter((name) => known.has(name));
  const listed = subjectsIn(listsIn({ ...file, suspended }, idOf));
  const listedTitles = new Set(listed.map(titleOf));
  const presentByTitle = new Map(present.subjects.map((subject) => [titleOf(subject), subject]));
  const exportedByTitle = abridgedExport(compose, observed, idOf);

  const others = present.subjects.filter((subject) => !listedTitles.has(titleOf(subject)));
  const omitted = others.filter((subject) => {
    const type = subject.type as ResourceType;
    const section = SECTION_BY_TYPE[type];
    return section && compose[section] && !RESOURCES[type].isLock && exportedByTitle?.has(titleOf(subject)) !== false;
  });
  // A setting is omitted if the file gives its default value.
  const pruned = new Set(omitted.filter(({ type }) => isPruning || resourceOf(type)?.settingId));
  const added = listed.filter((subject) => !presentByTitle.has(titleOf(subject)));
  const renamed = renamedSubjects(added, [...pruned], { subjects: listed });
  const written = listed.map((subject) => {
    const before = presentByTitle.get(titleOf(subject)) ?? renamed.get(subject);
    const exported = exportedByTitle?.get(titleOf(subject));
    const isAsExported = exported && !isChanging({ type: subject.type, present: exported, wanted: subject.settings });
    return before && isAsExported ? before : subjectAfter(subject.type, subject.settings, before);
  });

  const kept = others.filter((subject) => !pruned.has(subject));
  const groups = compose.sign_in ? delegatedGroups(compose.sign_in) : present.delegatedGroups;
  const access = accessIn({ subjects: [...kept, ...written], delegatedGroups: groups });
  const narrow = ruleNarrower(
    access,
    new Access(networksOfDevices(allowed.absent, idOf), []),
    compose.delegated_groups,
  );
  const skipped = [...allowed.skipped];
  const narrowed = written.flatMap((subject) => {
    const { type, settings } = subject;
    if (type !== "rule" || !isChanging({ type, present: presentByTitle.get(titleOf(subject)), wanted: settings }))
      return subject;
    const { rule, reason } = narrow(settings as ComposeRule);
    if (reason !== undefined) skipped.push({ text: `${rule ? "part of the " : ""}rule ${settings.name}`, reason });
    // If nothing remains of the rule, the existing rule goes, because it may allow what the file no longer allows.
    return rule === undefined ? [] : { ...subject, settings: rule };
  });
  return {
    wanted: { subjects: [...kept, ...narrowed], emptyGroups: compose.groups },
    unlisted: omitted.filter((subject) => !pruned.has(subject)).map(titleOf),
    skipped,
  };
}

/**
 * An export leaves out what is not in force. Those omissions are no edits, so a file of the present revision is compared
 * with the export. Returns the export's subjects by title, if it has omissions and the file has its revision.
 */
function abridgedExport({ revision, peers }: File, observed: ObservedAccess | undefined, idOf: IdOf) {
  if (revision === undefined || revision !== observed?.status?.revision) return undefined;
  const omissions: string[] = [];
  const names = new Map(peers.map(({ name }) => [idOf(name) ?? name, name]));
  const sections = exportedAccess(observed, new Map([...(observed.memberNames ?? []), ...names]), (what) =>
    omissions.push(what),
  );
  if (omissions.length === 0) return undefined;
  const subjects = subjectsIn(listsIn(accessSectionsSchema.parse(sections), idOf));
  return new Map(subjects.map((subject) => [titleOf(subject), subject]));
}

/**
 * A new item in the file renames an item that `--prune` would delete, if it has the same addresses or the same key.
 * Returns the present subject for each new item that renames one.
 */
function renamedSubjects(added: readonly Item[], pruned: readonly Subject[], listed: State): Map<Item, Subject> {
  // A renamed network keeps its first name reserved, so it has to go if a group or a device needs that name.
  const needed = new Set([
    ...itemsOf(listed, "device").flatMap(({ name }) => [name, lanNameOf(name)]),
    ...groupsIn(listed),
  ]);
  const mayRename = ({ type, id }: Subject) => type === "device" || (type === "network" && !needed.has(id));
  const identityOf = ({ type, settings }: Item) => `${type} ${settings.public_key} ${settings.cidr} ${settings.as}`;
  const prunedByIdentity = Map.groupBy(pruned.filter(mayRename), identityOf);
  const renamed = new Map<Item, Subject>();
  for (const item of added) {
    const former = prunedByIdentity.get(identityOf(item))?.shift();
    if (former !== undefined) renamed.set(item, former);
  }
  return renamed;
}
