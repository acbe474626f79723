import type { Millis } from "@arctic/core";
import type { Delegation } from "@arctic/core/access";
import type { Clock } from "../../base/host/clock.ts";
import type { Log } from "../../base/host/log.ts";
import { ProviderFailure } from "../provider/failure.ts";
import { asFailure, type Provider } from "../provider/provider.ts";
import type { Directory } from "./directory.ts";
import { isDue, isRenewed, mayRetryRefused, type Renewal, renewalIntervalMs } from "./leases.ts";

export interface RenewerParts {
  readonly directory: Directory;
  readonly provider: Provider;
  readonly delegation: () => Delegation;
  readonly clock: Clock;
  readonly log: Log;
}

const CONCURRENT_REQUESTS = 16;
/** A renewal takes less CPU time in a larger round. */
const LONGEST_PAUSE_MS = 10_000;
const LONGEST_RETRY_MS = 30_000;
/** A round starts no request after this time, so that a slow provider does not delay the common lease. */
const ROUND_MS = 5_000;
/** A round also ends after this many failures, to spare a failing provider. The next round begins with other people. */
const FAILURES_PER_ROUND = 16;

/** Renews people's leases with their refresh tokens, in rounds. */
export class Renewer {
  readonly #parts: RenewerParts;
  /** The people whose last renewal has failed, with the token that they had afterwards. */
  readonly #failedById = new Map<string, { failure: ProviderFailure; atMs: number; token: string | undefined }>();
  /** When the provider last answered about each person. */
  readonly #answeredAtById = new Map<string, Millis>();
  #probedAtMs: number | undefined;
  #isStopping = false;
  #isStopped = false;

  constructor(parts: RenewerParts) {
    this.#parts = parts;
  }

