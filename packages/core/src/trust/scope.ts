/**
 * A client's rights. `admin` includes all others. `peers.own` lets a client admit peers that agree to belong to the
 * client, and revoke those peers.
 */
export const SCOPES = [
  "admin",
  "peers.read",
  "peers.write",
  "peers.own",
  "services.read",
  "services.write",
  "credentials.read",
  "credentials.write",
  "access.read",
  "access.write",
] as const;
/** The short name of a scope. */
export type Scope = (typeof SCOPES)[number];

/** Named sets of scopes. A viewer reads and diagnoses. An operator also changes everything except clients. */
export const ROLES = {
  viewer: ["peers.read", "services.read", "credentials.read", "access.read"],
  // A spread would keep this table in bundles that do not use it.
  operator: [
    "peers.read",
    "services.read",
    "credentials.read",
    "access.read",
    "peers.write",
    "services.write",
    "access.write",
  ],
  admin: ["admin"],
} as const;

const PREFIX = "urn:tillered:arctic:";

/** The full name, as credentials and tokens carry it. */
export function scopeName(scope: Scope): string {
  return PREFIX + scope;
}

/** The scope with this full or short name. */
export function parseScope(text: string): Scope | undefined {
  const short = text.startsWith(PREFIX) ? text.slice(PREFIX.length) : text;
  return SCOPES.find((scope) => scope === short);
}

/** The scopes that a credential names. Ignores names that this version does not know. */
export function parseScopes(texts: readonly string[]): readonly Scope[] {
  return texts.flatMap((text) => parseScope(text) ?? []);
}

/** True if the scopes `held` include the scope `asked`. */
export function includesScope(held: readonly Scope[], asked: Scope): boolean {
  return held.includes("admin") || held.includes(asked);
}
