/** Checks the application's values with its own schemas. See https://standardschema.dev. */
import type { JsonValue } from "@arctic/core";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { HostError } from "./host-error.ts";

/**
 * A copy of a value as JSON, after the check that every reader will make of that JSON. Throws HostError if the schema refuses it.
 */
export function checkedJson(schema: StandardSchemaV1, input: unknown): JsonValue {
  const text = textOf(input);
  // The schema gets a copy of its own, because it may change what it checks.
  const result = validate(schema, text === undefined ? undefined : JSON.parse(text));
  if ("complaint" in result) throw new HostError("value_refused", result.complaint);
  if (text === undefined) throw new HostError("value_refused", "the value is undefined");
  return JSON.parse(text);
}

/** The value as the schema returns it, or the reason why the schema refuses it. Never throws, because others choose the value. */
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
    throw new HostError("value_refused", `the value is not JSON: ${error instanceof Error ? error.message : error}`);
  }
}
