import * as z from "zod";

/** Reads the JSON of `ip` and `nft`. Their versions and the kinds of links differ in fields and types, so nothing unknown is an error. */

/** A field that may be absent or have another type. Both give undefined. */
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

/** Like {@link entriesOf}, for the text of a list. */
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
