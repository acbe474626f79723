import type { IncomingMessage, ServerResponse } from "node:http";
import { OPERATIONS, TOKEN_PATH } from "@arctic/client/schema";
import { createRequestId } from "@arctic/client/signing";
import { Refusal, servesDashboard } from "@arctic/controlplane/agent";
import type { PeerId } from "@arctic/core";
import { AGENT_VERSION } from "../../base/host/version.ts";
import type { StaticFile } from "../../base/transport/static-files.ts";
import { answerPartner } from "../../peer/partner-server.ts";
import { RefusalLog } from "../access/refusal-log.ts";
import { TokenVerifier } from "../access/token.ts";
import { EventStreams } from "../events/event-streams.ts";
import { withEtagHeader } from "../http/conditions.ts";
import { type Answer, answerFromProblem, JSON_TYPE, writeAnswer } from "../http/message.ts";
import { refusalFromError } from "../http/refusals.ts";
import { answerHandshakes } from "../policy/device-handshakes.ts";
import { answerForwarded } from "../relaying/forwarding.ts";
import { createRelayAnswerer, type RelayedRequest, wantedPeer } from "../relaying/relay.ts";
import { SeenRecords } from "../relaying/seen-records.ts";
import type { ApiContext } from "../resources/context.ts";
import {
  checkBinding,
  checkInternal,
  checkRestored,
  credentialsFrom,
  identifyCaller,
  requireAccess,
} from "./authentication.ts";
import { checkBrowserSafety } from "./browser-guard.ts";
import { answerSession, signedForBrowser } from "./dashboard.ts";
import { type ApiState, handleRequest, relayRequest, requirePeer } from "./handle-request.ts";
import { Outcomes } from "./idempotency.ts";
import { type IncomingRequest, incomingFromHttp, incomingFromRelay } from "./incoming-request.ts";
import { metricsText } from "./metrics.ts";
import { openApiDocument } from "./openapi.ts";
import { type Route, routeOf } from "./router.ts";
import { answerTokenRequest } from "./token-endpoint.ts";

export interface Api {
  /** Answers an HTTP request. */
  answer(message: IncomingMessage, response: ServerResponse): Promise<void>;
  /** Answers a request that a member relays over its link, or the member's query about device handshakes. */
  answerRelayed(from: PeerId, body: string): Promise<string>;
}

/** Creates the API from its table of operations and the few endpoints that are not in it. */
export function createApi(context: ApiContext): Api {
  const state: ApiState = {
    context,
    refusals: new RefusalLog(context.clock, context.log),
    tokens: new TokenVerifier(),
    outcomes: new Outcomes(context.clock, context.store, context.storedOutcomes),
    streams: new EventStreams(),
    seen: new SeenRecords(),
  };
  const pages = extraPages(state);

  const reply = async (incoming: IncomingRequest): Promise<Answer | undefined> => {
    const path = incoming.path === OAUTH_METADATA_PATH ? OPERATIONS.getDiscovery.path : incoming.path;
    const method = incoming.method === "HEAD" ? "GET" : incoming.method;
    const route = routeOf(method, path);
    try {
      if (route !== undefined && WITHOUT_TOKEN.has(route.name))
        return await handleRequest(state, route, withShortBody(incoming));
      if (route !== undefined) {
        const answer = await handleRequest(state, route, await signedForBrowser(state, incoming, route));
        return answer !== undefined && WITH_ETAG.has(route.name) ? withEtagHeader(answer) : answer;
      }
      const page = pages.get(`${method} ${path}`);
      if (page !== undefined) return await page(incoming);
      throw new Refusal("NOT_FOUND", `there is no ${method} ${path}`);
    } catch (error) {
      return answerFromProblem(problemOf(context, error, method, route));
    }
  };
  const perform = async (from: PeerId, request: RelayedRequest): Promise<Answer> => {
    const answer = await reply(incomingFromRelay(from, request));
    if (answer !== undefined) return answer;
    throw new Error("streams are not relayed");
  };
  const answerRequest = createRelayAnswerer(perform);
  return {
    async answer(message, response) {
      const incoming = incomingFromHttp(message, response);
      const file = dashboardFile(context, incoming);
      if (file !== undefined) return void response.writeHead(200, file.headers).end(file.bytes);
      const answer = await reply(incoming);
      if (answer !== undefined) writeAnswer(answer, response);
    },
    answerRelayed: async (from, body) =>
      context.peer()?.restoreHold.answer(body) ??
      answerPartner(context.peer(), from, body) ??
      (await answerForwarded(context.peer(), from, body)) ??
      (await answerHandshakes(context, from, body)) ??
      answerRequest(from, body),
  };
}

/** RFC 8414's path for the discovery document. OpenID Connect uses a different path. */
const OAUTH_METADATA_PATH = "/.well-known/oauth-authorization-server";

