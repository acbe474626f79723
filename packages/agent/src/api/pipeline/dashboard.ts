import { createBatch } from "@arctic/client/internal";
import { type DashboardSessionReply, signInSchema } from "@arctic/client/schema";
import {
  createRequestId,
  REQUEST_TTL_SECONDS,
  requestDigest,
  STREAM_TTL_SECONDS,
  signToken,
} from "@arctic/client/signing";
import { Refusal, servesDashboard } from "@arctic/controlplane/agent";
import { rfc3339FromMs } from "@arctic/core";
import type { DashboardSession } from "../access/dashboard-sessions.ts";
import { type Answer, jsonAnswer, type RequestHeaders } from "../http/message.ts";
import { wantedPeer } from "../relaying/relay.ts";
import type { ApiContext } from "../resources/context.ts";
import type { AuthState } from "./authentication.ts";
import { requestIdFrom } from "./idempotency.ts";
import { checkJson, type IncomingRequest, jsonFrom } from "./incoming-request.ts";
import type { Route } from "./router.ts";

/**
 * Authenticates browsers for the dashboard. A one-time link gives a browser a session, whose key is in a cookie that
 * scripts cannot read. The agent signs each of the browser's requests with the operator's key, so the request passes
 * the same checks as any other, and can be relayed to other peers.
 */

/** Only a script of the dashboard itself can send this header. Another site's page would need a CORS preflight, which fails. */
const MARKER = "x-arctic-dashboard";

const NO_BYTES = new Uint8Array();

type DashboardState = AuthState & { readonly context: ApiContext };

/** Signs a browser's request. Returns other requests unchanged. Throws Refusal if nobody is signed in. */
export async function signedForBrowser(
  state: DashboardState,
  incoming: IncomingRequest,
  route: Route,
): Promise<IncomingRequest> {
  const { context, tokens } = state;
  const { headers, method, path, search } = incoming;
  if (!isFromDashboard(incoming)) return incoming;
  // Health, identity and the like need no caller.
  if (route.operation.access === "public" && wantedPeer(headers) === undefined) return withoutOrigin(incoming);
  const { operator, scopes } = sessionOf(context, headers);
  const { operation } = route;
  const body = method === "GET" ? NO_BYTES : await incoming.readBody(operation.maxBodyBytes);
  const tokenId = requestIdFrom(headers) ?? createRequestId(context.crypto);
  const now = context.clock.now();
  const token = signToken(
    context.crypto,
    operator,
    {
      tokenId,
      ttlSeconds: operation.format === "event_stream" ? STREAM_TTL_SECONDS : REQUEST_TTL_SECONDS,
      request: requestDigest(method, path + search, body),
      peer: wantedPeer(headers) ?? (operation.isAboutItself ? context.peer()?.identity.peerId : undefined),
      batch: headers.get("x-arctic-batch") ?? createBatch("dashboard"),
      ...(scopes === undefined ? {} : { scopes }),
    },
    now,
  );
  if (operation.effect === "write") tokens.keepOperator(tokenId, operator, now);
  const signed = withoutOrigin(incoming);
  return {
    ...signed,
    headers: { get: (name) => (name === "authorization" ? `Bearer ${token}` : signed.headers.get(name)) },
    readBody: async () => body,
  };
}

/** `GET`, `POST` and `DELETE /v1/dashboard/session`: read the session, sign in by a link's code, and sign out. */
export async function answerSession({ context }: DashboardState, incoming: IncomingRequest): Promise<Answer> {
  if (!isFromDashboard(incoming)) throw new Refusal("FORBIDDEN", "only the dashboard's own page can use this");
  const { headers, method } = incoming;
  const now = context.clock.now();
  if (method === "GET") return jsonAnswer(200, sessionReply(context, sessionOf(context, headers)));
  if (method === "DELETE") {
    context.dashboard.signOut(cookieIn(context, headers) ?? "");
    return { ...jsonAnswer(204), headers: { "set-cookie": cookieText(context, "", 0) } };
  }
  checkJson(headers.get("content-type") ?? "");
  const parsed = signInSchema.safeParse(jsonFrom(await incoming.readBody()));
  const session = parsed.success ? context.dashboard.signIn(parsed.data.code, now) : undefined;
  if (session === undefined)
    throw new Refusal("UNAUTHORIZED", "this link was already used or has expired: run arctic dashboard for a new one");
  return { ...jsonAnswer(204), headers: { "set-cookie": cookieText(context, session.key, session.maxAgeSeconds) } };
}

/** Whether the dashboard's own script sent the request. Throws Refusal if a page of another origin did. */
function isFromDashboard({ headers, origin, baseUrl }: IncomingRequest): boolean {
  if (origin.type === "relay" || headers.get(MARKER) === null) return false;
  const sentBy = headers.get("origin");
  const site = headers.get("sec-fetch-site");
  if ((sentBy === null || sentBy === baseUrl) && (site === null || site === "same-origin")) return true;
  throw new Refusal("FORBIDDEN", "requests from other web pages are refused");
}

/** Removes the header `Origin`, which `isFromDashboard` has checked. */
function withoutOrigin(incoming: IncomingRequest): IncomingRequest {
  return { ...incoming, headers: { get: (name) => (name === "origin" ? null : incoming.headers.get(name)) } };
}

function sessionOf(context: ApiContext, headers: RequestHeaders): DashboardSession {
  if (!servesDashboard(context.peer()?.ownBody())) throw new Refusal("NOT_FOUND", "this peer's dashboard is off");
  const session = context.dashboard.find(cookieIn(context, headers) ?? "", context.clock.now());
  if (session !== undefined) return session;
  throw new Refusal("UNAUTHORIZED", "you are not signed in: run arctic dashboard for a link");
}

function sessionReply({ peer }: ApiContext, { operator, scopes, expiresAt }: DashboardSession): DashboardSessionReply {
  const self = peer();
  if (self === undefined) throw new Refusal("NOT_BOOTSTRAPPED", "this host is not bootstrapped yet: run arctic init");
  const granted = self.node.cluster.clients.get(operator.clientId)?.scopes ?? [];
  return {
    peer_id: self.identity.peerId,
    client_id: operator.clientId,
    scopes: [...(scopes ?? granted)],
    expires_at: rfc3339FromMs(expiresAt),
  };
}

/**
 * The name is unique per agent, because cookies are scoped to a host and not to a port, and agents may share a host.
 */
function cookieName({ tlsFingerprint }: ApiContext): string {
  return `arctic-${tlsFingerprint.slice(0, 16)}`;
}

function cookieIn(context: ApiContext, headers: RequestHeaders): string | undefined {
  const name = cookieName(context);
  const cookies = (headers.get("cookie") ?? "").split("; ");
  return cookies.find((cookie) => cookie.startsWith(`${name}=`))?.slice(name.length + 1);
}

function cookieText(context: ApiContext, value: string, maxAgeSeconds: number): string {
  return `${cookieName(context)}=${value}; Path=/v1; Max-Age=${maxAgeSeconds}; HttpOnly; Secure; SameSite=Strict`;
}
