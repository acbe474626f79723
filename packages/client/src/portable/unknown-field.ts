/** Whether the `details` of a refusal say that the agent does not know a field of the request, as an older agent may not. */
export function isUnknownField(details: unknown): boolean {
  const { issues = [] } = (details ?? {}) as { readonly issues?: readonly { readonly code?: string }[] };
  return issues.some(({ code }) => code === "unrecognized_keys");
}
