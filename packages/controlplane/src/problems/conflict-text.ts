/** Describes a conflict between edits in human-readable form. */

import type { Conflict } from "@arctic/client/schema";
import { canonicalJson, type JsonObject } from "@arctic/core";

type Version = Conflict["kept"];

export interface ConflictText {
  /** Such as `the rule web`. */
  readonly title: string;
  readonly kept: string;
  readonly discarded: readonly string[];
}

/** Describes each version by its author, its time, and the fields in which the versions differ. */
export function conflictText({ type, name, kept, discarded }: Conflict): ConflictText {
  const values = [kept, ...discarded].map(({ value }) => (value ?? {}) as JsonObject);
  const differs = (field: string): boolean =>
    new Set(values.map((value) => canonicalJson(value[field] ?? null))).size > 1;
  const fields = [...new Set(values.flatMap(Object.keys))].filter(differs).sort();
  const describe = ({ value, changed_at, changed_by, changed_by_name = changed_by }: Version): string => {
    const when = `by ${changed_by_name} at ${changed_at.replace(/\.\d+Z$/, "Z")}`;
    if (value === undefined) return `the deletion ${when}`;
    return `the edit ${when} (${fields.map((field) => `${field}: ${valueText(value[field])}`).join(", ")})`;
  };
  return { title: `the ${type} ${name}`, kept: describe(kept), discarded: discarded.map(describe) };
}

function valueText(value: unknown): string {
  if (value === undefined) return "not set";
  if (Array.isArray(value)) return value.map(valueText).join(",") || "none";
  return typeof value === "string" ? value : JSON.stringify(value);
}
