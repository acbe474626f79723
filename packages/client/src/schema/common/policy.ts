/** The fields and defaults that the schemas and operations of networks, devices and rules share. */
import { MOST, readName } from "@arctic/core/access";
import type { Reading } from "@arctic/core/readers";
import * as z from "zod";
import { faults } from "./fault.ts";
import { clientId, instant, readBy } from "./fields.ts";
import { base } from "./operation.ts";

/** The name of a network, a group or a rule. */
export const policyName = readBy(readName, z.string());

function readDescription(given: unknown): Reading<string | undefined> {
  if (typeof given !== "string") return { ok: false, problem: "is not a string: put it in quotes" };
  if (/\p{Surrogate}/u.test(given)) return { ok: false, problem: "has an unpaired surrogate" };
  if ([...given].length > MOST.description)
    return { ok: false, problem: `is longer than ${MOST.description} characters` };
  return { ok: true, value: given.trim() || undefined };
}

/** Free text of at most 200 characters. An empty text is the same as none. */
export const policyDescription = readBy(readDescription, z.string().optional()).optional();

/** A schema for each field of a table. With `satisfies`, the compiler finds a field that a schema lacks. */
export type SchemasFor<Table> = Record<keyof Table, z.ZodType>;

export const changed = {
  changed_at: instant,
  changed_by: clientId,
  /** For `If-Match`, with its quotes. */
  etag: z.string(),
  /** Why the resource is not in force, or only partly. */
  problem: z.string().optional(),
  /** The same information as `problem`, as fault codes. */
  faults,
};

export function unique<T>(items: readonly T[]): T[] {
  return [...new Set(items)];
}

export const read = { ...base, method: "GET", access: "access.read" } as const;
export const write = { ...base, access: "access.write", effect: "write" } as const;
export const withoutReply = { reply: undefined, status: 204 } as const;
export const named = { params: z.strictObject({ name: policyName }), condition: "IfMatch" } as const;
