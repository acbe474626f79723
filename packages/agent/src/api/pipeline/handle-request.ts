/** The path of each API request, from its authentication to its handler. */

import type { OperationName } from "@arctic/client/schema";
import { createRequestId } from "@arctic/client/signing";
import { Refusal } from "@arctic/controlplane/agent";
import { LIMITS, type PeerId } from "@arctic/core";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { DECISION_HEADER, decisionOf, decisionsIn } from "../access/decision.ts";
import { checkLicense } from "../access/license-state.ts";
import { type Caller, callerName } from "../access/token.ts";
import { changeSetHandlers } from "../changes/handlers.ts";
import type { EventStreams } from "../events/event-streams.ts";
import { historyHandlers } from "../history/handlers.ts";
import { conditionsFrom } from "../http/conditions.ts";
import { type Answer, answerFromProblem, jsonAnswer } from "../http/message.ts";
import { refusalFromError } from "../http/refusals.ts";
import { mergeHandlers } from "../merge/handlers.ts";
import { flowHandlers } from "../monitoring/flows.ts";
import { linkHistoryHandlers } from "../monitoring/link-history.ts";
import { notificationHandlers } from "../monitoring/notifications.ts";
import { overviewHandlers } from "../monitoring/overview.ts";
import { resolverHandlers } from "../monitoring/resolver.ts";
import { topHandlers } from "../monitoring/top.ts";
import { approvalHandlers, approveWrite } from "../policy/approvals.ts";
import { checkHandlers } from "../policy/check.ts";
import { conflictHandlers } from "../policy/conflicts.ts";
import { deviceStateHandlers } from "../policy/device-states.ts";
import { deviceDefaultsHandlers, deviceHandlers } from "../policy/devices.ts";
import { failoverHandlers } from "../policy/failovers.ts";
import { importedServerHandlers } from "../policy/imported-server.ts";
import { nameHandlers } from "../policy/names.ts";
import { networkHandlers } from "../policy/networks.ts";
import { signInHandlers } from "../policy/sign-in.ts";
import { traceHandlers } from "../policy/trace.ts";
import { atPrimary } from "../relaying/primary.ts";
import { relay, wantedPeer } from "../relaying/relay.ts";
import { SEEN_HEADER, type SeenRecords, seenIn, withStoredRecords } from "../relaying/seen-records.ts";
import { clusterHandlers } from "../resources/cluster.ts";
import { checkUpgradeState } from "../resources/cluster-upgrade.ts";
import type { ApiContext, Call, Handler, Handlers } from "../resources/context.ts";
import { credentialHandlers } from "../resources/credentials.ts";
import { dashboardHandlers } from "../resources/dashboard.ts";
import { healthHandlers, NOT_IN_A_CLUSTER } from "../resources/health.ts";
import { initHandlers } from "../resources/init.ts";
import { licenseHandlers } from "../resources/license.ts";
import { peerHandlers } from "../resources/peers.ts";
import { reportHandlers } from "../resources/report.ts";
import { serviceHandlers } from "../resources/services.ts";
import { sharedClientHandlers } from "../resources/shared-client.ts";
import { successionHandlers } from "../succession/handlers.ts";
import { openTicketHandlers } from "../tickets/handlers.ts";
import { ticketHandlers } from "../tickets/hosts.ts";
import { loginHandlers } from "../tickets/logins.ts";
import { sharedTicketHandlers } from "../tickets/shared.ts";
import { logWrite } from "./audit.ts";
import {
  type AuthState,
  checkBinding,
  checkInternal,
  checkRestored,
  credentialsFrom,
  identifyCaller,
  requireAccess,
} from "./authentication.ts";
import { checkBrowserSafety } from "./browser-guard.ts";
import { type Outcomes, requestIdFrom } from "./idempotency.ts";
import { checkJson, type IncomingRequest, parseParts } from "./incoming-request.ts";
import type { Route } from "./router.ts";

