/**
 * Field tables. Each policy resource lists its fields once. The signed record, the history, the export and the base
 * values of forms all follow from that table.
 */
import { and, hasShape, object, type Shape, type Shaped } from "../../encoding/shape.ts";

/**
 * Where a record keeps a field, which decides what a peer does if it does not know the field.
 *
 * - `restricting`: in the record's `value`. The peer ignores the whole resource, so it fails closed.
 * - `descriptive`: in the record's note `about`. The peer ignores only the field.
 * - `separate`: in a note or a record of its own, which the resource's own code writes and reads.
 */
export type Field<T = unknown> =
  | { readonly kind: "restricting" | "descriptive"; readonly shape: FieldShape<T>; readonly effect?: Effect }
  | { readonly kind: "separate" };

/**
 * What a restricting field does to the access that its resource grants. A list allows each of its items.
 *
 * - `limits`: the value is what is allowed. Without the field, everything is allowed. This is the default.
 * - `adds`: the value is what is allowed. Without the field, nothing more is allowed.
 * - `removes`: the value is what is not allowed. Without the field, nothing is removed.
 * - `none`: the value only says how the traffic is carried.
 */
type Effect = "limits" | "adds" | "removes" | "none";

type FieldShape<T> = Shape<T> | { readonly optional: Shape<T> };

/** One entry for each field of `T`, including the optional fields. */
export type FieldTable<T> = { readonly [K in keyof Required<T>]: Field<T[K]> };

type AnyTable = Readonly<Record<string, Field>>;

export const restricting = <T>(shape: FieldShape<T>, effect: Effect = "limits"): Field<T> => ({
  kind: "restricting",
  shape,
  effect,
});
export const descriptive = <T>(shape: FieldShape<T>): Field<T> => ({ kind: "descriptive", shape });
export const SEPARATE = { kind: "separate" } as const;

/** The shape of a record's value: the restricting fields, and no other field. */
export function valueShapeOf<T>(table: FieldTable<T>): Shape<T> {
  return exactly(Object.fromEntries(shapesOf(table as AnyTable, "restricting"))) as Shape<T>;
}

/** Returns those of the table's fields that the item has, in the order of the table. */
export function fieldsOf<Table extends object, Item extends object>(
  table: Table,
  item: Item,
): Pick<Item, keyof Table & keyof Item> {
  const entries = Object.keys(table).map((field) => [field, item[field as keyof Item]]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

/** A resource as its record holds it. `notes` are the other fields of the record's body. */
export interface SignedParts {
  readonly value: object;
  readonly notes: object | undefined;
}

/**
 * Splits a resource into its record's value and notes, and leaves out the separate fields. A field that the table lacks
 * counts as restricting.
 * @param notes further notes for the record
 */
export function signedPartsOf(table: AnyTable, item: object, notes?: object): SignedParts {
  const entries = Object.entries(item).filter(([, value]) => value !== undefined);
  const ofKind = (kind: Field["kind"]) => entries.filter(([field]) => (table[field]?.kind ?? "restricting") === kind);
  const about = ofKind("descriptive");
  return {
    value: Object.fromEntries(ofKind("restricting")),
    notes: about.length === 0 ? notes : { ...notes, about: Object.fromEntries(about) },
  };
}

/** Reads the descriptive fields from a record's note `about`. Drops the fields that are unknown or malformed. */
export function descriptiveFieldsIn(table: AnyTable, about: unknown): object {
  if (typeof about !== "object" || about === null) return {};
  const valid = shapesOf(table, "descriptive").filter(([field, shape]) => hasShape(object({ [field]: shape }), about));
  return fieldsOf(Object.fromEntries(valid), about);
}

function shapesOf(table: AnyTable, kind: "restricting" | "descriptive"): [string, FieldShape<unknown>][] {
  return Object.entries(table).flatMap(([name, field]) => (field.kind === kind ? [[name, field.shape]] : []));
}

export function exactly<F extends Parameters<typeof object>[0]>(
  fields: F,
): Shape<Shaped<ReturnType<typeof object<F>>>> {
  const isKnown = (value: object) => Object.keys(value).every((key) => Object.hasOwn(fields, key));
  return and(object(fields), isKnown, "an unknown field") as never;
}
