/** Lets a program write back a resource that it has read, although the agent refuses the fields that only replies have. */

interface Shaped {
  readonly shape: object;
}

/**
 * Returns the body of a `PUT` without the fields that only its reply has. All other fields stay, so that the agent
 * still refuses a misspelt field, or a new `name` for a resource that cannot be renamed.
 * @param name the name in the request's path
 */
export function withoutReadOnlyFields<Body extends object>(
  { body: input, reply }: { readonly body: Shaped; readonly reply: Shaped },
  body: Body,
  name?: string,
): Body {
  const isReadOnly = ([field, value]: [string, unknown]) =>
    Object.hasOwn(reply.shape, field) && !Object.hasOwn(input.shape, field) && (field !== "name" || value === name);
  return Object.fromEntries(Object.entries(body).filter((entry) => !isReadOnly(entry))) as Body;
}
