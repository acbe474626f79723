import type { KindDefinition } from "@arctic/core";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { HostError } from "../base/host-error.ts";

/** A kind of record: its cluster-wide name, and the schema of its values. Create it with `defineKind`. */
export interface Kind<Schema extends StandardSchemaV1 = StandardSchemaV1> {
  readonly name: string;
  readonly schema: Schema;
}

/** Every node applies these limits even to kinds that it does not list, so all nodes hold the same records. */
export const RECORD_LIMITS = { limitPerOwner: 100_000, recordBytes: 64 * 1024 } as const;

/**
 * Defines a kind of record. Throws HostError if the name is not allowed.
 * @param name at most 50 lower-case letters, digits, `.`, `_` and `-`. All nodes use the same name for this kind
 * @param schema validates the values: a schema of zod, valibot, arktype or another library that follows
 * standardschema.dev
 * @example
 * ```ts
 * const services = defineKind("service", z.object({ host: z.string(), port: z.number() }));
 * ```
 */
export function defineKind<Schema extends StandardSchemaV1>(name: string, schema: Schema): Kind<Schema> {
  if (!/^[a-z0-9._-]{1,50}$/.test(name))
    throw new HostError(
      "option_invalid",
      `the kind ${name}: a name must have 1 to 50 lower-case letters, digits, ".", "_" or "-"`,
    );
  return Object.freeze({ name, schema });
}

/**
 * Returns core's definition of a kind. A body holds the application's id and value as JSON text, so that core accepts
 * any id and value. The record's own id is random, because core does not reuse a deleted id, but the application may.
 */
export function definitionOf({ name }: Kind): KindDefinition {
  return {
    name: `app.${name}`,
    group: "others",
    retention: "window",
    isDeletable: true,
    ...RECORD_LIMITS,
    checkId: () => undefined,
    checkBody: ({ json }) => (typeof json === "string" ? undefined : "json: not a string"),
  };
}

/** The application's id and value in a record's body. */
export interface Content {
  readonly id: string;
  readonly value: unknown;
}

/** Parses a new copy of the content. Returns `undefined` if another program wrote the body in another format. */
export function contentIn(json: unknown): Content | undefined {
  try {
    const content = JSON.parse(String(json));
    return typeof content.id === "string" ? content : undefined;
  } catch {
    return undefined;
  }
}
