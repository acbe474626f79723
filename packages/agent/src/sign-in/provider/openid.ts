/**
 * The OpenID Connect client: discovery, the code flow with PKCE, and refresh tokens
 * (https://openid.net/specs/openid-connect-core-1_0.html).
 */
import type { Delegation } from "@arctic/core/access";
import { messageOf } from "@arctic/core/internal/base";
import type {
  ClientAuth,
  Configuration,
  ServerMetadata,
  TokenEndpointResponse,
  TokenEndpointResponseHelpers,
} from "openid-client";
import type { Clock } from "../../base/host/clock.ts";
import {
  authorizationParameters,
  type Claims,
  checkOverage,
  checkTimes,
  type Identity,
  identityFrom,
  missingClaims,
} from "./claims.ts";
import { errorCodeFrom, ProviderFailure, withoutSecrets } from "./failure.ts";
import { type BodyListener, requestProvider } from "./request.ts";

/** The random values that tie a callback to the sign-in that began it. */
export interface Attempt {
  readonly state: string;
  readonly nonce: string;
  readonly verifier: string;
  readonly redirectUri: string;
  /** True if the provider should ask for the account, even if it has a session. */
  readonly choosesAccount?: boolean;
}

export interface SignedIn {
  readonly identity: Identity;
  readonly refreshToken: string | undefined;
}

type Library = typeof import("./library.ts");
type Tokens = TokenEndpointResponse & TokenEndpointResponseHelpers;

const TIMEOUT_S = 10;

/** Returns the provider's metadata. Rejects with ProviderFailure. */
export async function discover(issuer: string): Promise<ServerMetadata> {
  const metadata = await fetchMetadata(issuer).catch((error: unknown) => {
    const { cause } = error as Error;
    const reason = cause instanceof Response && cause.status !== 200 ? `HTTP ${cause.status}` : messageOf(error);
    throw failureIn(error) ?? new ProviderFailure({ cause: "not_a_provider", error: reason });
  });
  if (metadata.issuer !== issuer)
    throw new ProviderFailure({
      cause: "issuer_differs",
      issuer: metadata.issuer.replace(/[^!-~]/g, "").slice(0, 256),
    });
  for (const field of ["authorization_endpoint", "token_endpoint", "jwks_uri"] as const)
    if (!URL.canParse(metadata[field] ?? ""))
      throw new ProviderFailure({ cause: "not_a_provider", error: `no ${field}` });
  return metadata;
}

async function fetchMetadata(issuer: string): Promise<ServerMetadata> {
  const openid = await import("./library.ts");
  // Given the document's own address, openid-client leaves the comparison of the issuers to the caller.
  const url = new URL(`${issuer.replace(/\/$/, "")}/.well-known/openid-configuration`);
  const options = {
    [openid.customFetch]: requestProvider,
    timeout: TIMEOUT_S,
    execute: [openid.allowInsecureRequests],
  };
  return (await openid.discovery(url, "discovery", undefined, undefined, options)).serverMetadata();
}

/** A client of a discovered provider. Its methods reject with ProviderFailure. */
export class OpenIdClient {
  readonly #library: Library;
  /** One for each way to send the secret. */
  readonly #configurations: readonly Configuration[];
  /** The one that the provider has last accepted. */
  #configuration: Configuration;
  readonly #keys: ReturnType<Library["createRemoteJWKSet"]>;
  readonly #hasUserinfo: boolean;
  readonly #secret: string | undefined;
  readonly #clock: Clock;
  /** The running renewals, by the refresh token that each has sent. */
  readonly #listenerByToken = new Map<string, BodyListener>();

  static async create(
    metadata: ServerMetadata,
    clientId: string,
    secret: string | undefined,
    clock: Clock,
  ): Promise<OpenIdClient> {
    return new OpenIdClient(await import("./library.ts"), metadata, clientId, secret, clock);
  }

