/** Finds an item's past through renames, so that a new name hides no closing. Pure. */

import type { Settings } from "@arctic/client/portable";
import type { Change } from "@arctic/client/schema";
import { canonicalJson } from "@arctic/core";
import { lanNameOf } from "@arctic/core/access";
import type { Subject } from "../resources/state.ts";
import { lineagesOf } from "./lineages.ts";

/** The types whose items have names that rules use, or use such names. */
export const NAMING_TYPES: readonly string[] = ["network", "device", "rule"];

const NAME_LISTS = ["from", "to", "except", "groups"] as const;

interface Rename {
  readonly at: string;
  readonly former: string;
  readonly name: string;
}

/** In every result, the newest change comes first, and the settings use today's names. */
export class Pasts {
  readonly #renames: readonly Rename[];
  readonly #bySubject = new Map<string, Change[]>();
  readonly #namesByRule = new Map<string, Set<string>>();

  /** @param changes those of {@link NAMING_TYPES}, newest first */
  constructor(changes: readonly Change[]) {
    const lineages = lineagesOf(changes);
    // Each member of a renamed group shows the same rename.
    const renames = new Map(lineages.flatMap(renamesIn).map((one) => [`${one.at} ${one.former}`, one]));
    this.#renames = [...renames.values()].sort((a, b) => a.at.localeCompare(b.at));
    for (const lineage of lineages) {
      const past = lineage.map((change) => this.#withPresentNames(change)).reverse();
      const { type, subject_id: id, after } = past[0] as Change;
      // Deleted devices may have had the name too.
      if (type !== "device" || after !== undefined) this.#bySubject.set(`${type} ${id}`, past);
      if (type !== "rule") continue;
      for (const key of past.flatMap(({ before }) => (before ? trafficOf(before) : [])))
        this.#namesByRule.set(key, (this.#namesByRule.get(key) ?? new Set<string>()).add(id));
    }
  }

  of({ type, id }: Pick<Subject, "type" | "id">): Change[] {
    return this.#bySubject.get(`${type} ${id}`) ?? [];
  }

  /** Returns the names of the rules that once had these sides and ports, and were then changed or deleted. */
  originalsOf(rule: Settings): string[] {
    return [...(this.#namesByRule.get(trafficOf(rule)) ?? [])];
  }

  #withPresentNames(change: Change): Change {
    const later = this.#renames.filter(({ at }) => at > change.at);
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

function trafficOf({ from, to, ports }: Settings): string {
  return canonicalJson([from, to, ports].map((list) => (list as string[] | undefined)?.toSorted() ?? null));
}

/** @param lineage oldest first */
function renamesIn(lineage: readonly Change[]): Rename[] {
  return lineage.flatMap(({ type, at, batch, after, ...change }, index): Rename[] => {
    // A renamed device is deleted, and created again.
    const before = change.before ?? lineage[index - 1]?.before;
    if (before === undefined || after === undefined) return [];
    const [former, name] = [String(before.name), String(after.name)];
    if (former !== name) {
      const ofLan = type === "device" ? [{ at, former: lanNameOf(former), name: lanNameOf(name) }] : [];
      return [{ at, former, name }, ...ofLan];
    }
    if (batch?.command !== "groups rename") return [];
    const [lost, gained] = [nameOnlyIn(before, after), nameOnlyIn(after, before)];
    return lost === undefined || gained === undefined ? [] : [{ at, former: lost, name: gained }];
  });
}

function nameOnlyIn(one: Settings, other: Settings): string | undefined {
  const namesIn = (settings: Settings) => NAME_LISTS.flatMap((field) => (settings[field] ?? []) as string[]);
  return namesIn(one).find((name) => !namesIn(other).includes(name));
}
