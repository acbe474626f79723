/** A real OpenID Connect provider (`oidc-provider`), whose accounts, keys and availability a test controls. */
import { createHmac, generateKeyPairSync, type KeyObject, randomUUID, sign } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import Provider, { type Adapter, type AdapterPayload, type Configuration } from "oidc-provider";

export interface ProviderOptions {
  /** Each gateway's `url`, followed by `/callback`. */
  readonly redirectUris: readonly string[];
  /** The address to listen on, and the issuer's host. Default: 127.0.0.1. */
  readonly host?: string;
  readonly port?: number;
  /** A gateway accepts plain HTTP only on loopback. */
  readonly tls?: { readonly key: string; readonly cert: string };
}

export interface Account {
  readonly groups: readonly string[];
  readonly isDisabled?: boolean;
}

type Claims = Record<string, unknown>;

/** The provider's behaviour. A test may change it at any time. */
export interface Behaviour {
  /** While true, the provider answers every request with 503. */
  isDown: boolean;
  /** Replaces the status and the body of each `invalid_grant`. */
  refusal?: { readonly status: number; readonly body: object | string } | undefined;
  /** If true, the token endpoint refuses a secret in the body. */
  needsBasic: boolean;
  refusesUserinfo: boolean;
  /** If set, it signs the ID tokens, with HS256. */
  macKey: string | undefined;
  issuesRefreshTokens: boolean;
  /** If false, only the userinfo endpoint has the groups. */
  hasGroupsInIdToken: boolean;
  /** Changes the claims of each ID token, for example to skew the provider's clock. */
  editIdToken: ((claims: Claims) => Claims) | undefined;
  /** If true, a key that the provider does not publish signs the ID tokens. */
  signsWithForeignKey: boolean;
}

export interface IdentityProvider {
  readonly issuer: string;
  /** By subject. The login form has one field, `login`, which takes the subject. A person's name is `SUBJECT@example.com`. */
  readonly accounts: Map<string, Account>;
  readonly behaviour: Behaviour;
  /** Every code and token that the token endpoint has received or issued. */
  readonly secrets: ReadonlySet<string>;
  /** The number of refresh tokens that were redeemed. Each can be redeemed only once. */
  readonly renewals: number;
  /** Adds an account that has signed in to {@link CLIENT}, and returns its refresh token. */
  addSignedIn(subject: string, groups: readonly string[]): Promise<string>;
  /** Makes the refresh token of the account's latest sign-in invalid. */
  revokeLatestGrant(subject: string): void;
  /** Replaces the signing key, and withdraws the old key at once. */
  rotateKeys(): void;
  stop(): Promise<void>;
}

export const CLIENT = { client_id: "arctic", secret: "the-long-secret-of-the-test-client" } as const;
/** A client without a secret. */
export const PUBLIC_CLIENT_ID = "arctic-public";
export const SCOPES = ["openid", "email", "groups", "offline_access"];

const DAY_S = 86_400;
const LOGIN_FORM = `<!doctype html><html lang="en"><meta name="viewport" content="width=device-width"><title>Example sign-in</title>
<form method="post"><label>Account <input name="login" autofocus></label> <button>Continue</button></form></html>`;

export async function startIdentityProvider(options: ProviderOptions): Promise<IdentityProvider> {
  const { host = "127.0.0.1", port = 0, tls } = options;
  const server = tls === undefined ? createServer() : createTlsServer(tls);
  await once(server.listen(port, host), "listening");
  const issuer = `${tls === undefined ? "http" : "https"}://${host}:${(server.address() as AddressInfo).port}`;
  const accounts = new Map<string, Account>();
  const behaviour: Behaviour = {
    isDown: false,
    refusal: undefined,
    needsBasic: false,
    refusesUserinfo: false,
    macKey: undefined,
    issuesRefreshTokens: true,
    hasGroupsInIdToken: true,
    editIdToken: undefined,
    signsWithForeignKey: false,
  };
  const secrets = new Set<string>();
  const payloads = new Map<string, AdapterPayload>();
  const shared = configurationOf(options, accounts, behaviour, payloads);
  let renewals = 0;
  let current: Provider;

  const withNewKey = (): ((request: IncomingMessage, response: ServerResponse) => Promise<unknown>) => {
    const key = newKey();
    const jwks = { keys: [{ ...key.export({ format: "jwk" }), kid: randomUUID() }] };
    const provider = new Provider(issuer, { ...shared, jwks });
    current = provider;
    provider.use(async (context, next) => {
      const lacksBasic = context.path === "/token" && behaviour.needsBasic && !context.get("authorization");
      if (lacksBasic || (context.path === "/me" && behaviour.refusesUserinfo))
        return void Object.assign(context, { status: 401, body: { error: "invalid_client" } });
      await next();
      if ((context.body as Claims | undefined)?.error === "invalid_grant") Object.assign(context, behaviour.refusal);
      if (context.path !== "/token" || context.status !== 200) return;
      const body = context.body as Record<string, string>;
      const { code, grant_type } = context.oidc.params;
      if (grant_type === "refresh_token") renewals += 1;
      if (body.id_token !== undefined) body.id_token = editedToken(body.id_token, key, behaviour);
      for (const secret of [code, body.id_token, body.access_token, body.refresh_token])
        if (secret !== undefined) secrets.add(secret);
    });
    const answer = provider.callback();
    return (request, response) =>
      request.url?.startsWith("/interaction/")
        ? interact(provider, accounts, request, response)
        : answer(request, response);
  };
  let answer = withNewKey();
  server.on("request", (request: IncomingMessage, response: ServerResponse) => {
    if (behaviour.isDown) response.writeHead(503).end("The provider is down.");
    else answer(request, response).catch((error: unknown) => response.writeHead(400).end(String(error)));
  });

  return {
    issuer,
    accounts,
    behaviour,
    secrets,
    get renewals() {
      return renewals;
    },
    addSignedIn(subject, groups) {
      accounts.set(subject, { groups });
      return refreshTokenFor(current, subject);
    },
    revokeLatestGrant(subject) {
      payloads.delete(
        [...payloads].findLast(([, one]) => one.kind === "Grant" && one.accountId === subject)?.[0] ?? "",
      );
    },
    rotateKeys() {
      answer = withNewKey();
    },
    async stop() {
      const closed = once(server.close(), "close");
      server.closeAllConnections();
      await closed;
    },
  };
}