/** The handler of each operation. */
const HANDLERS: Handlers = {
  ...healthHandlers,
  ...clusterHandlers,
  ...initHandlers,
  ...mergeHandlers,
  ...licenseHandlers,
  ...peerHandlers,
  ...ticketHandlers,
  ...sharedTicketHandlers,
  ...serviceHandlers,
  ...networkHandlers,
  ...deviceHandlers,
  ...deviceDefaultsHandlers,
  ...deviceStateHandlers,
  ...failoverHandlers,
  ...resolverHandlers,
  ...successionHandlers,
  ...importedServerHandlers,
  ...nameHandlers,
  ...signInHandlers,
  ...changeSetHandlers,
  ...conflictHandlers,
  ...approvalHandlers,
  ...checkHandlers,
  ...traceHandlers,
  ...credentialHandlers,
  ...sharedClientHandlers,
  ...overviewHandlers,
  ...reportHandlers,
  ...dashboardHandlers,
  ...historyHandlers,
  ...loginHandlers,
  ...openTicketHandlers,
  ...linkHistoryHandlers,
  ...notificationHandlers,
  ...topHandlers,
  ...flowHandlers,
};

/** State that all requests share. */
export interface ApiState extends AuthState {
  readonly context: ApiContext;
  readonly outcomes: Outcomes;
  readonly streams: EventStreams;
  readonly seen: SeenRecords;
}

/** An authorized request, with its body. */
interface Request {
  readonly incoming: IncomingRequest;
  readonly route: Route;
  readonly caller: Caller | undefined;
  readonly id: string;
  /** True if the caller chose the id, and so may retry the request with the same id. */
  readonly isRepeatable: boolean;
  readonly bytes: Uint8Array;
  /** The peer that should answer instead of this peer. */
  readonly wanted: PeerId | undefined;
}

/**
 * Runs the checks that all operations share, the cheapest first. Then carries out the operation, here or on another peer.
 * Returns `undefined` for an event stream, which writes its response itself. Throws Refusal and StoreError.
 */
export async function handleRequest(
  state: ApiState,
  route: Route,
  incoming: IncomingRequest,
): Promise<Answer | undefined> {
  const { context } = state;
  const { name, operation } = route;
  const { headers, origin } = incoming;
  checkBrowserSafety(context, incoming);
  const peer = context.peer();
  if (operation.before === "bootstrapped") requirePeer(context);
  checkUpgradeState(peer, name);
  const credentials = credentialsFrom(headers);
  checkInternal(context, incoming, route, state.refusals);
  const named = wantedPeer(headers);
  const wanted = named === peer?.identity.peerId ? undefined : named;
  if (operation.hasSecretBody && (wanted !== undefined || origin.type === "relay"))
    throw new Refusal("FORBIDDEN", "a secret is not relayed: send this request to that peer itself");
  // Some operations need no token on this peer. Relaying them to another peer does.
  const isOpen = operation.access === "public" || operation.access === "own_rule";
  const access = isOpen && wanted !== undefined ? "any_token" : operation.access;
  const caller = access === "public" ? undefined : await identifyCaller(context, peer, credentials, origin, state);
  // These operations check a ticket or an old secret in place of a token.
  if (access === "own_rule" && caller === undefined) await checkRestored(peer);
  try {
    requireAccess(access, caller);
  } catch (error) {
    // Unknown callers could fill the log, so only refusals of known callers are logged.
    if (error instanceof Refusal && caller !== undefined && operation.effect === "write")
      logWrite(context.log, { route, caller, origin }, error.status, { code: error.code });
    throw error;
  }
  if (caller !== undefined) incoming.markProven();
  if (peer !== undefined) checkLicense(peer, operation, caller);

  const chosenId = requestIdFrom(headers, caller?.requestId);
  const id = chosenId ?? createRequestId(context.crypto);
  const bytes = operation.method === "GET" ? NO_BYTES : await incoming.readBody(operation.maxBodyBytes);
  const self = peer?.identity.peerId;
  if (wanted === undefined)
    checkBinding(caller, { method: incoming.method, path: pathOf(incoming), body: bytes }, operation, { self, origin });
  // The journal of repeatable requests has a digest of each body, against which a secret could be guessed.
  const isRepeatable = chosenId !== undefined && !operation.hasSecretBody;
  const request = { incoming, route, caller, id, isRepeatable, bytes, wanted };
  if (operation.format === "event_stream") return openStream(state, request);
  if (peer !== undefined && caller !== undefined) await state.seen.waitFor(peer, headers.get(SEEN_HEADER));
  if (operation.effect === "read") return perform(state, request, {});
  return withStoredRecords(caller && peer, () => performAndLog(state, request));
}

