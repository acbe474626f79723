import { lanNameOf } from "@arctic/core/access";
import type { State, Subject } from "@arctic/planner";
import { groupsIn, itemsOf } from "@arctic/planner";

type Item = Pick<Subject, "type" | "settings">;

/**
 * A new item in the file renames an item that `--prune` would delete, if it has the same addresses or the same key.
 * Returns the present subject for each new item that renames one.
 */
export function renamedSubjects(
  added: readonly Item[],
  pruned: readonly Subject[],
  listed: State,
  takesRenames: boolean,
): Map<Item, Subject> {
  // A renamed network keeps its first name reserved, so it has to go if a group or a device needs that name.
  const needed = new Set([
    ...itemsOf(listed, "device").flatMap(({ name }) => [name, lanNameOf(name)]),
    ...groupsIn(listed),
  ]);
  const mayRename = ({ type, id }: Subject) =>
    type === "device" || (type === "network" && takesRenames && !needed.has(id));
  const identityOf = ({ type, settings }: Item) => `${type} ${settings.public_key} ${settings.cidr} ${settings.as}`;
  const prunedByIdentity = Map.groupBy(pruned.filter(mayRename), identityOf);
  const renamed = new Map<Item, Subject>();
  for (const item of added) {
    const former = prunedByIdentity.get(identityOf(item))?.shift();
    if (former !== undefined) renamed.set(item, former);
  }
  return renamed;
}
