interface SignedIn {
  readonly session: { readonly scopes: readonly string[] };
}

/** Whether the operator who is signed in has the scope. */
export function hasScope({ session }: SignedIn, scope: string): boolean {
  return session.scopes.includes("admin") || session.scopes.includes(scope);
}
