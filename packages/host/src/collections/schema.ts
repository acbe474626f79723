import type { StandardSchemaV1 } from "@standard-schema/spec";
import { HostError } from "../base/host-error.ts";
import { kindNameOf } from "./item-record.ts";

/** How a collection stores its items. A bare schema is shorthand for `{ schema }`. */
export interface CollectionOptions<Schema extends StandardSchemaV1 = StandardSchemaV1> {
  /** Validates the values: a schema of zod, valibot, arktype or another library that follows standardschema.dev. */
  readonly schema: Schema;
  /**
   * Who may change an item. `everyone` (default): all members share the items, and the latest change of a field wins. `author`:
   * each member has its own items, which only its devices can change. `admins`: only the members who may invite and
   * remove others.
   */
  readonly writers?: "everyone" | "author" | "admins" | undefined;
  /**
   * If true, items expire 30 days after the device that wrote them was last in use, or when that device is removed. By
   * default, items do not expire.
   */
  readonly expires?: boolean | undefined;
  /** The largest value that this device writes, in bytes of JSON: at most 500,000. Default: 7,000. */
  readonly maxBytes?: number | undefined;
  /** How many of the collection's items this device may have written. Deleted items do not count. At most 1,000,000. Default: 10,000. */
  readonly maxItems?: number | undefined;
}

/** A team's collections by name. A device also stores and relays the collections that it does not list. */
export type Collections = Readonly<Record<string, StandardSchemaV1 | CollectionOptions>>;

export type SchemaOf<Collection> = Collection extends StandardSchemaV1
  ? Collection
  : Collection extends CollectionOptions<infer Schema>
    ? Schema
    : never;

export const DEFAULT_VALUE_BYTES = 7_000;
export const DEFAULT_MAX_ITEMS = 10_000;
/** A capital letter takes two characters in the name of a kind. */
const MAX_KIND_LENGTH = 62;
const MAX_VALUE_BYTES = 500_000;

/** Throws HostError if a collection cannot have this name or these options. */
export function checkCollection(name: string, { maxBytes = DEFAULT_VALUE_BYTES }: CollectionOptions): void {
  if (!/^[a-z][A-Za-z0-9_]{0,40}$/.test(name) || kindNameOf(name, true).length > MAX_KIND_LENGTH)
    throw new HostError(
      "option_invalid",
      `the collection ${name}: a name must have at most 41 letters, digits and _, fewer with many capitals, and begin with a lower-case letter`,
    );
  if (!(maxBytes > 0 && maxBytes <= MAX_VALUE_BYTES))
    throw new HostError("option_invalid", `the collection ${name}: maxBytes must be at most ${MAX_VALUE_BYTES}`);
}

export function optionsOf(collection: StandardSchemaV1 | CollectionOptions): CollectionOptions {
  return "~standard" in collection ? { schema: collection } : collection;
}
