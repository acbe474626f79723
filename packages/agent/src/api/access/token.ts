import {
  type ClientId,
  type ClientKey,
  type Clients,
  includesScope,
  isId,
  isOperatorKeyId,
  LIMITS,
  type Millis,
  type OperatorKey,
  type OperatorKeyId,
  type PeerId,
  parseScopes,
  type Scope,
} from "@arctic/core";
import { decodeProtectedHeader, errors, type JWTPayload, jwtVerify } from "jose";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { Problem } from "../http/problem.ts";

export const TOKEN_TTL_SECONDS = 3600;

/** The caller of a request, and its rights. */
export interface Caller {
  readonly type: "token" | "recovery";
  readonly clientId: ClientId | undefined;
  readonly scopes: readonly Scope[];
  /** The digest of the only request that the token is valid for. Absent if it is valid for every request. */
  readonly request: string | undefined;
  /** The signed id of that request. A peer that relays the request cannot change it. */
  readonly requestId: string | undefined;
  /** The only peer that the token is valid for. Absent if it is valid for every peer. */
  readonly peer: PeerId | undefined;
  /** The client's key, if it gave its secret to this peer. This peer then signs the client's decisions. */
  readonly operator: OperatorKey | undefined;
}

/** Clocks that NTP keeps may differ by this much when a token expires. */
const EXPIRY_TOLERANCE_SECONDS = 30;
/** An operator's clock may be this far ahead. This does not extend the token's life. */
const AHEAD_TOLERANCE_SECONDS = LIMITS.clockToleranceMs / 1000;

/** Verifies tokens. Keeps the keys of clients that gave their secret to this peer, in memory only. */
export class TokenVerifier {
  readonly #operatorByToken = new Map<string, { readonly operator: OperatorKey; readonly until: Millis }>();

  /**
   * Returns the caller that a token stands for at this moment. Tokens of a revoked client or a replaced key fail at once.
   * Throws Problem.
   */
  async verify({ node }: LocalPeer, token: string, now: Millis): Promise<Caller> {
    const { clients } = node.cluster;
    const key = validKey(clients, keyIdOf(token), now);
    const { jti = "", scope, request, peer } = await claimsOf(token, key, now);
    const granted = clients.get(key.clientId)?.scopes ?? [];
    const operator = this.#operatorByToken.get(jti)?.operator;
    const wanted = typeof scope === "string" ? parseScopes(scope.split(" ")) : undefined;
    return {
      type: "token",
      clientId: key.clientId,
      scopes: wanted?.filter((one) => includesScope(granted, one)) ?? granted,
      request: typeof request === "string" ? request : undefined,
      requestId: typeof request === "string" ? jti : undefined,
      peer: isId("peer", peer) ? peer : undefined,
      // Callers choose the ids of their tokens, so another client's token may have the same one.
      operator: operator?.keyId === key.keyId ? operator : undefined,
    };
  }

  /** Keeps a client's key until the token expires that this peer issued for it. */
  keepOperator(tokenId: string, operator: OperatorKey, now: Millis): void {
    for (const [id, { until }] of this.#operatorByToken) if (until <= now) this.#operatorByToken.delete(id);
    this.#operatorByToken.set(tokenId, { operator, until: now + TOKEN_TTL_SECONDS * 1000 });
  }
}

function validKey(clients: Clients, keyId: OperatorKeyId | undefined, now: Millis): ClientKey {
  const key = keyId === undefined ? undefined : clients.key(keyId);
  if (key === undefined) throw unauthorized("this peer does not know its signer as a client of this cluster");
  if (now < key.opensUntil) return key;
  const { ended } = clients.get(key.clientId) ?? {};
  throw unauthorized(
    ended === undefined ? "the client's secret was replaced: use the new one" : `its client was revoked by ${ended.by}`,
  );
}

function expired(): Problem {
  return new Problem(
    "TOKEN_EXPIRED",
    "the token has expired: request a new one. If it is new, the clocks of its signer and of this peer differ",
  );
}

/** A client's public key as a JWK; `kid` is the key's id. */
export function publicJwk({ keyId, publicKey }: Pick<ClientKey, "keyId" | "publicKey">) {
  return { kty: "OKP", crv: "Ed25519", x: publicKey, kid: keyId, use: "sig", alg: "EdDSA" } as const;
}

function keyIdOf(token: string): OperatorKeyId | undefined {
  try {
    const { kid } = decodeProtectedHeader(token);
    return isOperatorKeyId(kid) ? kid : undefined;
  } catch {
    return undefined;
  }
}

async function claimsOf(token: string, key: ClientKey, now: Millis): Promise<JWTPayload> {
  try {
    const { payload } = await jwtVerify(token, publicJwk(key), {
      algorithms: ["EdDSA"],
      typ: "JWT",
      issuer: key.clientId,
      subject: key.clientId,
      currentDate: new Date(now),
      clockTolerance: EXPIRY_TOLERANCE_SECONDS,
      requiredClaims: ["iss", "sub", "exp", "iat", "jti"],
    });
    checkLifetime(payload, now);
    return payload;
  } catch (error) {
    if (error instanceof Problem) throw error;
    if (error instanceof errors.JWTExpired) throw expired();
    if (error instanceof errors.JWTClaimValidationFailed)
      throw unauthorized(`its claim ${error.claim} is not valid here`);
    throw unauthorized("its signature is not valid");
  }
}

/** A token is valid for an hour at most and must not come from the future, whatever its signer wrote. */
function checkLifetime(payload: JWTPayload, now: Millis): void {
  const { iat = 0, exp = 0 } = payload;
  if (exp - iat > TOKEN_TTL_SECONDS) throw unauthorized("it is valid for more than an hour");
  if (iat > now / 1000 + AHEAD_TOLERANCE_SECONDS)
    throw new Problem(
      "TOKEN_EXPIRED",
      "the token is from the future: the clock of its signer or of this peer is wrong",
    );
}

function unauthorized(reason: string): Problem {
  return new Problem("UNAUTHORIZED", `the token is not accepted: ${reason}`);
}

export function callerName(caller: Caller | undefined): string {
  return caller === undefined ? "nobody" : (caller.clientId ?? "the recovery token");
}