  /** The pause between two rounds. */
  get pauseMs(): number {
    return Math.min(LONGEST_PAUSE_MS, renewalIntervalMs(this.#parts.delegation().lease_seconds) / 5);
  }

  /** Why sign-ins or renewals fail, if they do. */
  get failure(): ProviderFailure | undefined {
    return this.#parts.provider.failure ?? this.#failedById.values().next().value?.failure;
  }

  /** Lets the next round retry all that has failed. */
  retry(): void {
    this.#failedById.clear();
  }

  /** Starts no more requests. The running requests still store their tokens. */
  drain(): void {
    this.#isStopping = true;
  }

  /** Also ignores the answers to running requests. */
  stop(): void {
    this.#isStopping = true;
    this.#isStopped = true;
  }

  /** Renews the leases that are due, and publishes the result. Rejects if the disk fails. */
  async round(): Promise<void> {
    const { directory, provider, delegation, clock } = this.#parts;
    const { lease_seconds } = delegation();
    const startedAtMs = clock.elapsedMs();
    const retryFromMs = startedAtMs - Math.min(LONGEST_RETRY_MS, renewalIntervalMs(lease_seconds) / 2);
    const isFailing = provider.failure !== undefined && !provider.isPaused;
    if (this.#probedAtMs === undefined || (isFailing && this.#probedAtMs <= retryFromMs)) {
      this.#probedAtMs = startedAtMs;
      await provider.probe();
      if (this.#isStopping) return;
    }
    const renewable = new Map(directory.renewable());
    for (const [id, { token }] of this.#failedById)
      if (renewable.get(id)?.refreshToken !== token) this.#failedById.delete(id);
    for (const id of this.#answeredAtById.keys()) if (!renewable.has(id)) this.#answeredAtById.delete(id);
    const now = clock.now();
    const needsAnswer = (id: string, renewal: Renewal): boolean => {
      if (isRenewed(renewal)) return isDue(id, renewal, lease_seconds, now);
      const renewedAt = this.#answeredAtById.get(id) ?? renewal.renewedAt;
      return isDue(id, { ...renewal, renewedAt }, lease_seconds, now) && mayRetryRefused(renewal, renewedAt, now);
    };
    const triedAtMs = (id: string): number => this.#failedById.get(id)?.atMs ?? Number.MIN_SAFE_INTEGER;
    const overruled = directory.overruled();
    const queue = [...renewable]
      .filter(([id, renewal]) => (overruled.has(id) || needsAnswer(id, renewal)) && triedAtMs(id) <= retryFromMs)
      .map(([id]) => id)
      .sort((a, b) => triedAtMs(b) - triedAtMs(a));
    const endsAtMs = clock.elapsedMs() + ROUND_MS;
    let failures = 0;
    const mayContinue = (): boolean =>
      !this.#isStopping && !provider.isPaused && failures < FAILURES_PER_ROUND && clock.elapsedMs() < endsAtMs;
    const work = async (): Promise<void> => {
      for (let id = queue.pop(); id !== undefined && mayContinue(); id = queue.pop()) {
        await this.#renew(id);
        if (this.#failedById.has(id)) failures += 1;
      }
    };
    const results = await Promise.allSettled(Array.from({ length: Math.min(CONCURRENT_REQUESTS, queue.length) }, work));
    await this.#compareWithColleague(startedAtMs);
    if (!this.#isStopped) directory.publish();
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }

  /** A refusal that blames the client is about the person after all, if the provider renews somebody else meanwhile. */
  async #compareWithColleague(sinceMs: number): Promise<void> {
    const { directory } = this.#parts;
    const doubtful = [...this.#failedById].filter(
      ([, { failure, atMs }]) => failure.facts.cause === "client_refused" && atMs >= sinceMs,
    );
    if (doubtful.length === 0 || this.#isStopping || this.#parts.provider.isPaused) return;
    const [colleague] =
      directory.renewable().find(([id, renewal]) => isRenewed(renewal) && !this.#failedById.has(id)) ?? [];
    if (colleague === undefined) return;
    await this.#renew(colleague);
    if (this.#isStopping || this.#failedById.has(colleague)) return;
    await Promise.all(doubtful.map(([id]) => this.#renew(id, true)));
  }

  async #renew(id: string, isClientAccepted = false): Promise<void> {
    const { directory, provider, delegation, clock } = this.#parts;
    let token = directory.renewalOf(id)?.refreshToken;
    if (token === undefined) return;
    // A sign-in may replace the token while the provider answers. The answer is then outdated.
    const isCurrent = (): boolean => !this.#isStopped && directory.renewalOf(id)?.refreshToken === token;
    const keep = (next: string): void => {
      if (!isCurrent()) return;
      token = next;
      directory.rotateToken(id, next);
    };
    const answer = await provider.renew(delegation(), token, keep).catch(asFailure);
    if (!isCurrent()) return;
    if (answer instanceof ProviderFailure) {
      const { cause } = answer.facts;
      const isAboutPerson =
        cause === "client_refused"
          ? isClientAccepted || !isRenewed(directory.renewalOf(id))
          : cause === "grant_refused" || cause === "request_refused";
      if (!isAboutPerson) return this.#failed(id, answer, token);
    } else if (answer !== undefined && answer.id !== id)
      return this.#failed(id, new ProviderFailure({ cause: "reply_invalid", error: "another subject" }), token);
    this.#failedById.delete(id);
    this.#answeredAtById.set(id, clock.now());
    if (answer instanceof ProviderFailure) directory.endLease(id, answer.message, token);
    else directory.confirm(id, answer, token);
  }

  #failed(id: string, failure: ProviderFailure, token: string): void {
    const { clock, log } = this.#parts;
    // In an outage, one line stands for all people.
    const isNew = ![...this.#failedById.values()].some((one) => one.failure.facts.cause === failure.facts.cause);
    log[isNew ? "warn" : "debug"]("sign_in.renewal_failed", { person: id, reason: failure.message });
    this.#failedById.set(id, { failure, atMs: clock.elapsedMs(), token });
  }
}
