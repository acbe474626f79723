import { createHash } from "node:crypto";
import {
  base64urlFromBytes,
  type Crypto,
  type Millis,
  type OperatorKey,
  type PeerId,
  type Scope,
  scopeName,
} from "@arctic/core";

/** The lifetime of a token for one request. */
export const REQUEST_TTL_SECONDS = 60;
/** The lifetime of a token for an event stream. It is longer, because the stream ends when its token expires. */
export const STREAM_TTL_SECONDS = 3600;

export interface TokenTerms {
  readonly ttlSeconds: number;
  /** Unique for each token. */
  readonly tokenId: string;
  /** Defaults to all scopes of the client. */
  readonly scopes?: readonly Scope[];
  /** Binds the token to one request, see `requestDigest`. Without it, the token is valid for every request. */
  readonly request?: string;
  /** The only peer that may carry the request out. */
  readonly peer?: PeerId | undefined;
  /** The command that the request is a step of. It is in the token because relays would not forward a header. */
  readonly batch?: string | undefined;
  /** The secret of a credential from before 0.2. Peers have no key for it, only the hash of this secret. */
  readonly oldSecret?: string | undefined;
}

/** Creates a JWT (RFC 7519) that is signed with a client's own key (EdDSA, RFC 8037). */
export function signToken(crypto: Pick<Crypto, "sign">, operator: OperatorKey, terms: TokenTerms, now: Millis): string {
  const issuedAt = Math.floor(now / 1000);
  const { scopes, request, peer, oldSecret, batch } = terms;
  const claims = {
    iss: operator.clientId,
    sub: operator.clientId,
    jti: terms.tokenId,
    iat: issuedAt,
    exp: issuedAt + terms.ttlSeconds,
    ...(scopes === undefined ? {} : { scope: scopes.map(scopeName).join(" ") }),
    ...(request === undefined ? {} : { request }),
    ...(peer === undefined ? {} : { peer }),
    ...(batch === undefined ? {} : { batch }),
    ...(oldSecret === undefined ? {} : { old_secret: oldSecret }),
  };
  const signed = `${part({ alg: "EdDSA", typ: "JWT", kid: operator.keyId })}.${part(claims)}`;
  return `${signed}.${base64urlFromBytes(crypto.sign(operator.secretKey, Buffer.from(signed)))}`;
}

/** SHA-256 of method, path with query, and body, as base64url. It binds a token to one request. */
export function requestDigest(method: string, path: string, body: string | Uint8Array): string {
  return createHash("sha256").update(`${method} ${path}\n`).update(body).digest("base64url");
}

/** A new, unique id for a request or a token. */
export function createRequestId(crypto: Pick<Crypto, "randomBytes">): string {
  return base64urlFromBytes(crypto.randomBytes(16));
}

function part(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString("base64url");
}