  private constructor(
    openid: Library,
    metadata: ServerMetadata,
    clientId: string,
    secret: string | undefined,
    clock: Clock,
  ) {
    const { supportsPKCE: _, ...server } = metadata as ServerMetadata & { supportsPKCE?: unknown };
    // `checkTimes` checks a token's dates instead, with the agent's clock and a cause of its own.
    const client = { [openid.clockTolerance]: Number.MAX_SAFE_INTEGER };
    this.#configurations = authenticationsFor(openid, metadata, secret).map((authentication) => {
      const configuration = new openid.Configuration(server, clientId, client, authentication);
      configuration[openid.customFetch] = (address, outgoing) => {
        const token = outgoing.body instanceof URLSearchParams ? outgoing.body.get("refresh_token") : null;
        return requestProvider(address, outgoing, token === null ? undefined : this.#listenerByToken.get(token));
      };
      configuration.timeout = TIMEOUT_S;
      if (metadata.issuer.startsWith("http:")) openid.allowInsecureRequests(configuration);
      return configuration;
    });
    this.#configuration = this.#configurations[0] as Configuration;
    // Tokens come only from the provider, so an unknown key may cause a new request at once.
    this.#keys = openid.createRemoteJWKSet(new URL(metadata.jwks_uri ?? ""), {
      [openid.keysFetch]: requestProvider,
      cooldownDuration: 0,
    });
    this.#hasUserinfo = metadata.userinfo_endpoint !== undefined;
    this.#library = openid;
    this.#secret = secret;
    this.#clock = clock;
  }

  /** Returns the address at which the person signs in. */
  async authorizationUrl(
    delegation: Delegation,
    { state, nonce, verifier, redirectUri, choosesAccount }: Attempt,
  ): Promise<string> {
    const code_challenge = await this.#library.calculatePKCECodeChallenge(verifier);
    const proof = { state, nonce, code_challenge, code_challenge_method: "S256", redirect_uri: redirectUri };
    return this.#translated(undefined, async () => {
      const parameters = { ...authorizationParameters(delegation, choosesAccount), ...proof };
      return this.#library.buildAuthorizationUrl(this.#configuration, parameters).href;
    });
  }

  /** Redeems the code in a callback's query. */
  redeem(delegation: Delegation, attempt: Attempt, query: URLSearchParams): Promise<SignedIn> {
    return this.#translated(query.get("code"), async () => {
      const tokens = await this.#authenticated((configuration) =>
        this.#library.authorizationCodeGrant(configuration, new URL(`${attempt.redirectUri}?${query}`), {
          expectedState: attempt.state,
          expectedNonce: attempt.nonce,
          pkceCodeVerifier: attempt.verifier,
        }),
      );
      const identity = identityFrom(delegation, await this.#claimsOf(delegation, tokens));
      return { identity, refreshToken: tokens.refresh_token };
    });
  }

  /**
   * Asks the provider about a person again. Returns undefined if the provider accepts the token, but has no claims to give.
   * @param onRotated gets the token that replaces `refreshToken`, even if the renewal then fails
   */
  renew(
    delegation: Delegation,
    refreshToken: string,
    onRotated: (next: string) => void,
  ): Promise<Identity | undefined> {
    return this.#translated(refreshToken, async () => {
      const tokens = await this.#refresh(refreshToken, onRotated);
      const claims = await this.#claimsOf(delegation, tokens);
      return claims.sub === undefined ? undefined : identityFrom(delegation, claims);
    });
  }

  /**
   * Takes the next refresh token from the raw reply. The library returns no part of a reply that fails one of its checks,
   * but the provider has already spent the old token.
   */
  async #refresh(refreshToken: string, onRotated: (next: string) => void): Promise<Tokens> {
    let next = refreshToken;
    this.#listenerByToken.set(refreshToken, (body) => {
      next = refreshTokenIn(body) ?? refreshToken;
    });
    try {
      return await this.#authenticated((configuration) => this.#library.refreshTokenGrant(configuration, refreshToken));
    } finally {
      this.#listenerByToken.delete(refreshToken);
      if (next !== refreshToken) onRotated(next);
    }
  }

  /** A provider may list both ways to send the secret, but allow a client only one. It spends no grant of a refused client. */
  async #authenticated(grant: (configuration: Configuration) => Promise<Tokens>): Promise<Tokens> {
    const usual = this.#configuration;
    try {
      return await grant(usual);
    } catch (error) {
      const other = this.#configurations.find((one) => one !== usual);
      if (other === undefined || refusalFacts(this.#library, error)?.cause !== "client_refused") throw error;
      const tokens = await grant(other);
      this.#configuration = other;
      return tokens;
    }
  }

  /** A MAC needs a secret as long as its hash, and the client as the only audience (OpenID Connect Core 3.1.3.7, 10.1 and 16.19). */
  async #verify(idToken: string, { aud }: Claims): Promise<void> {
    await this.#library.compactVerify(idToken, async (header, token) => {
      if (!header.alg.startsWith("HS")) return this.#keys(header, token);
      const key = new TextEncoder().encode(this.#secret);
      const leastBytes = Number(header.alg.slice(2)) / 8;
      if (key.length >= leastBytes && [aud].flat().length === 1) return key;
      throw new Error(
        `${header.alg} needs a client secret of at least ${leastBytes} characters, and a single audience`,
      );
    });
  }

  /** Returns the claims of the ID token. The userinfo endpoint supplies the claims that the token lacks. */
  async #claimsOf(delegation: Delegation, tokens: Tokens): Promise<Claims> {
    const signed = tokens.claims();
    if (signed !== undefined) {
      await this.#verify(tokens.id_token ?? "", signed);
      checkTimes(signed, this.#clock.now());
      checkOverage(delegation, signed);
    }
    const isComplete =
      signed !== undefined &&
      missingClaims(delegation, signed).length === 0 &&
      identityFrom(delegation, signed).name !== undefined;
    if (isComplete || !this.#hasUserinfo) return signed ?? {};
    const subject = signed?.sub ?? this.#library.skipSubjectCheck;
    try {
      return { ...(await this.#library.fetchUserInfo(this.#configuration, tokens.access_token, subject)), ...signed };
    } catch (error) {
      // AD FS refuses its own access tokens there.
      if (signed !== undefined && refusalFacts(this.#library, error) !== undefined) return signed;
      throw error;
    }
  }

  /** @param grant the code or the token that `action` sends */
  async #translated<T>(grant: string | null | undefined, action: () => Promise<T>): Promise<T> {
    try {
      return await action();
    } catch (error) {
      const known = failureIn(error);
      if (known !== undefined) throw known;
      const hidden = (text: string): string => withoutSecrets(text, [grant, this.#secret]);
      const { cause, error_description = "" } = error as Error & { error_description?: unknown };
      const refusal = refusalFacts(this.#library, error);
      if (refusal !== undefined) throw new ProviderFailure(refusal, hidden(String(error_description)));
      const reason =
        cause instanceof Response ? `HTTP ${cause.status}` : messageOf(cause instanceof Error ? cause : error);
      throw new ProviderFailure({ cause: "reply_invalid", error: hidden(reason) });
    }
  }
}

/** Prefers the secret in the body, because providers disagree on how to decode it from a header. */
function authenticationsFor(openid: Library, metadata: ServerMetadata, secret: string | undefined): ClientAuth[] {
  if (secret === undefined) return [openid.None()];
  const methods = metadata.token_endpoint_auth_methods_supported;
  if (!methods?.includes("client_secret_post")) return [openid.ClientSecretBasic(secret)];
  const others = methods.includes("client_secret_basic") ? [openid.ClientSecretBasic(secret)] : [];
  return [openid.ClientSecretPost(secret), ...others];
}

/** RFC 6749 section 5.1. */
function refreshTokenIn(body: Buffer): string | undefined {
  try {
    // Like `Response.json`, the decoder drops a byte order mark.
    const token: unknown = JSON.parse(new TextDecoder().decode(body)).refresh_token;
    return typeof token === "string" && token !== "" ? token : undefined;
  } catch {
    // The library reports the malformed reply.
    return undefined;
  }
}

/** RFC 6749 section 5.2. Some providers send only the status. Returns undefined for any other error. */
function refusalFacts(openid: Library, thrown: unknown): ProviderFailure["facts"] | undefined {
  if (!(thrown instanceof openid.ResponseBodyError)) {
    const { cause } = thrown as Error;
    if (!(cause instanceof Response) || ![400, 401, 403].includes(cause.status)) return undefined;
    return { cause: cause.status === 400 ? "request_refused" : "client_refused", error: `HTTP ${cause.status}` };
  }
  const error = errorCodeFrom(thrown.error);
  if (error === "server_error" || error === "temporarily_unavailable") return { cause: "unreachable", error };
  if (error === "invalid_grant") return { cause: "grant_refused" };
  return {
    cause: error === "invalid_client" || error === "unauthorized_client" ? "client_refused" : "request_refused",
    error,
  };
}

/** Finds the failure of `requestProvider`, which the libraries may wrap. */
function failureIn(error: unknown): ProviderFailure | undefined {
  if (error instanceof ProviderFailure) return error;
  return error instanceof Error ? failureIn(error.cause) : undefined;
}
