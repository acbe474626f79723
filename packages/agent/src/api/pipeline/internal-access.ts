import type { LocalPeer } from "../../peer/local-peer.ts";
import { Problem } from "../http/problem.ts";
import type { RequestOrigin } from "../request/context.ts";
import type { OperationName } from "../schema/operations.ts";

/** Operations that an internal peer answers to anyone. */
const ALWAYS_ANSWERED: ReadonlySet<OperationName> = new Set(["getLive", "getReady", "getIdentity", "redeemTicket"]);

/** Only the peer itself can answer these, so other members may relay them. */
const ABOUT_THE_PEER: ReadonlySet<OperationName> = new Set(["getReport", "trace"]);

/** The parts of a request that `checkInternal` reads. */
export interface InternalRequest {
  /** `undefined` for endpoints outside the table: the token endpoint and metrics. */
  readonly operation: OperationName | undefined;
  readonly effect: "read" | "write";
  readonly origin: RequestOrigin;
  /** Whether the request has a recovery token. Authentication verifies it later. */
  readonly hasRecoveryToken: boolean;
}

/**
 * Refuses operators on a peer whose `api_access` is `internal`, before their tokens and bodies are read. Such a peer still
 * answers health, identity, invited hosts, callers with the recovery token, and relayed requests that only it
 * can answer. Throws Problem.
 */
export function checkInternal(peer: LocalPeer, request: InternalRequest): void {
  if (peer.ownBody()?.api_access !== "internal" || request.hasRecoveryToken) return;
  if (request.operation !== undefined && ALWAYS_ANSWERED.has(request.operation)) return;
  const isOnlyHere =
    request.effect === "write" || (request.operation !== undefined && ABOUT_THE_PEER.has(request.operation));
  if (isOnlyHere && request.origin.type === "relay") return;
  throw new Problem("API_INTERNAL_ONLY", "this peer answers operators only through other peers: call one of those");
}
