/** Checks the application's values with its own schemas. See https://standardschema.dev. */
import type { JsonValue } from "@arctic/core";
import { messageOf } from "@arctic/core/internal/base";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { HostError } from "./host-error.ts";

/**
 * Returns a JSON copy of a value, after validating that JSON as every reader will. Throws HostError if the schema
 * rejects it.
 */
export function checkedJson(schema: StandardSchemaV1, input: unknown): JsonValue {
  return JSON.parse(checkedText(schema, input));
}

/** Like `checkedJson`, but returns the JSON as text. */
export function checkedText(schema: StandardSchemaV1, input: unknown): string {
  const text = textOf(input);
  // The schema gets its own copy, because it may mutate its input.
  const result = validate(schema, text === undefined ? undefined : JSON.parse(text));
  if ("complaint" in result) throw new HostError("value_refused", result.complaint);
  if (text === undefined) throw new HostError("value_refused", "the value is undefined");
  return text;
}

type Validated = { readonly value: unknown } | { readonly complaint: string };

/**
 * Like `validate`, for a stored value, which a later version of the application may have written. Deletes the fields that a
 * strict schema does not know from `value`, as other schemas leave them out of their output.
 */
export function validateStored(schema: StandardSchemaV1, value: unknown): Validated {
  for (;;) {
    let hasDeleted = false;
    const result = validate(schema, value, (issue) => {
      for (const path of unknownFieldsIn(issue)) {
        const parent = path.slice(0, -1).reduce((part, key) => Object(part)[key], value);
        const key = path.at(-1) ?? "";
        if (Object.hasOwn(Object(parent), key)) hasDeleted = Reflect.deleteProperty(Object(parent), key) || hasDeleted;
      }
    });
    if (!hasDeleted) return result;
  }
}

/** Standard Schema has no code for an unknown field, so this reads the issues of zod, valibot and arktype. */
function unknownFieldsIn(issue: StandardSchemaV1.Issue): PropertyKey[][] {
  const { code, keys, type, expected } = issue as unknown as Readonly<Record<string, unknown>>;
  if (code === "unrecognized_keys" && Array.isArray(keys)) return keys.map((key) => [...pathOf(issue), key]);
  return (type === "strict_object" && expected === "never") || expected === "removed" ? [pathOf(issue)] : [];
}

function pathOf({ path = [] }: StandardSchemaV1.Issue): PropertyKey[] {
  return Array.from(path, (step) => (typeof step === "object" ? step.key : step));
}

/**
 * Returns the schema's output for a value, or the reason why the schema rejects it. Does not throw, because the value
 * may come from another node.
 */
export function validate(
  schema: StandardSchemaV1,
  value: unknown,
  onIssue?: (issue: StandardSchemaV1.Issue) => void,
): Validated {
  let result: ReturnType<StandardSchemaV1["~standard"]["validate"]>;
  try {
    result = schema["~standard"].validate(value);
  } catch (error) {
    result = Promise.reject(error);
  }
  if (result instanceof Promise) {
    result.catch(() => undefined);
    return { complaint: "the schema threw an error, or did not answer at once: leave out its async checks" };
  }
  if (result.issues === undefined) return { value: result.value };
  const complaints = result.issues.map((issue) => {
    const place = pathOf(issue).map(String).join(".");
    return place === "" ? issue.message : `${place}: ${issue.message}`;
  });
  if (onIssue !== undefined) result.issues.forEach(onIssue);
  return { complaint: complaints.join("; ") };
}

function textOf(value: unknown): string | undefined {
  try {
    return JSON.stringify(value);
  } catch (error) {
    throw new HostError("value_refused", `the value is not JSON: ${messageOf(error)}`);
  }
}
