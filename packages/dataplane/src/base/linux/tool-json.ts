import * as z from "zod";

/**
 * Reads the JSON output of `ip` and `nft`. Fields and types vary between versions and interface types, so unknown data
 * is not an error.
 */

/** A field that reads as undefined if it is absent or has an unexpected type. */
export const lenient = <T extends z.ZodType>(schema: T): z.ZodCatch<z.ZodOptional<T>> =>
  schema.optional().catch(undefined);

/** The entries that match the schema. For an empty list, `ip -j` prints nothing or an empty object. */
export function entriesOf<T extends z.ZodType>(schema: T, entries: unknown): z.infer<T>[] {
  if (!Array.isArray(entries)) return [];
  return entries.flatMap((entry) => {
    const parsed = schema.safeParse(entry);
    return parsed.success ? [parsed.data] : [];
  });
}

/** Like {@link entriesOf}, for a list in JSON text. */
export function listFrom<T extends z.ZodType>(schema: T, json: string): z.infer<T>[] {
  return json.trim() === "" ? [] : entriesOf(schema, JSON.parse(json));
}

/** Parses the output of `nft -j`. Older versions print warnings before it. */
export const nftJsonFrom = (text: string): unknown => JSON.parse(text.slice(Math.max(0, text.indexOf("{"))));

/** The objects of one kind, such as `rule`, in a listing of `nft -j`. */
export function nftObjects<T extends z.ZodType>(listing: unknown, kind: string, schema: T): z.infer<T>[] {
  const { nftables = [] } = listingSchema.parse(listing);
  return entriesOf(
    schema,
    nftables.flatMap((entry) => entry?.[kind] ?? []),
  );
}

const listingSchema = z.object({ nftables: lenient(z.array(lenient(z.record(z.string(), z.unknown())))) }).catch({});
