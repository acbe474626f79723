import { generateKeyPairSync } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Bootstrapped } from "@arctic/client";
import { base64urlFromBytes, type OperatorKey, operatorKeyFrom, type PeerId } from "@arctic/core";
import { type JWTHeaderParameters, SignJWT } from "jose";
import { crypto, newOperator } from "./records.ts";

/** Overrides for a valid token. `undefined` omits a claim. */
export interface TokenChange {
  readonly header?: Partial<JWTHeaderParameters>;
  readonly claims?: Readonly<Record<string, unknown>>;
  /** The key to sign with instead of the client's key. */
  readonly key?: Parameters<SignJWT["sign"]>[0];
}
type Forge = (change?: TokenChange) => Promise<string>;
type ClientSecret = Pick<Bootstrapped, "client_id" | "client_secret">;

export function operatorOf({ client_id, client_secret }: ClientSecret): OperatorKey {
  return operatorKeyFrom(crypto, client_secret, { clientId: client_id });
}

/**
 * Signs tokens. By default a token is valid for an hour and signed with the client's own key, but a test can override
 * any part.
 */
export function createTokenForge(made: ClientSecret): Forge {
  const { clientId, keyId, publicKey, secretKey } = operatorOf(made);
  const ownKey = jwkOf(publicKey, secretKey);
  return (change = {}) => {
    const nowSeconds = Math.floor(Date.now() / 1000);
    const claims = {
      iss: clientId,
      sub: clientId,
      jti: "a-token-of-a-test",
      iat: nowSeconds,
      exp: nowSeconds + 3600,
      ...change.claims,
    };
    const header = { alg: "EdDSA", typ: "JWT", kid: keyId, ...change.header };
    return new SignJWT(claims).setProtectedHeader(header).sign(change.key ?? ownKey);
  };
}

function jwkOf(publicKey: Uint8Array, secretKey: Uint8Array) {
  return { kty: "OKP", crv: "Ed25519", x: base64urlFromBytes(publicKey), d: base64urlFromBytes(secretKey) };
}

/** Returns the secrets that a thief can read from a host's disk. */
export function stolenPeerKey(stateDir: string, peerId: PeerId) {
  const secretKey = new Uint8Array(Buffer.from(readFileSync(join(stateDir, "peer.key"), "utf8").trim(), "base64url"));
  const publicKey = crypto.publicKeyOf(secretKey);
  return { peerId, publicKey, secretKey, jwk: jwkOf(publicKey, secretKey) };
}

export interface Defect {
  readonly name: string;
  readonly code: "UNAUTHORIZED" | "TOKEN_EXPIRED";
  readonly token: () => Promise<string>;
}

/** Lists the ways in which a token can be invalid. `revoked` is a revoked client, and `thief` is a member's key. */
export function tokenDefects(
  made: Bootstrapped,
  revoked: ClientSecret,
  thief: ReturnType<typeof stolenPeerKey>,
): Defect[] {
  const forge = createTokenForge(made);
  const stranger = newOperator();
  const nowSeconds = Math.floor(Date.now() / 1000);
  const defect = (name: string, change: TokenChange, code: Defect["code"] = "UNAUTHORIZED"): Defect => ({
    name,
    code,
    token: () => forge(change),
  });
  const own = operatorOf(made);
  const claimsOf = (id: string) => ({ iss: id, sub: id });
  return [
    defect("its signer is a member", { header: { kid: thief.peerId }, claims: { iss: thief.peerId }, key: thief.jwk }),
    defect("a member signed it in the client's name", { key: thief.jwk }),
    defect("its signer is no client here", {
      header: { kid: stranger.keyId },
      claims: claimsOf(stranger.clientId),
      key: jwkOf(stranger.publicKey, stranger.secretKey),
    }),
    defect("its issuer is another than its key's", { claims: { iss: stranger.clientId } }),
    defect("it has no issuer", { claims: { iss: undefined } }),
    defect("its client is another than its key's", { claims: { sub: revoked.client_id } }),
    defect("it has no client", { claims: { sub: undefined } }),
    defect("its algorithm is HS256 with the public key", { header: { alg: "HS256" }, key: own.publicKey }),
    defect("its key is another one", { key: generateKeyPairSync("ed25519").privateKey }),
    defect("its type is another one", { header: { typ: "at+jwt" } }),
    defect("it has no key id", { header: { kid: undefined } as never }),
    defect("it has no id", { claims: { jti: undefined } }),
    defect("it has expired", { claims: { iat: nowSeconds - 3700, exp: nowSeconds - 100 } }, "TOKEN_EXPIRED"),
    defect("it never expires", { claims: { exp: undefined } }),
    defect("it lives longer than an hour", { claims: { exp: nowSeconds + 7200 } }),
    defect("it is from the future", { claims: { iat: nowSeconds + 900, exp: nowSeconds + 1800 } }, "TOKEN_EXPIRED"),
    defect("it does not hold yet", { claims: { nbf: nowSeconds + 900 } }),
    defect("it was signed for another request", { claims: { request: "A".repeat(43) } }),
    { name: "its client was revoked", code: "UNAUTHORIZED", token: createTokenForge(revoked) },
    {
      name: "it has no signature",
      code: "UNAUTHORIZED",
      token: async () => {
        const [, claims = ""] = (await forge()).split(".");
        const header = Buffer.from(JSON.stringify({ alg: "none", typ: "JWT", kid: own.keyId })).toString("base64url");
        return `${header}.${claims}.`;
      },
    },
    {
      name: "its signature was changed",
      code: "UNAUTHORIZED",
      token: async () => {
        const [header = "", claims = "", signature = ""] = (await forge()).split(".");
        return `${header}.${claims}.${signature.startsWith("A") ? "B" : "A"}${signature.slice(1)}`;
      },
    },
    {
      name: "its claims were changed",
      code: "UNAUTHORIZED",
      token: async () => {
        const [header = "", , signature = ""] = (await forge()).split(".");
        const [, other = ""] = (await forge({ claims: { jti: "another" } })).split(".");
        return `${header}.${other}.${signature}`;
      },
    },
  ];
}
