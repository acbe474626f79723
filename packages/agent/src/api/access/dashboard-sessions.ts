import { createSecret, hashSecret } from "@arctic/client/signing";
import { base64urlFromBytes, type Crypto, type Millis, type OperatorKey, type Scope } from "@arctic/core";

/** An operator who is signed in with a browser. The agent signs the browser's requests with the operator's key. */
export interface DashboardSession {
  readonly operator: OperatorKey;
  /** Defaults to all scopes of the client. */
  readonly scopes: readonly Scope[] | undefined;
  readonly expiresAt: Millis;
}

const LINK_TTL_MS = 5 * 60_000;
const SESSION_TTL_MS = 12 * 3_600_000;
const MAX_ENTRIES = 100;

/** The sign-in links and sessions of this agent. They are in memory only, so they end when it stops. */
export class DashboardSessions {
  readonly #crypto: Pick<Crypto, "randomBytes">;
  /** Keyed by the SHA-256 of a link's code or a session's key, so that lookups do not leak the secret. */
  readonly #linkByHash = new Map<string, DashboardSession>();
  readonly #sessionByHash = new Map<string, DashboardSession>();

  constructor(crypto: Pick<Crypto, "randomBytes">) {
    this.#crypto = crypto;
  }

  /** Returns the code of a link that signs one browser in. */
  createLink(operator: OperatorKey, scopes: readonly Scope[] | undefined, now: Millis) {
    const code = createSecret(this.#crypto);
    const expiresAt = now + LINK_TTL_MS;
    keep(this.#linkByHash, code, { operator, scopes, expiresAt }, now);
    return { code, expiresAt };
  }

  /** Redeems a link. Returns the new session's key, or `undefined` if the code is wrong, expired or used. */
  signIn(code: string, now: Millis): { readonly key: string; readonly maxAgeSeconds: number } | undefined {
    const link = find(this.#linkByHash, code, now);
    if (link === undefined) return undefined;
    this.#linkByHash.delete(hashOf(code));
    const key = createSecret(this.#crypto);
    keep(this.#sessionByHash, key, { ...link, expiresAt: now + SESSION_TTL_MS }, now);
    return { key, maxAgeSeconds: SESSION_TTL_MS / 1000 };
  }

  find(key: string, now: Millis): DashboardSession | undefined {
    return find(this.#sessionByHash, key, now);
  }

  signOut(key: string): void {
    this.#sessionByHash.delete(hashOf(key));
  }
}

function find(byHash: Map<string, DashboardSession>, secret: string, now: Millis): DashboardSession | undefined {
  const found = byHash.get(hashOf(secret));
  return found === undefined || found.expiresAt <= now ? undefined : found;
}

/** Adds an entry. Drops expired entries, and the oldest if there are too many. */
function keep(byHash: Map<string, DashboardSession>, secret: string, session: DashboardSession, now: Millis): void {
  for (const [hash, { expiresAt }] of byHash) if (expiresAt <= now || byHash.size >= MAX_ENTRIES) byHash.delete(hash);
  byHash.set(hashOf(secret), session);
}

function hashOf(secret: string): string {
  return base64urlFromBytes(hashSecret(secret));
}
