/** Whether an agent has refused a request for a field that it does not know, by the `details` of its refusal. */
export function isUnknownField(details: unknown): boolean {
  const { issues = [] } = (details ?? {}) as { readonly issues?: readonly { path: string; code?: string }[] };
  // Agents before 0.4 give no code. They complain of a whole object only for this reason.
  return issues.some(({ path, code }) =>
    code === undefined ? /^body(\.routes\.\d+)?$/.test(path) : code === "unrecognized_keys",
  );
}
