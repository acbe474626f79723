/**
 * Serves agents of 0.2 to 0.4, which refuse the fields of requests that later releases added. Also runs in a browser.
 */

/** Whether the `details` of a refusal say that the agent does not know a field of the request. */
export function isUnknownField(details: unknown): boolean {
  const { issues = [] } = (details ?? {}) as { readonly issues?: readonly { path: string; code?: string }[] };
  // Agents before 0.4 send no code. They report an issue with a whole object only for an unknown field.
  return issues.some(({ path, code }) =>
    code === undefined ? /^body(\.routes\.\d+)?$/.test(path) : code === "unrecognized_keys",
  );
}
