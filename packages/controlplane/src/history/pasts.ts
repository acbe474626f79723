/** Finds an item's past through renames, so that a new name hides no closing. Pure. */

import type { Settings } from "@arctic/client/portable";
import type { Change } from "@arctic/client/schema";
import { lanNameOf } from "@arctic/core/access";
import type { Subject } from "../resources/state.ts";
import { contentOf, NAME_LISTS, type NameChange, nameChangeIn } from "./copies.ts";
import { lineagesOf } from "./lineages.ts";

/** The types whose items have names that rules use, or use such names. */
export const NAMING_TYPES: readonly string[] = ["network", "device", "server", "rule"];

interface Rename extends NameChange {
  readonly at: string;
}

/** In every result, the newest change comes first, and the settings use today's names. */
export class Pasts {
  readonly #renames: readonly Rename[];
  readonly #bySubject = new Map<string, Change[]>();
  readonly #planned: readonly NameChange[];
  readonly #editsByContent = new Map<string | undefined, Change[]>();

  /**
   * @param changes those of {@link NAMING_TYPES}, newest first
   * @param planned the names that the request itself changes
   */
  constructor(changes: readonly Change[], planned: readonly NameChange[]) {
    this.#planned = [...new Map(planned.map((one) => [one.former, one])).values()];
    const lineages = lineagesOf(changes);
    // Each member of a renamed group shows the same rename.
    const renames = new Map(lineages.flatMap(renamesIn).map((one) => [`${one.at} ${one.former}`, one]));
    this.#renames = [...renames.values()].sort((a, b) => a.at.localeCompare(b.at));
    for (const lineage of lineages) {
      const past = lineage.map((change) => this.#withPresentNames(change)).reverse();
      const { type, subject_id: id, after } = past[0] as Change;
      // Deleted devices may have had the name too.
      if (type !== "device" || after !== undefined) this.#bySubject.set(`${type} ${id}`, past);
      for (const change of past) {
        const content = change.before && contentOf(type, change.before);
        if (content === undefined) continue;
        if (!this.#editsByContent.get(content)?.push(change)) this.#editsByContent.set(content, [change]);
      }
    }
  }

  of({ type, id }: Pick<Subject, "type" | "id">): Change[] {
    return this.#bySubject.get(`${type} ${id}`) ?? [];
  }

  /** Returns the ids of the items that were changed or deleted, and of which this item is a copy. A rule may have more ports. */
  originalsOf(type: string, item: Settings): string[] {
    const ports = item.ports as readonly string[] | undefined;
    const hasPortsOf = ({ before }: Change) =>
      ports === undefined || (before?.ports as string[] | undefined)?.every((port) => ports.includes(port));
    const edits = this.#editsByContent.get(contentOf(type, item)) ?? [];
    return [...new Set(edits.filter(hasPortsOf).map(({ subject_id }) => subject_id))];
  }

  #withPresentNames(change: Change): Change {
    const later = [...this.#renames.filter(({ at }) => at > change.at), ...this.#planned];
    if (later.length === 0) return change;
    const presentName = (first: string) =>
      later.reduce((one, { former, name }) => (one === former ? name : one), first);
    const renamed = (settings: Settings | undefined): Settings | undefined => {
      const lists = NAME_LISTS.flatMap((field) =>
        settings?.[field] ? [[field, (settings[field] as string[]).map(presentName)]] : [],
      );
      return settings && { ...settings, ...Object.fromEntries(lists) };
    };
    return { ...change, before: renamed(change.before), after: renamed(change.after) };
  }
}

/** @param lineage oldest first */
function renamesIn(lineage: readonly Change[]): Rename[] {
  return lineage.flatMap(({ type, at, batch, after, ...change }, index): Rename[] => {
    // A renamed device is deleted, and created again.
    const before = change.before ?? lineage[index - 1]?.before;
    if (before === undefined || after === undefined) return [];
    const [former, name] = [String(before.name), String(after.name)];
    if (type !== "rule" && former !== name) {
      const ofLan = type === "device" ? [{ at, former: lanNameOf(former), name: lanNameOf(name) }] : [];
      return [{ at, former, name }, ...ofLan];
    }
    const ofGroup = batch?.command === "groups rename" ? nameChangeIn(before, after) : undefined;
    return ofGroup === undefined ? [] : [{ at, ...ofGroup }];
  });
}