const NO_BYTES = new Uint8Array();

/** Throws Refusal if this host is not bootstrapped. */
export function requirePeer(context: ApiContext): LocalPeer {
  const peer = context.peer();
  if (peer === undefined) throw new Refusal("NOT_BOOTSTRAPPED", NOT_IN_A_CLUSTER);
  return peer;
}

/** The fields that an operation adds to its line in the audit log. */
type Notes = Record<string, unknown>;

async function performAndLog(state: ApiState, request: Request): Promise<Answer> {
  const { route, caller, incoming, id } = request;
  const notes: Notes = {};
  const answer = await performAndApprove(state, request, notes).catch((error: unknown) => {
    const problem = refusalFromError(error);
    if (problem === undefined) throw error;
    notes.code = problem.code;
    return answerFromProblem(problem);
  });
  if (!asksForDecision(request, answer))
    logWrite(state.context.log, { route, caller, origin: incoming.origin, requestId: id }, answer.status, notes);
  return answer;
}

/**
 * Whether the response only asks a signing client for a decision. The client then repeats the request with the
 * decision, so the response is not logged as a refusal.
 */
function asksForDecision({ caller }: Request, { status, body }: Answer): boolean {
  return caller?.request !== undefined && status === 422 && /"code":"(SIGNATURE|ADMISSION)_NEEDED"/.test(body);
}

/**
 * Performs a write. If this peer has the caller's key, it also signs the approval of a changed service, even if another
 * peer is the service's source.
 */
async function performAndApprove(state: ApiState, request: Request, notes: Notes): Promise<Answer> {
  const answer = await perform(state, request, notes);
  const { route, incoming, caller, bytes } = request;
  if (caller?.operator === undefined || route.operation.access !== "services.write" || answer.status >= 300)
    return answer;
  const peer = () => requirePeer(state.context);
  const write = { name: route.name, params: route.params, body: parseParts(route, incoming, bytes).body };
  return approveWrite({ peer, context: state.context, caller, attachedDecisions: () => [] }, write, answer);
}

async function perform(state: ApiState, request: Request, notes: Notes): Promise<Answer> {
  const { context } = state;
  const peer = context.peer();
  const { wanted } = request;
  const { name, operation } = request.route;
  const here = () => {
    delete notes.relayed_to;
    return operation.effect === "write" ? performOnce(state, request, notes) : performHere(state, request, notes);
  };
  if (peer === undefined) return here();
  const there = async (to: PeerId) => {
    notes.relayed_to = to;
    try {
      return await relayRequest(peer, request, to);
    } catch (error) {
      // A peer that leaves closes its links before it can answer. Its record of leaving arrives first.
      if (name === "removeSelf" && peer.node.peers.get(to)?.standing === "left")
        return jsonAnswer(operation.status, undefined);
      throw error;
    }
  };
  if (wanted !== undefined) return there(wanted);
  return operation.place === "primary" ? atPrimary(context, peer, request.incoming.origin, { here, there }) : here();
}

