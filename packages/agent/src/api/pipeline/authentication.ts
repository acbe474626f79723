import { timingSafeEqual } from "node:crypto";
import type { Access, Operation, OperationName } from "@arctic/client/schema";
import { hashSecret, requestDigest } from "@arctic/client/signing";
import { Refusal } from "@arctic/controlplane/agent";
import { includesScope, type PeerId, scopeName } from "@arctic/core";
import { faultText } from "@arctic/core/faults";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { RefusalLog } from "../access/refusal-log.ts";
import type { Caller, TokenVerifier } from "../access/token.ts";
import type { RequestHeaders, RequestOrigin } from "../http/message.ts";
import type { ApiContext } from "../resources/context.ts";
import type { IncomingRequest } from "./incoming-request.ts";
import type { Route } from "./router.ts";

/** The tokens in a request's headers. */
export interface Credentials {
  readonly bearer: string | undefined;
  readonly recovery: string | undefined;
}

/** Authentication state that outlives a request. */
export interface AuthState {
  readonly refusals: RefusalLog;
  readonly tokens: TokenVerifier;
}

export function credentialsFrom(headers: RequestHeaders): Credentials {
  const bearer = /^Bearer ([A-Za-z0-9._-]{1,8192})$/i.exec(headers.get("authorization") ?? "")?.[1];
  return { bearer, recovery: headers.get("x-arctic-recovery") ?? undefined };
}

/** Returns the caller, or `undefined` if the request has no token. Throws Refusal if the token is not valid. */
export async function identifyCaller(
  context: ApiContext,
  peer: LocalPeer | undefined,
  credentials: Credentials,
  origin: RequestOrigin,
  { refusals, tokens }: AuthState,
): Promise<Caller | undefined> {
  const { bearer, recovery } = credentials;
  if (recovery !== undefined) {
    const root = recoveryCaller(context, recovery, origin, refusals);
    if (bearer === undefined || peer === undefined) return root;
    // Root needs an operator's signature to remove access from a restored peer. The backup may not know that operator.
    return tokens.verify(peer, bearer, context.clock.now()).then(
      (operator) => ({ ...operator, scopes: root.scopes }),
      () => root,
    );
  }
  if (bearer === undefined || peer === undefined) return undefined;
  await checkRestored(peer);
  return tokens.verify(peer, bearer, context.clock.now());
}

/** Throws Refusal while a restored peer is held, because any credential or ticket of its backup may have been revoked. */
export async function checkRestored(peer: LocalPeer | undefined): Promise<void> {
  await peer?.restoreHold.settled();
  const held = peer?.restoreHold.fault;
  if (held !== undefined) throw new Refusal("CONFLICT", `this peer is closed: ${faultText(held)}`);
}

/** Throws Refusal if the caller does not have this access. */
export function requireAccess(access: Access, caller: Caller | undefined): void {
  if (access === "public" || access === "own_rule") return;
  if (caller === undefined) {
    throw new Refusal(
      "UNAUTHORIZED",
      "a token is needed: request one at POST /v1/oauth/token and send it as Authorization: Bearer",
    );
  }
  if (access === "any_token" || includesScope(caller.scopes, access)) return;
  throw new Refusal("FORBIDDEN", `the token does not have the scope ${scopeName(access)}`);
}

/** The parts of a request that its caller signed. */
export interface SignedParts {
  readonly method: string;
  /** Includes the query. */
  readonly path: string;
  readonly body: Uint8Array;
}

/** The peer that a request reached, and how the request arrived. */
export interface PlaceOfRequest {
  readonly self: PeerId | undefined;
  readonly origin: RequestOrigin;
}

/**
 * Checks that a token is valid for this request and this peer. A relayed request needs a token that was signed for that
 * request alone, so that the relaying member can neither change it nor forge another. Throws Refusal.
 */