function newKey(): KeyObject {
  return generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey;
}

function configurationOf(
  { redirectUris }: ProviderOptions,
  accounts: ReadonlyMap<string, Account>,
  behaviour: Behaviour,
  payloads: Map<string, AdapterPayload>,
): Configuration {
  const client = { redirect_uris: [...redirectUris], grant_types: ["authorization_code", "refresh_token"] };
  return {
    adapter: (model) => adapterOf(model, payloads),
    clients: [
      { ...client, client_id: CLIENT.client_id, client_secret: CLIENT.secret },
      { ...client, client_id: PUBLIC_CLIENT_ID, token_endpoint_auth_method: "none" },
    ],
    claims: { openid: ["sub"], email: ["email"], profile: ["name"], groups: ["groups"] },
    enabledJWA: { idTokenSigningAlgValues: ["RS256", "HS256"] },
    conformIdTokenClaims: false,
    cookies: { keys: [randomUUID()] },
    // The built-in pages load fonts from the internet.
    features: { devInteractions: { enabled: false }, rpInitiatedLogout: { enabled: false } },
    renderError: (context, { error, error_description }) => {
      context.body = `${error}: ${error_description}`;
    },
    pkce: { required: () => true },
    issueRefreshToken: (_context, _client, code) => behaviour.issuesRefreshTokens && code.scopes.has("offline_access"),
    rotateRefreshToken: true,
    ttl: { AccessToken: 300, IdToken: 300, RefreshToken: DAY_S, Grant: DAY_S, Session: DAY_S, Interaction: 600 },
    findAccount: (_context, sub) => {
      const account = accounts.get(sub);
      if (account === undefined || account.isDisabled === true) return undefined;
      const groupsFor = (use: string) =>
        use === "userinfo" || behaviour.hasGroupsInIdToken ? { groups: [...account.groups] } : {};
      return { accountId: sub, claims: (use) => ({ sub, email: `${sub}@example.com`, ...groupsFor(use) }) };
    },
  };
}

/** Keeps the provider's state across key rotations. Sessions are not found again, so each sign-in shows the login form. */
function adapterOf(model: string, payloads: Map<string, AdapterPayload>): Adapter {
  const keyOf = (id: string): string => `${model}:${id}`;
  return {
    upsert: async (id, payload) => void payloads.set(keyOf(id), payload),
    find: async (id) => (model === "Session" ? undefined : payloads.get(keyOf(id))),
    findByUid: async (uid) => [...payloads.values()].findLast((one) => one.kind === "Session" && one.uid === uid),
    findByUserCode: async () => undefined,
    consume: async (id) => void Object.assign(payloads.get(keyOf(id)) ?? {}, { consumed: Date.now() / 1000 }),
    destroy: async (id) => void payloads.delete(keyOf(id)),
    revokeByGrantId: async (grantId) => {
      for (const [key, payload] of payloads) if (payload.grantId === grantId) payloads.delete(key);
    },
  };
}

/** Shows the login form. A known account then consents to all requested scopes. */
async function interact(
  provider: Provider,
  accounts: ReadonlyMap<string, Account>,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const { params } = await provider.interactionDetails(request, response);
  if (request.method !== "POST") return void response.writeHead(200, { "content-type": "text/html" }).end(LOGIN_FORM);
  const accountId = new URLSearchParams(await text(request)).get("login") ?? "";
  const account = accounts.get(accountId);
  if (account === undefined || account.isDisabled === true)
    return provider.interactionFinished(request, response, { error: "access_denied" });
  const grant = new provider.Grant({ accountId, clientId: String(params.client_id) });
  grant.addOIDCScope(String(params.scope));
  await provider.interactionFinished(request, response, {
    login: { accountId },
    consent: { grantId: await grant.save() },
  });
}

async function refreshTokenFor(provider: Provider, accountId: string): Promise<string> {
  const scope = SCOPES.join(" ");
  const grant = new provider.Grant({ accountId, clientId: CLIENT.client_id });
  grant.addOIDCScope(scope);
  const client = await provider.Client.find(CLIENT.client_id);
  if (client === undefined) throw new Error("the provider has lost its client");
  const grantId = await grant.save();
  return new provider.RefreshToken({ accountId, client, grantId, scope, gty: "authorization_code" }).save();
}

function editedToken(token: string, key: KeyObject, { editIdToken, signsWithForeignKey, macKey }: Behaviour): string {
  if (editIdToken === undefined && !signsWithForeignKey && macKey === undefined) return token;
  const [usual, payload = ""] = token.split(".");
  const header = macKey === undefined ? usual : Buffer.from('{"alg":"HS256"}').toString("base64url");
  const claims = JSON.parse(Buffer.from(payload, "base64url").toString()) as Claims;
  const signed = `${header}.${Buffer.from(JSON.stringify(editIdToken?.(claims) ?? claims)).toString("base64url")}`;
  if (macKey !== undefined) return `${signed}.${createHmac("sha256", macKey).update(signed).digest("base64url")}`;
  return `${signed}.${sign("sha256", Buffer.from(signed), signsWithForeignKey ? newKey() : key).toString("base64url")}`;
}
