import type { Delegation } from "@arctic/core/access";
import { messageOf } from "@arctic/core/internal/base";
import type { Clock } from "../../base/host/clock.ts";
import type { IssuerCheck, ProviderClient } from "../../peer/sign-in-control.ts";
import type { Identity } from "./claims.ts";
import { ProviderFailure } from "./failure.ts";
import { type Attempt, discover, OpenIdClient, type SignedIn } from "./openid.ts";

const REDISCOVER_MS = 3_600_000;
/** Requests within this time share a failed discovery, so that visitors cannot flood the provider through the gateway. */
const FAILURE_KEPT_MS = 1_000;
/** The failures that affect everybody. A visitor can provoke the others with a made-up callback. */
const GENERAL_CAUSES = ["unreachable", "certificate_untrusted", "insecure", "clock_skew"];
/** A successful discovery says nothing about these failures. */
const TOKEN_CAUSES = ["client_refused", "clock_skew"];

/** Runs discovery from this host. */
export async function checkIssuer(issuer: string): Promise<IssuerCheck> {
  try {
    const { scopes_supported, grant_types_supported } = await discover(issuer);
    return { ok: true, scopes_supported, grant_types_supported };
  } catch (error) {
    return { ok: false, fault: asFailure(error).fault };
  }
}

export function asFailure(error: unknown): ProviderFailure {
  return error instanceof ProviderFailure
    ? error
    : new ProviderFailure({ cause: "reply_invalid", error: messageOf(error) });
}

/** The delegation's provider. Discovers it when necessary, and remembers whether it works. Requests reject with ProviderFailure. */
export class Provider {
  readonly #client: ProviderClient;
  readonly #secret: () => string | undefined;
  readonly #clock: Clock;
  #discovery: { readonly client: Promise<OpenIdClient>; untilMs: number } | undefined;
  /** The latest failure that affects everybody. Undefined once the provider works again. */
  failure: ProviderFailure | undefined;
  hasAnswered = false;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(client: ProviderClient, secret: () => string | undefined, clock: Clock) {
    this.#client = client;
    this.#secret = secret;
    this.#clock = clock;
  }

  /** True while the provider has asked for a pause. Sign-ins ignore it, because a person waits for them. */
  get isPaused(): boolean {
    return this.#clock.elapsedMs() < this.#pausedUntilMs;
  }

  /** Discovers the provider again, and uses the current secret from now on. */
  async probe(): Promise<void> {
    this.#discovery = undefined;
    await this.#discovered().catch(() => undefined);
  }

  async authorizationUrl(delegation: Delegation, attempt: Attempt): Promise<string> {
    return (await this.#discovered()).authorizationUrl(delegation, attempt);
  }

  redeem(delegation: Delegation, attempt: Attempt, query: URLSearchParams): Promise<SignedIn> {
    return this.#watched((client) => client.redeem(delegation, attempt, query), [...GENERAL_CAUSES, "client_refused"]);
  }

  renew(delegation: Delegation, token: string, onRotated: (next: string) => void): Promise<Identity | undefined> {
    return this.#watched((client) => client.renew(delegation, token, onRotated), GENERAL_CAUSES);
  }

  async #watched<T>(request: (client: OpenIdClient) => Promise<T>, generalCauses: readonly string[]): Promise<T> {
    const client = await this.#discovered();
    try {
      const result = await request(client);
      this.failure = undefined;
      return result;
    } catch (error) {
      const failure = this.#noted(error);
      if (generalCauses.includes(failure.facts.cause)) this.failure = failure;
      throw failure;
    }
  }

  #discovered(): Promise<OpenIdClient> {
    if (this.#discovery !== undefined && this.#clock.elapsedMs() < this.#discovery.untilMs)
      return this.#discovery.client;
    const discovery = { client: this.#discover(), untilMs: this.#clock.elapsedMs() + REDISCOVER_MS };
    discovery.client.catch(() => {
      discovery.untilMs = this.#clock.elapsedMs() + FAILURE_KEPT_MS;
    });
    this.#discovery = discovery;
    return discovery.client;
  }

  async #discover(): Promise<OpenIdClient> {
    try {
      const metadata = await discover(this.#client.issuer);
      this.hasAnswered = true;
      if (!TOKEN_CAUSES.includes(this.failure?.facts.cause ?? "")) this.failure = undefined;
      return await OpenIdClient.create(metadata, this.#client.client_id, this.#secret(), this.#clock);
    } catch (error) {
      this.failure = this.#noted(error);
      throw this.failure;
    }
  }

  #noted(error: unknown): ProviderFailure {
    const failure = asFailure(error);
    if (failure.retryAfterMs !== undefined)
      this.#pausedUntilMs = Math.max(this.#pausedUntilMs, this.#clock.elapsedMs() + failure.retryAfterMs);
    return failure;
  }
}