/** Turns an error into a Refusal that the caller may see. The details of a bug go to the log. */
function problemOf(context: ApiContext, error: unknown, method: string, route: Route | undefined): Refusal {
  const problem = refusalFromError(error);
  if (problem !== undefined) return problem;
  context.log.error("api.failed", { method, path: route?.operation.path, reason: String(error) });
  return new Refusal("INTERNAL", "the request failed because of a bug in the agent; see its log for details");
}

/** Operations that return a single resource with an entity tag. */
const WITH_ETAG: ReadonlySet<string> = new Set([
  "getService",
  "createService",
  "updateService",
  "putNetwork",
  "putRule",
  "getDevice",
  "putDevice",
  "getServer",
  "putServer",
  "getDomain",
  "putDomain",
  "getClusterDomain",
  "putClusterDomain",
  "putDelegation",
]);

/** Operations with a body that need no token. */
const WITHOUT_TOKEN: ReadonlySet<string> = new Set(["bootstrap", "redeemTicket", "redeemSharedTicket", "redeemLogin"]);

const MAX_SHORT_BODY_BYTES = 32 * 1024;

/** Limits the body of a request that needs no token, so that parsing it costs little. `readBody` throws Refusal beyond that. */
function withShortBody(incoming: IncomingRequest): IncomingRequest {
  const readBody = async () => {
    const bytes = await incoming.readBody();
    if (bytes.length > MAX_SHORT_BODY_BYTES) throw new Refusal("TOO_LARGE", "the body is larger than 32 KiB");
    return bytes;
  };
  return { ...incoming, readBody };
}

/** The dashboard is off if the peer's record disables it, or if the peer's API is internal. */
function hasDashboard(context: ApiContext): boolean {
  const body = context.peer()?.ownBody();
  return servesDashboard(body) && body?.api_access !== "internal";
}

function dashboardFile(context: ApiContext, { method, path }: IncomingRequest): StaticFile | undefined {
  return (method === "GET" || method === "HEAD") && hasDashboard(context) ? context.files.at(path) : undefined;
}

type Page = (incoming: IncomingRequest) => Promise<Answer>;

function extraPages(state: ApiState): ReadonlyMap<string, Page> {
  const { context } = state;
  let openApiText: string | undefined;
  const session: Page = (incoming) => {
    if (!hasDashboard(context)) throw new Refusal("NOT_FOUND", "this peer's dashboard is off");
    return answerSession(state, withShortBody(incoming));
  };
  return new Map<string, Page>([
    ...["GET", "POST", "DELETE"].map((method): [string, Page] => [`${method} /v1/dashboard/session`, session]),
    [`POST ${TOKEN_PATH}`, (incoming) => answerToken(state, incoming)],
    ["GET /metrics", (incoming) => answerMetrics(state, incoming)],
    [
      "GET /openapi.json",
      async () => {
        // Cache the document: anyone may request it, and building it blocks the event loop.
        openApiText ??= JSON.stringify(openApiDocument(AGENT_VERSION));
        return textAnswer(openApiText, JSON_TYPE);
      },
    ],
  ]);
}

async function answerToken({ context, tokens, refusals }: ApiState, incoming: IncomingRequest): Promise<Answer> {
  checkBrowserSafety(context, incoming);
  checkInternal(context, incoming, undefined, refusals);
  const { headers, origin } = incoming;
  if (origin.type === "relay") throw new Refusal("FORBIDDEN", "tokens are not issued over a relay");
  await checkRestored(context.peer());
  const body = await withShortBody(incoming).readBody();
  return answerTokenRequest(
    context,
    requirePeer(context),
    { headers, body, remoteAddress: origin.remoteAddress },
    refusals,
    tokens,
  );
}

/** Callers on this host need no token, unless they are proxies. All others need `peers.read`. */
async function answerMetrics({ context, ...authState }: ApiState, incoming: IncomingRequest): Promise<Answer> {
  const { headers, origin, path, search } = incoming;
  const isHere = origin.type === "http" && origin.isLoopback;
  const named = wantedPeer(headers);
  checkBrowserSafety(context, incoming);
  const peer = context.peer();
  if (!isHere || named !== undefined) {
    checkInternal(context, incoming, undefined, authState.refusals);
    const wanted = named === peer?.identity.peerId ? undefined : named;
    const caller = await identifyCaller(context, peer, credentialsFrom(headers), origin, authState);
    requireAccess("peers.read", caller);
    const parts = { method: "GET", path: path + search, body: new Uint8Array() };
    if (wanted === undefined) checkBinding(caller, parts, {}, { self: peer?.identity.peerId, origin });
    incoming.markProven();
    if (wanted !== undefined) {
      return relayRequest(
        requirePeer(context),
        { incoming, caller, id: createRequestId(context.crypto), bytes: new Uint8Array() },
        wanted,
      );
    }
  }
  return textAnswer(await metricsText(context), "text/plain; version=0.0.4");
}

function textAnswer(body: string, contentType: string): Answer {
  return { status: 200, body, contentType };
}
