/** Finds the versions of a subject that no other version replaces, and the version from which they started. */
import { type Edit, isDeletion, versionIdOf } from "./basis.ts";

/** Returns the edits of one subject that no later edit replaces. `edits` must be in ascending order. */
export function findHeads(edits: readonly Edit[], isVoid: (edit: Edit) => boolean): Edit[] {
  const held = new Set(edits.map(({ record }) => versionIdOf(record)));
  let heads: Edit[] = [];
  for (const edit of edits) {
    const replaces = edit.basis?.replaces ?? [];
    heads = heads.filter(({ record }) => !replaces.includes(versionIdOf(record)));
    if (!isVoid(edit)) {
      // If the edit's predecessors are unknown, assume that they replaced everything before them.
      const missing = replaces.filter((id) => !held.has(id)).map((id) => Number.parseInt(id, 10));
      const replacedBelow = edit.basis === undefined ? Number.POSITIVE_INFINITY : Math.max(0, ...missing);
      heads = heads.filter(({ record }) => record.version >= replacedBelow);
    }
    heads.push(edit);
  }
  return heads;
}

/**
 * Returns the latest edits from which both groups of edits descend, in ascending order. There are several if both groups
 * started from the same concurrent edits.
 */
export function commonBases(edits: readonly Edit[], one: readonly Edit[], other: readonly Edit[]): Edit[] {
  const ofOne = ancestorsOf(edits, one);
  const common = [...ancestorsOf(edits, other)].filter((edit) => ofOne.has(edit));
  const older = ancestorsOf(edits, common);
  return edits.filter((edit) => common.includes(edit) && !older.has(edit));
}

/** Returns the edits that these edits replace, directly or not. An item's past ends at its last deletion. */
function ancestorsOf(edits: readonly Edit[], descendants: readonly Edit[]): Set<Edit> {
  const replaced = new Set(descendants.flatMap(({ basis }) => basis?.replaces ?? []));
  const ancestors = new Set<Edit>();
  for (const edit of edits.toReversed()) {
    if (!replaced.has(versionIdOf(edit.record)) || isDeletion(edit.record)) continue;
    ancestors.add(edit);
    for (const id of edit.basis?.replaces ?? []) replaced.add(id);
  }
  return ancestors;
}