export function checkBinding(
  caller: Caller | undefined,
  parts: SignedParts,
  { isAboutItself }: Pick<Operation, "isAboutItself">,
  at: PlaceOfRequest,
): void {
  if (caller === undefined || caller.type === "recovery") return;
  if (caller.request === undefined) {
    if (at.origin.type === "http") return;
    throw new Refusal("UNAUTHORIZED", "a relayed request needs a token that was signed for that request only");
  }
  const { method, path, body } = parts;
  if (caller.request !== requestDigest(method, path, body))
    throw new Refusal("UNAUTHORIZED", "the token was signed for another request");
  if (!isForPeer(caller.peer, isAboutItself === true, at))
    throw new Refusal("UNAUTHORIZED", "the token was signed for another peer");
}

/**
 * Whether this peer may answer a request whose token names a peer. The named peer may relay the request to this peer,
 * unless the request is about the peer that answers it.
 */
function isForPeer(named: PeerId | undefined, isAboutItself: boolean, { self, origin }: PlaceOfRequest): boolean {
  if (named === undefined) return !isAboutItself;
  return named === self || (!isAboutItself && origin.type === "relay" && origin.from === named);
}

/** The recovery token proves that the caller can read the host's files. It is valid on this host only and never relayed. */
function recoveryCaller(context: ApiContext, token: string, origin: RequestOrigin, refusals: RefusalLog): Caller {
  checkRecoveryToken(context, token, origin, refusals);
  // Local use is not a warning: root uses the token for everyday commands on the host.
  const level = origin.isLoopback ? "info" : "warn";
  context.log[level]("api.recovery_used", { remote_address: origin.remoteAddress });
  const nothing = {
    clientId: undefined,
    request: undefined,
    requestId: undefined,
    peer: undefined,
    operator: undefined,
  };
  return { type: "recovery", scopes: ["admin"], ...nothing };
}

/** Throws Refusal if the token is not this host's recovery token, or if it was relayed. */
function checkRecoveryToken(
  context: ApiContext,
  token: string,
  origin: RequestOrigin,
  refusals: RefusalLog,
): asserts origin is Extract<RequestOrigin, { type: "http" }> {
  if (origin.type === "relay") throw new Refusal("UNAUTHORIZED", "a recovery token is not accepted over a relay");
  if (!timingSafeEqual(hashSecret(token), context.recoveryHash)) {
    refusals.write("api.recovery_refused", origin.remoteAddress);
    throw new Refusal(
      "UNAUTHORIZED",
      "the recovery token is not this peer's: read it again, because it changes whenever the agent starts",
    );
  }
}

/** Operations that an internal peer answers to anyone. */
const ALWAYS_ANSWERED: ReadonlySet<OperationName> = new Set([
  "getLive",
  "getReady",
  "getIdentity",
  "getCertificate",
  "redeemTicket",
  "redeemSharedTicket",
  "surveyUpgrade",
  "upgradeCluster",
]);

/** Operations that only the peer itself can answer. An internal peer accepts them if another member relays them. */
const ABOUT_THE_PEER: ReadonlySet<OperationName> = new Set(["getReport", "trace"]);

/**
 * Refuses operators on a peer whose `api_access` is `internal`, before their tokens and bodies are read. Such a peer still
 * answers health, identity, invited hosts, `arctic cluster upgrade`, callers with the recovery token, and relayed
 * requests that only it can answer. `route` is absent for the token endpoint and metrics. Throws Refusal.
 */
export function checkInternal(
  context: ApiContext,
  { headers, origin }: IncomingRequest,
  route: Route | undefined,
  refusals: RefusalLog,
): void {
  if (context.peer()?.ownBody()?.api_access !== "internal") return;
  if (route !== undefined && ALWAYS_ANSWERED.has(route.name)) return;
  const isOnlyHere = route !== undefined && (route.operation.effect === "write" || ABOUT_THE_PEER.has(route.name));
  if (isOnlyHere && origin.type === "relay") return;
  const { recovery } = credentialsFrom(headers);
  if (recovery === undefined)
    throw new Refusal(
      "API_INTERNAL_ONLY",
      "this peer answers operators only through other peers: send the request to another peer",
    );
  checkRecoveryToken(context, recovery, origin, refusals);
}
