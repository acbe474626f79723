import { createRequestId, signToken } from "@arctic/client/signing";
import { type Client, includesScope, isId, type OperatorKey, parseScope, type Scope, scopeName } from "@arctic/core";
import * as z from "zod";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { RefusalLog } from "../access/refusal-log.ts";
import { signIn } from "../access/sign-in.ts";
import { TOKEN_TTL_SECONDS, type TokenVerifier } from "../access/token.ts";
import { type Answer, jsonAnswer, type RequestHeaders } from "../http/message.ts";
import type { ApiContext } from "../resources/context.ts";
import { isJsonType, jsonFrom } from "./incoming-request.ts";

/**
 * Implements the client credentials grant (RFC 6749 sections 4.4 and 5), with credentials in the form or in Basic
 * authentication. JSON is accepted in place of a form.
 */
export async function answerTokenRequest(
  context: ApiContext,
  peer: LocalPeer,
  request: { readonly headers: RequestHeaders; readonly body: Uint8Array; readonly remoteAddress: string },
  refusals: RefusalLog,
  tokens: TokenVerifier,
): Promise<Answer> {
  const form = parametersIn(request.headers, request.body);
  if (!form?.has("grant_type"))
    return refusal(
      400,
      "invalid_request",
      "INVALID_REQUEST",
      "the body needs grant_type, either in a form (application/x-www-form-urlencoded), or in an object of strings with Content-Type: application/json",
    );
  if (hasRepeats(form)) return refusal(400, "invalid_request", "INVALID_REQUEST", "a parameter is given twice");
  if (form.get("grant_type") !== "client_credentials") {
    return refusal(400, "unsupported_grant_type", "INVALID_REQUEST", "grant_type has to be client_credentials");
  }
  const given = clientCredentials(request.headers, form);
  if (given === undefined)
    return refusal(
      400,
      "invalid_request",
      "INVALID_REQUEST",
      "send the client id and secret once: by form or by Basic",
    );
  const { clients } = peer.node.cluster;
  const { operator, key } = (isId("cli", given.id) && signIn(context.crypto, peer.node, given.id, given.secret)) || {};
  const client = key !== undefined && context.clock.now() < key.opensUntil ? clients.get(key.clientId) : undefined;
  if (client === undefined || operator === undefined) {
    // Attempts are not rate-limited. Secrets have 256 random bits, and a limit could lock out the real client.
    refusals.write("api.token_refused", request.remoteAddress);
    return refusal(
      401,
      "invalid_client",
      "UNAUTHORIZED",
      "the client id or its secret is wrong, or the client was revoked",
    );
  }
  const scopes = grantedScopes(client, form.get("scope"));
  if (scopes === undefined)
    return refusal(400, "invalid_scope", "INVALID_REQUEST", "the client does not have the requested scope");
  return tokenReply(
    context,
    tokens,
    operator,
    scopes,
    operator.clientId === client.clientId ? undefined : given.secret,
  );
}

/** Reads a form, unless the content type is JSON. Returns `undefined` if the JSON is not an object of strings. */
function parametersIn(headers: RequestHeaders, body: Uint8Array): URLSearchParams | undefined {
  if (!isJsonType(headers.get("content-type") ?? "")) return new URLSearchParams(new TextDecoder().decode(body).trim());
  try {
    const entries = Object.entries(jsonParameters.parse(jsonFrom(body)));
    return new URLSearchParams(
      entries.flatMap(([name, value]) => (value === null ? [] : [[name, [value].flat().join(" ")]])),
    );
  } catch {
    return undefined;
  }
}

const jsonParameters = z.record(z.string(), z.union([z.string(), z.array(z.string()), z.null()]));

/** Issues a token. This peer has the client's secret, so it signs the client's decisions until the token expires. */
function tokenReply(
  { crypto, clock }: ApiContext,
  tokens: TokenVerifier,
  operator: OperatorKey,
  scopes: readonly Scope[],
  oldSecret: string | undefined,
): Answer {
  const tokenId = createRequestId(crypto);
  const now = clock.now();
  const token = signToken(crypto, operator, { scopes, ttlSeconds: TOKEN_TTL_SECONDS, tokenId }, now);
  tokens.keepOperator(tokenId, operator, now, oldSecret);
  return answerFrom(200, {
    access_token: token,
    token_type: "Bearer",
    expires_in: TOKEN_TTL_SECONDS,
    scope: scopes.map(scopeName).join(" "),
  });
}

/** The requested scopes, or all scopes of the client. Returns `undefined` if the client does not have a requested scope. */
function grantedScopes(client: Client, text: string | null): readonly Scope[] | undefined {
  if (text === null || text.trim() === "") return client.scopes;
  const asked = text.trim().split(/ +/).map(parseScope);
  const scopes = asked.flatMap((scope) => (scope !== undefined && includesScope(client.scopes, scope) ? [scope] : []));
  return scopes.length === asked.length ? scopes : undefined;
}

/** Reads the client's credentials (RFC 6749 section 2.3.1). A request must not use both methods at once. */
function clientCredentials(headers: RequestHeaders, form: URLSearchParams) {
  const basic = /^Basic ([A-Za-z0-9+/=]{1,1024})$/i.exec(headers.get("authorization") ?? "")?.[1];
  const id = form.get("client_id");
  const secret = form.get("client_secret");
  if (basic === undefined) return id === null || secret === null ? undefined : { id: id.trim(), secret: secret.trim() };
  if (secret !== null) return undefined;
  const [user, password] = splitOnce(Buffer.from(basic, "base64").toString("utf8"));
  return password === undefined ? undefined : { id: decoded(user).trim(), secret: decoded(password).trim() };
}

function splitOnce(text: string): readonly [string, string | undefined] {
  const colon = text.indexOf(":");
  return colon < 0 ? [text, undefined] : [text.slice(0, colon), text.slice(colon + 1)];
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text.replaceAll("+", " "));
  } catch {
    return text;
  }
}

function hasRepeats(form: URLSearchParams): boolean {
  const names = [...form.keys()];
  return new Set(names).size !== names.length;
}

const NO_STORE = { "cache-control": "no-store" };

/** An error as RFC 6749 section 5.2 defines it, plus Arctic's `code`. */
function refusal(status: number, error: string, code: string, description: string): Answer {
  const answer = answerFrom(status, { error, error_description: description, code });
  return status === 401 ? { ...answer, headers: { ...NO_STORE, "www-authenticate": 'Basic realm="arctic"' } } : answer;
}

function answerFrom(status: number, body: object): Answer {
  return { ...jsonAnswer(status, body), headers: NO_STORE };
}
