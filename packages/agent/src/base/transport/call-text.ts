import { parseJson } from "@arctic/core";
import type * as z from "zod";

/** Reads the text of a call between two agents. Returns `undefined` unless it is JSON that matches the schema. */
export function parsedCall<T>(schema: z.ZodType<T>, text: string): T | undefined {
  try {
    return schema.safeParse(parseJson(text)).data;
  } catch {
    return undefined;
  }
}
