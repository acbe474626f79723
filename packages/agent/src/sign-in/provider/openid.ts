/**
 * The OpenID Connect client: discovery, the code flow with PKCE, and refresh tokens
 * (https://openid.net/specs/openid-connect-core-1_0.html).
 */
import type { Delegation } from "@arctic/core/access";
import type {
  ClientAuth,
  Configuration,
  ResponseBodyError,
  ServerMetadata,
  TokenEndpointResponse,
  TokenEndpointResponseHelpers,
} from "openid-client";
import type { Clock } from "../../host/clock.ts";
import { messageOf } from "../../host/log.ts";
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
  readonly #configuration: Configuration;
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
    this.#configuration = new openid.Configuration(
      server,
      clientId,
      client,
      authenticationFor(openid, metadata, secret),
    );
    this.#configuration[openid.customFetch] = (address, outgoing) => {
      const token = outgoing.body instanceof URLSearchParams ? outgoing.body.get("refresh_token") : null;
      return requestProvider(address, outgoing, token === null ? undefined : this.#listenerByToken.get(token));
    };
    this.#configuration.timeout = TIMEOUT_S;
    if (metadata.issuer.startsWith("http:")) openid.allowInsecureRequests(this.#configuration);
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
  async authorizationUrl(delegation: Delegation, { state, nonce, verifier, redirectUri }: Attempt): Promise<string> {
    const code_challenge = await this.#library.calculatePKCECodeChallenge(verifier);
    const proof = { state, nonce, code_challenge, code_challenge_method: "S256", redirect_uri: redirectUri };
    return this.#translated(undefined, async () => {
      const parameters = { ...authorizationParameters(delegation), ...proof };
      return this.#library.buildAuthorizationUrl(this.#configuration, parameters).href;
    });
  }

  /** Redeems the code in a callback's query. */
  redeem(delegation: Delegation, attempt: Attempt, query: URLSearchParams): Promise<SignedIn> {
    return this.#translated(query.get("code"), async () => {
      const tokens = await this.#library.authorizationCodeGrant(
        this.#configuration,
        new URL(`${attempt.redirectUri}?${query}`),
        { expectedState: attempt.state, expectedNonce: attempt.nonce, pkceCodeVerifier: attempt.verifier },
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
      return await this.#library.refreshTokenGrant(this.#configuration, refreshToken);
    } finally {
      this.#listenerByToken.delete(refreshToken);
      if (next !== refreshToken) onRotated(next);
    }
  }

  /** Returns the claims of the ID token. The userinfo endpoint supplies the claims that the token lacks. */
  async #claimsOf(delegation: Delegation, tokens: Tokens): Promise<Claims> {
    const signed = tokens.claims();
    if (signed !== undefined) {
      await this.#library.compactVerify(tokens.id_token ?? "", this.#keys);
      checkTimes(signed, this.#clock.now());
      checkOverage(delegation, signed);
    }
    const isComplete =
      signed !== undefined &&
      missingClaims(delegation, signed).length === 0 &&
      identityFrom(delegation, signed).name !== undefined;
    if (isComplete || !this.#hasUserinfo) return signed ?? {};
    const subject = signed?.sub ?? this.#library.skipSubjectCheck;
    return { ...(await this.#library.fetchUserInfo(this.#configuration, tokens.access_token, subject)), ...signed };
  }

  /** @param grant the code or the token that `action` sends */
  async #translated<T>(grant: string | null | undefined, action: () => Promise<T>): Promise<T> {
    try {
      return await action();
    } catch (error) {
      const known = failureIn(error);
      if (known !== undefined) throw known;
      const hidden = (text: string): string => withoutSecrets(text, [grant, this.#secret]);
      if (error instanceof this.#library.ResponseBodyError)
        throw new ProviderFailure(refusalFacts(error), hidden(String(error.error_description ?? "")));
      const { cause } = error as Error;
      const reason =
        cause instanceof Response ? `HTTP ${cause.status}` : messageOf(cause instanceof Error ? cause : error);
      throw new ProviderFailure({ cause: "reply_invalid", error: hidden(reason) });
    }
  }
}

/** Prefers the secret in the body, because providers disagree on how to decode it from a header. */
function authenticationFor(openid: Library, metadata: ServerMetadata, secret: string | undefined): ClientAuth {
  if (secret === undefined) return openid.None();
  return metadata.token_endpoint_auth_methods_supported?.includes("client_secret_post")
    ? openid.ClientSecretPost(secret)
    : openid.ClientSecretBasic(secret);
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

/** RFC 6749 section 5.2. */
function refusalFacts({ error: given }: ResponseBodyError): ProviderFailure["facts"] {
  const error = errorCodeFrom(given);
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
