/** Recognises an item under another name. A file or a program renames an item by deleting it, and creating a copy. Pure. */

import type { Settings } from "@arctic/client/portable";
import { canonicalJson } from "@arctic/core";
import type { Access } from "@arctic/core/access";
import type { Step } from "../plan/planner.ts";

/** The fields that list names of networks, devices, servers and groups. */
export const NAME_LISTS = ["from", "to", "except", "groups"] as const;

/** The fields that a copy shares with its original. A device is recognised by its key. */
const FIELDS_BY_TYPE: Readonly<Record<string, readonly string[]>> = {
  rule: ["from", "to"],
  network: ["cidr", "peer_ids"],
  server: ["addresses"],
};

export interface NameChange {
  readonly former: string;
  readonly name: string;
}

/** Returns a text that an item shares with its copies. `undefined` for a type without copies. */
export function contentOf(type: string, settings: object): string | undefined {
  const values = FIELDS_BY_TYPE[type]?.map((field) => [(settings as Settings)[field]].flat().map(String).sort());
  return values && canonicalJson([type, values]);
}

/** Returns one step for each item that the plan deletes and creates again under another name. */
export function renamingSteps(steps: readonly Step[]): Step[] {
  const deleted = new Map(
    steps.flatMap(({ type, present, wanted }) =>
      present && !wanted ? [[contentOf(type, present.settings), present]] : [],
    ),
  );
  deleted.delete(undefined);
  return steps.flatMap((step) => {
    const original = step.wanted && !step.present ? deleted.get(contentOf(step.type, step.wanted)) : undefined;
    return original === undefined || original.settings.name === step.wanted?.name ? [] : { ...step, present: original };
  });
}

/** Returns the names that a plan replaces: those of networks and servers, and a name that gives way to a new one in a list. */
export function namesChangedBy(steps: readonly Step[], before: Access, after: Access): NameChange[] {
  const isUnused = (name: string, access: Access) => access.select(name).addresses.length === 0;
  return [...steps, ...renamingSteps(steps)].flatMap(({ type, present, wanted }) => {
    if (present === undefined || wanted === undefined) return [];
    const [former, name] = [String(present.settings.name), String(wanted.name)];
    if (type !== "rule" && former !== name) return { former, name };
    const change = nameChangeIn(present.settings, wanted);
    return change && isUnused(change.former, after) && isUnused(change.name, before) ? change : [];
  });
}

/** Returns the name that an edit has taken out of an item's lists, and the name that it has put in. */
export function nameChangeIn(before: Settings, after: Settings): NameChange | undefined {
  const namesIn = (settings: Settings) => NAME_LISTS.flatMap((field) => (settings[field] ?? []) as string[]);
  const [was, is] = [namesIn(before), namesIn(after)];
  const former = was.find((one) => !is.includes(one));
  const name = is.find((one) => !was.includes(one));
  return former === undefined || name === undefined ? undefined : { former, name };
}
