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

/**
 * Returns the schema's output for a value, or the reason why the schema rejects it. Does not throw, because the value
 * may come from another node.
 */
export function validate(
  schema: StandardSchemaV1,
  value: unknown,
): { readonly value: unknown } | { readonly complaint: string } {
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
  const complaints = result.issues.map(({ message, path = [] }) => {
    const place = path.map((step) => String(typeof step === "object" ? step.key : step)).join(".");
    return place === "" ? message : `${place}: ${message}`;
  });
  return { complaint: complaints.join("; ") };
}

function textOf(value: unknown): string | undefined {
  try {
    return JSON.stringify(value);
  } catch (error) {
    throw new HostError("value_refused", `the value is not JSON: ${messageOf(error)}`);
  }
}