/**
 * Carries out a write at most once for each id. Only the peer that carries it out remembers the id, so a request that is
 * relayed back to this peer does not wait for itself.
 */
async function performOnce(state: ApiState, request: Request, notes: Notes): Promise<Answer> {
  const { incoming, route, caller, id, isRepeatable, bytes } = request;
  // Ids belong to callers, and callers without a token cannot be told apart.
  if (caller === undefined || !isRepeatable) return performHere(state, request, notes);
  const name = { caller: callerName(caller), id, method: route.operation.method, path: pathOf(incoming), body: bytes };
  const { answer, isRepeat } = await state.outcomes.once(name, () => performHere(state, request, notes));
  if (isRepeat) notes.is_repeat = true;
  return answer;
}

async function performHere({ context }: ApiState, request: Request, notes: Notes): Promise<Answer> {
  const { incoming, route, caller, bytes } = request;
  const { headers, origin, baseUrl } = incoming;
  const peer = () => requirePeer(context);
  if (route.operation.effect === "write") await context.peer()?.initialSync();
  const handler = HANDLERS[route.name as keyof Handlers] as Handler<OperationName>;
  const result = await handler({
    ...parseParts(route, incoming, bytes),
    context,
    caller,
    origin,
    conditions: conditionsFrom(headers),
    baseUrl,
    peer,
    attachedDecisions: (kind) => decisionsIn({ peer: peer(), caller, headers }, kind),
    decide: (wanted) => decisionOf(context, { peer: peer(), caller, headers }, wanted),
  } as Call<OperationName>);
  if (result.type === "relay") {
    notes.relayed_to = result.to;
    return relayRequest(peer(), request, result.to);
  }
  Object.assign(notes, result.notes);
  return jsonAnswer(result.status ?? route.operation.status, result.body);
}

function openStream({ context, streams, tokens }: ApiState, request: Request): undefined {
  const { incoming, route, caller, bytes, wanted } = request;
  if (wanted !== undefined || incoming.response === undefined)
    throw new Refusal("INVALID_REQUEST", "X-Arctic-Peer: streams are not relayed; open the stream at that peer itself");
  parseParts(route, incoming, bytes);
  const { bearer } = credentialsFrom(incoming.headers);
  streams.open({ context, peer: requirePeer(context), caller, bearer, tokens }, incoming.response);
}

/**
 * Relays a request to the peer that should answer it. The request keeps its caller's signature, so this peer can neither
 * change it nor make up another one. Throws Refusal.
 */
export function relayRequest(
  peer: LocalPeer,
  { incoming, caller, id, bytes }: Pick<Request, "incoming" | "caller" | "id" | "bytes">,
  to: PeerId,
): Promise<Answer> {
  const { headers, method, origin } = incoming;
  const { bearer } = credentialsFrom(headers);
  if (bearer === undefined || caller?.request === undefined) {
    const why = "this request must be relayed to another peer, which accepts only individually signed requests";
    throw new Refusal("SIGNATURE_NEEDED", `${why}: use the CLI, or ask ${to} itself`, { peer_id: to });
  }
  if (bytes.length > LIMITS.frameBytes)
    throw new Refusal("TOO_LARGE", `a body of more than 1 MiB cannot be relayed: send the request to ${to} itself`);
  if (bytes.length > 0) checkJson(headers.get("content-type") ?? "");
  return relay(peer, to, {
    id,
    method,
    path: pathOf(incoming),
    token: bearer,
    decision: headers.get(DECISION_HEADER) ?? undefined,
    seen: seenIn(headers.get(SEEN_HEADER)),
    body: bytes.length === 0 ? undefined : Buffer.from(bytes).toString("utf8"),
    ...conditionsFrom(headers),
    hops: origin.type === "relay" ? origin.hops + 1 : 1,
  });
}

/** Returns the path, including the query. */
function pathOf({ path, search }: IncomingRequest): string {
  return path + search;
}
