import * as nodeCrypto from "node:crypto";
import { batchFrom } from "@arctic/controlplane";
import { isSharedTicket, Refusal } from "@arctic/controlplane/agent";
import {
  type ClientId,
  type ClientKey,
  type Clients,
  type ClusterNode,
  cryptoFromNode,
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
import { decodeJwt, decodeProtectedHeader, errors, type JWTPayload, jwtVerify } from "jose";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { readOldToken } from "../../stored/hashed-secrets.ts";
import { type SignIn, signIn } from "./sign-in.ts";

const crypto = cryptoFromNode(nodeCrypto);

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
  /** The client's key, if the client gave its secret to this peer. This peer then signs the client's decisions. */
  readonly operator: OperatorKey | undefined;
  /** The id of the CLI command that this request is part of. */
  readonly batch?: string | undefined;
  /** True for a client that has no key for decisions. `clientId` is then its stand-in. */
  readonly hasStandIn?: boolean;
}

/** The clock skew that is tolerated when a token expires, assuming NTP. */
const EXPIRY_TOLERANCE_SECONDS = 30;
/** An operator's clock may be this far ahead. This does not extend the token's life. */
const AHEAD_TOLERANCE_SECONDS = LIMITS.clockToleranceMs / 1000;

interface KeptOperator {
  readonly operator: OperatorKey;
  readonly until: Millis;
  /** The secret of a client that has a stand-in. It is checked again on each request. */
  readonly oldSecret: string | undefined;
}

/** Verifies tokens. Keeps the keys of clients that gave their secret to this peer, in memory only. */
export class TokenVerifier {
  readonly #operatorByToken = new Map<string, KeptOperator>();

  /**
   * Returns the caller that a token currently represents. Tokens of a revoked client or a replaced key fail at once.
   * Throws Refusal.
   */
  async verify({ node }: LocalPeer, token: string, now: Millis): Promise<Caller> {
    const { clients } = node.cluster;
    const keyId = keyIdOf(token);
    const known = keyId === undefined ? undefined : clients.key(keyId);
    const old = known === undefined ? this.#oldSignIn(node, token, keyId) : undefined;
    const key = validKey(clients, known ?? old?.key, now);
    const {
      jti = "",
      scope,
      request,
      peer,
      batch,
    } = await claimsOf(token, key, old?.operator.clientId ?? key.clientId, now);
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
      // Compare the keys too: callers choose their token ids, so another client's token may have the same id.
      operator: known !== undefined && operator?.keyId === key.keyId ? operator : undefined,
      ...(batchFrom(batch) && { batch: batch as string }),
      ...(old === undefined ? {} : { hasStandIn: true }),
    };
  }

  /** Finds the key of a client that has a stand-in. Throws Refusal with details that tell the client what to send. */
  #oldSignIn(node: ClusterNode, token: string, keyId: OperatorKeyId | undefined): SignIn | undefined {
    if (keyId === undefined) return undefined;
    const claims = unverifiedClaimsOf(token);
    const read = readOldToken(node, keyId, claims, this.#operatorByToken.get(claims.jti ?? "")?.oldSecret);
    if (read?.type === "refused") throw unauthorized(read.reason, read.details);
    return read && signIn(crypto, node, read.clientId, read.secret);
  }

  /** Keeps a client's key until the token that this peer issued for it expires. */
  keepOperator(tokenId: string, operator: OperatorKey, now: Millis, oldSecret?: string): void {
    for (const [id, { until }] of this.#operatorByToken) if (until <= now) this.#operatorByToken.delete(id);
    this.#operatorByToken.set(tokenId, { operator, oldSecret, until: now + TOKEN_TTL_SECONDS * 1000 });
  }
}

function validKey(clients: Clients, key: ClientKey | undefined, now: Millis): ClientKey {
  if (key === undefined || isSharedTicket(clients.get(key.clientId)))
    throw unauthorized("its signer is not a known credential of this cluster");
  if (now < key.opensUntil) return key;
  const { ended } = clients.get(key.clientId) ?? {};
  throw unauthorized(
    ended === undefined
      ? "the credential's secret was replaced: use the new one"
      : `its credential was revoked by ${ended.by}`,
  );
}

function expired(): Refusal {
  return new Refusal(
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

function unverifiedClaimsOf(token: string): JWTPayload {
  try {
    return decodeJwt(token);
  } catch {
    return {};
  }
}

async function claimsOf(token: string, key: ClientKey, issuer: ClientId, now: Millis): Promise<JWTPayload> {
  try {
    const { payload } = await jwtVerify(token, publicJwk(key), {
      algorithms: ["EdDSA"],
      typ: "JWT",
      issuer,
      subject: issuer,
      currentDate: new Date(now),
      clockTolerance: EXPIRY_TOLERANCE_SECONDS,
      requiredClaims: ["iss", "sub", "exp", "iat", "jti"],
    });
    checkLifetime(payload, now);
    return payload;
  } catch (error) {
    if (error instanceof Refusal) throw error;
    if (error instanceof errors.JWTExpired) throw expired();
    if (error instanceof errors.JWTClaimValidationFailed)
      throw unauthorized(`its claim ${error.claim} is not valid here`);
    throw unauthorized("its signature is not valid");
  }
}

/** Throws Refusal if the token is valid for more than an hour or was issued in the future. */
function checkLifetime(payload: JWTPayload, now: Millis): void {
  const { iat = 0, exp = 0 } = payload;
  if (exp - iat > TOKEN_TTL_SECONDS) throw unauthorized("it is valid for more than an hour");
  if (iat > now / 1000 + AHEAD_TOLERANCE_SECONDS)
    throw new Refusal(
      "TOKEN_EXPIRED",
      "the token is from the future: the clock of its signer or of this peer is wrong",
    );
}

function unauthorized(reason: string, details?: object): Refusal {
  return new Refusal("UNAUTHORIZED", `the token is not accepted: ${reason}`, details);
}

export function callerName(caller: Caller | undefined): string {
  return caller === undefined ? "nobody" : (caller.clientId ?? "the recovery token");
}
