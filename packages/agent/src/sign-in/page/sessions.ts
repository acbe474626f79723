/** The unfinished sign-ins and the sessions of the page. They live in memory, so a restart signs people out of the page, but ends no lease. */

import { randomBytes } from "node:crypto";
import type { SignInTest } from "@arctic/client/schema";
import type { Clock } from "../../base/host/clock.ts";
import type { Attempt } from "../provider/openid.ts";
import { SignInRefusal } from "../refusal.ts";

export interface BrowserSession {
  readonly id: string;
  readonly personId: string;
  readonly csrfToken: string;
  readonly endsAtMs: number;
}

interface Pending extends Attempt {
  /** Present if an operator is trying the sign-in. */
  readonly test: SignInTest | undefined;
  /** The cookie of the browser that began the sign-in. */
  readonly browser: string;
  readonly source: string;
  readonly endsAtMs: number;
}

export const SIGN_IN_SECONDS = 600;
export const SESSION_SECONDS = 3_600;
const MAX_PENDING = 5_000;
const MAX_PENDING_PER_SOURCE = 100;
const MAX_SESSIONS_PER_PERSON = 8;

/** Returns 256 random bits in base64url. */
export function randomToken(): string {
  return randomBytes(32).toString("base64url");
}

export class Sessions {
  readonly #clock: Clock;
  /** Both maps list the oldest first. */
  readonly #pendingByState = new Map<string, Pending>();
  readonly #sessionById = new Map<string, BrowserSession>();
  /** When the latest session of each person ends. */
  readonly #latestByPerson = new Map<string, { readonly endsAtMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Begins a sign-in. Throws SignInRefusal if too many are unfinished. */
  begin(browser: string, source: string, redirectUri: string, test?: SignInTest): Attempt {
    const all = this.#unexpired(this.#pendingByState);
    const fromSource = [...all.values()].filter((one) => one.source === source).length;
    if (all.size >= MAX_PENDING || fromSource >= MAX_PENDING_PER_SOURCE)
      throw new SignInRefusal(
        "too_many_sign_ins",
        `${all.size} sign-ins are unfinished, ${fromSource} of them from this address`,
      );
    const attempt = { state: randomToken(), nonce: randomToken(), verifier: randomToken(), redirectUri };
    all.set(attempt.state, {
      ...attempt,
      test,
      browser,
      source,
      endsAtMs: this.#clock.elapsedMs() + SIGN_IN_SECONDS * 1000,
    });
    return attempt;
  }

  /** Ends a sign-in, so that its state works only once. Throws SignInRefusal unless this browser began it. */
  finish(state: string, browser: string | undefined): Pending {
    const pending = this.#unexpired(this.#pendingByState).get(state);
    if (pending === undefined) throw new SignInRefusal("sign_in_expired", "the state is unknown, used or expired");
    this.#pendingByState.delete(state);
    if (pending.browser !== browser)
      throw new SignInRefusal(
        "sign_in_expired",
        "the sign-in began in another browser, or at another address of the page",
      );
    return pending;
  }

  open(personId: string): BrowserSession {
    const own = [...this.#unexpired(this.#sessionById).values()].filter((one) => one.personId === personId);
    for (const { id } of own.slice(0, 1 - MAX_SESSIONS_PER_PERSON)) this.close(id);
    const endsAtMs = this.#clock.elapsedMs() + SESSION_SECONDS * 1000;
    const session = { id: randomToken(), personId, csrfToken: randomToken(), endsAtMs };
    this.#sessionById.set(session.id, session);
    this.#unexpired(this.#latestByPerson).delete(personId);
    this.#latestByPerson.set(personId, session);
    return session;
  }

  find(id: string | undefined): BrowserSession | undefined {
    return this.#unexpired(this.#sessionById).get(id ?? "");
  }

  close(id: string): void {
    this.#sessionById.delete(id);
  }

  /** Whether the person has signed in so recently that a session may still be open. */
  isRecent(personId: string): boolean {
    return this.#unexpired(this.#latestByPerson).has(personId);
  }

  #unexpired<T extends { readonly endsAtMs: number }>(entries: Map<string, T>): Map<string, T> {
    for (const [key, { endsAtMs }] of entries) {
      if (endsAtMs > this.#clock.elapsedMs()) break;
      entries.delete(key);
    }
    return entries;
  }
}
