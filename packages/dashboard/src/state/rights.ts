import type { State } from "./cluster.ts";

/** Whether the operator who is signed in has the scope. */
export function hasScope({ session }: Pick<State, "session">, scope: string): boolean {
  return session.scopes.includes("admin") || session.scopes.includes(scope);
}
