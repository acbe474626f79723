/** Describes a form's fields as data, and reads what they show. Pure. */
import type { Reader } from "@arctic/core/readers";
import { mistakeAt, RequestError } from "../api/request.ts";

export interface FieldSpec {
  /** Unique in its form. */
  readonly label: string;
  /** The request's field whose refusals appear here, such as `routes.0.dest_cidr`. */
  readonly path?: string;
  /** What the field shows until the user changes it. A boolean makes it a checkbox. */
  readonly initial?: string | boolean | undefined;
  readonly hint?: string | undefined;
  readonly placeholder?: string | undefined;
  readonly isRequired?: boolean;
  readonly isFixed?: boolean;
  readonly options?: readonly (readonly [value: string, text: string])[];
  /** The names to suggest. */
  readonly names?: readonly string[];
  /** True if the field takes several names with commas between them. The suggestions then complete the last name. */
  readonly isList?: boolean;
}

/** The fields that the user has changed, by label. */
export type Typed = Readonly<Record<string, string | boolean>>;

export function shownIn({ label, initial, options }: FieldSpec, typed: Typed): string | boolean {
  const value = typed[label] ?? initial ?? "";
  // A select whose choice has disappeared shows its first option.
  return options === undefined || options.some(([one]) => one === value) ? value : (options[0]?.[0] ?? "");
}

/** Reads fields by label. An absent field is empty. `one` and `list` throw RequestError for an invalid value. */
export interface TypedForm {
  text(label: string): string;
  readonly labels: readonly string[];
  isOn(label: string): boolean;
  words(label: string): string[];
  one<T>(label: string, reader: Reader<T>): T;
  list<T>(label: string, reader: Reader<T>): T[];
  /** Differs whenever the form shows other values. */
  readonly key: string;
}

export function typedForm(fields: readonly FieldSpec[], typed: Typed): TypedForm {
  const values = new Map(fields.map((field) => [field.label, shownIn(field, typed)]));
  const text = (label: string): string => String(values.get(label) ?? "").trim();
  const words = (label: string): string[] => text(label).match(/[^,\s]+/g) ?? [];
  const read = <T>(label: string, given: string, reader: Reader<T>): T => {
    const reading = reader(given);
    if (reading.ok) return reading.value;
    throw mistakeAt(label, `"${given}" ${reading.problem}`);
  };
  return {
    text,
    words,
    labels: [...values.keys()],
    isOn: (label) => values.get(label) === true,
    one: (label, reader) => read(label, text(label), reader),
    list: (label, reader) => words(label).map((word) => read(label, word, reader)),
    key: JSON.stringify([...values]),
  };
}

/** Returns the part of a refusal that concerns a field, or one of the items in it. */
export function problemAt({ label, path: own = label }: FieldSpec, refusal: Error | undefined): string | undefined {
  if (!(refusal instanceof RequestError)) return undefined;
  return refusal.issues.find(({ path }) => path === label || `${path}.`.startsWith(`${own}.`))?.message;
}
