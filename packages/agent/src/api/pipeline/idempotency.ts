import { hideSecrets } from "@arctic/client/portable";
import { requestDigest } from "@arctic/client/signing";
import { Refusal } from "@arctic/controlplane/agent";
import type { Millis } from "@arctic/core";
import { StoreError } from "@arctic/core/host";
import type { Clock } from "../../base/host/clock.ts";
import type { JournalEntry, JournalingStore } from "../../storage/store/idempotency-journal.ts";
import type { StoreChange, StoredOutcome } from "../../storage/store/store.ts";
import type { Answer, RequestHeaders } from "../http/message.ts";

/** Identifies a request of a caller. A repeated request gets the first answer and is not carried out again. */
export interface RequestName {
  /** Each caller has its own ids. */
  readonly caller: string;
  readonly id: string;
  readonly method: string;
  /** Includes the query. */
  readonly path: string;
  readonly body: Uint8Array;
}

export interface OutcomeOnce {
  readonly answer: Answer;
  /** True if the request was carried out before, or is still in progress. */
  readonly isRepeat: boolean;
}

interface CachedOutcome {
  /** The digest of the method, path and body. */
  readonly digest: string;
  readonly outcome: Promise<Answer>;
  /** Milliseconds since the epoch. */
  readonly at: Millis;
}

const REMEMBERED_MS = 24 * 3_600_000;
const REMEMBERED = 1024;
/** Longer answers are not stored on disk. */
const STORED_CHARS = 8192;

/**
 * Remembers the outcomes of writes by their ids, for a day and across restarts. Refused writes changed nothing, so they
 * are forgotten and the same id may try again. A repeated request waits if the first one still runs.
 */
export class Outcomes {
  readonly #clock: Clock;
  readonly #store: JournalingStore;
  readonly #cachedByName = new Map<string, CachedOutcome>();

  constructor(clock: Clock, store: JournalingStore, storedOutcomes: readonly StoredOutcome[]) {
    this.#clock = clock;
    this.#store = store;
    for (const stored of storedOutcomes) this.#cachedByName.set(stored.key, cachedFrom(stored));
  }

  /** Runs `work` at most once for each name. Throws Refusal if the id belongs to another request. */
  async once(name: RequestName, work: () => Promise<Answer>): Promise<OutcomeOnce> {
    const key = `${name.caller} ${name.id}`;
    const digest = requestDigest(name.method, name.path, name.body);
    const at = this.#clock.now();
    this.#forgetOld(at);
    const cached = this.#cachedByName.get(key);
    if (cached !== undefined && cached.digest !== digest)
      throw new Refusal("CONFLICT", "Idempotency-Key: another request has used this id; use a new one");
    if (cached !== undefined) return { answer: await cached.outcome, isRepeat: true };
    const entry: JournalEntry = { outcome: { key, digest, at }, isStored: false };
    const outcome = this.#store.journaled(entry, work);
    this.#cachedByName.set(key, { digest, outcome, at });
    try {
      const answer = await outcome;
      if (answer.status >= 400) this.#forget(entry);
      else if (entry.isStored) this.#storeAnswer(entry.outcome, answer);
      return { answer, isRepeat: false };
    } catch (error) {
      this.#forget(entry);
      throw error;
    }
  }

  /** Stores the answer, unless it is too long or contains a secret. */
  #storeAnswer(outcome: StoredOutcome, { status, body, contentType }: Answer): void {
    const answer = JSON.stringify({ status, body, contentType });
    if (answer.length <= STORED_CHARS && hideSecrets(answer) === answer)
      this.#tryToStore({ outcomes: [{ ...outcome, answer }] });
  }

  #forget({ outcome, isStored }: JournalEntry): void {
    this.#cachedByName.delete(outcome.key);
    if (isStored) this.#tryToStore({ forget: [outcome.key] });
  }

  /**
   * Ignores storage errors. The write itself is already stored, and must not fail only because a retry would get a less
   * complete answer.
   */
  #tryToStore(change: Pick<StoreChange, "outcomes" | "forget">): void {
    try {
      this.#store.commit(change);
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
    }
  }

  #forgetOld(now: Millis): void {
    const forget: string[] = [];
    for (const [key, { at }] of this.#cachedByName) {
      // The oldest come first. If the clock was set back, nothing expires early.
      if (at >= now - REMEMBERED_MS && this.#cachedByName.size < REMEMBERED) break;
      this.#cachedByName.delete(key);
      forget.push(key);
    }
    if (forget.length > 0) this.#tryToStore({ forget });
  }
}

function cachedFrom({ digest, at, answer }: StoredOutcome): CachedOutcome {
  const outcome = answer === undefined ? Promise.reject(answerLost()) : Promise.resolve(JSON.parse(answer) as Answer);
  // Without a handler, an outcome that is never requested would be an unhandled rejection.
  outcome.catch(() => undefined);
  return { digest, outcome, at };
}

function answerLost(): Refusal {
  return new Refusal(
    "CONFLICT",
    "Idempotency-Key: this request was carried out before the peer restarted, and its response is lost: check whether the change was made",
  );
}

/**
 * The id of a request: `jti` of a token that was signed for this request, or else the header `Idempotency-Key`. Returns
 * `undefined` if the request has neither. Throws Refusal.
 */
export function requestIdFrom(headers: RequestHeaders, signedId?: string): string | undefined {
  const key = headers.get("idempotency-key") ?? undefined;
  checkForm("Idempotency-Key", key);
  checkForm("the token's jti", signedId);
  if (signedId === undefined || key === undefined || key === signedId) return signedId ?? key;
  throw new Refusal(
    "INVALID_REQUEST",
    "Idempotency-Key: not the id (jti) of the token that was signed for the request",
  );
}

function checkForm(what: string, id: string | undefined): void {
  if (id === undefined || /^[A-Za-z0-9_-]{16,64}$/.test(id)) return;
  throw new Refusal("INVALID_REQUEST", `${what}: not 16 to 64 letters, digits, _ and -`);
}
