import { Refusal } from "@arctic/controlplane/agent";
import {
  type Crypto,
  checkRecordShape,
  type Decider,
  isId,
  isJsonObject,
  isOperatorKeyId,
  parseJson,
  rfc3339FromMs,
  type SignedRecord,
  subjectOf,
} from "@arctic/core";
import type { Clock } from "../../base/host/clock.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { STAND_IN_CANNOT_DECIDE } from "../../stored/hashed-secrets.ts";
import type { RequestHeaders } from "../http/message.ts";
import { throwIfRejected } from "../http/refusals.ts";
import type { Caller } from "./token.ts";

/** The header that carries an operator's signed decision: the record's JSON as base64url. Commas separate several. */
export const DECISION_HEADER = "x-arctic-decision";

/** A decision that an operator has to sign before a request can be carried out. */
export interface WantedDecision {
  readonly kind: "admission" | "revocation" | "credential" | "rotation" | "policy";
  /** The id of the subject. Absent if the operator chooses it. */
  readonly id?: string;
  /** The details that a caller needs to sign the decision itself. */
  readonly details?: Readonly<Record<string, unknown>>;
  /** Signs the decision on this peer, for a caller that has given this peer its secret. */
  readonly sign: (by: Decider) => SignedRecord;
}

/** The parts of a request that its decision depends on. */
interface DecisionRequest {
  readonly peer: LocalPeer;
  readonly caller: Caller | undefined;
  readonly headers: RequestHeaders;
}

/** Returns the caller's own decisions in the request. Throws Refusal if one is malformed, or of another kind. */
export function decisionsIn({ peer, caller, headers }: DecisionRequest, kind: WantedDecision["kind"]): SignedRecord[] {
  if (caller?.hasStandIn === true) throw new Refusal("FORBIDDEN", STAND_IN_CANNOT_DECIDE);
  return (headers.get(DECISION_HEADER)?.split(",") ?? []).map((text) => {
    const record = recordFrom(text);
    if (record.kind !== kind) throw new Refusal("INVALID_REQUEST", `X-Arctic-Decision: not the ${kind}`);
    if (isSignedByCaller(peer, caller, record)) return record;
    throw new Refusal("FORBIDDEN", "X-Arctic-Decision: the caller did not sign this decision");
  });
}

/** Like {@link decisionsIn}, for the policy records in the body of a change set. */
export function decisionsInBody(
  peer: LocalPeer,
  caller: Caller | undefined,
  values: readonly unknown[] | undefined,
): SignedRecord[] | undefined {
  if (caller?.hasStandIn === true) throw new Refusal("FORBIDDEN", STAND_IN_CANNOT_DECIDE);
  return values?.map((value, at) => {
    const checked = checkRecordShape(value);
    if (!checked.ok || checked.value.kind !== "policy")
      throw new Refusal("INVALID_REQUEST", `body.records.${at}: not a signed policy record`);
    if (isSignedByCaller(peer, caller, checked.value)) return checked.value;
    throw new Refusal("FORBIDDEN", `body.records.${at}: the caller did not sign this decision`);
  });
}

function isSignedByCaller({ node }: LocalPeer, caller: Caller | undefined, { owner }: SignedRecord): boolean {
  const key = isOperatorKeyId(owner) ? node.cluster.clients.key(owner) : undefined;
  return key !== undefined && key.clientId === caller?.clientId;
}

function recordFrom(text: string): SignedRecord {
  try {
    const value = parseJson(Buffer.from(text, "base64url").toString("utf8"));
    const checked = isJsonObject(value) ? checkRecordShape(value) : undefined;
    if (checked?.ok === true) return checked.value;
  } catch {
    // Reported below.
  }
  throw new Refusal("INVALID_REQUEST", "X-Arctic-Decision: not a signed record as base64url of its JSON");
}

/**
 * Returns the caller's decision. The request carries it, or this peer signs it with the secret that the caller gave it.
 * Throws Refusal if there is no decision, or if it does not fit the request.
 */
export function decisionOf(signer: Signer, request: DecisionRequest, wanted: WantedDecision): SignedRecord {
  const { kind, id, details, sign } = wanted;
  const [attached] = decisionsIn(request, kind);
  if (attached !== undefined && id !== undefined && subjectOf(attached.id) !== id)
    throw new Refusal("INVALID_REQUEST", `X-Arctic-Decision: not the ${kind} of ${id}`);
  if (attached !== undefined) return attached;
  const { peer, caller } = request;
  // A caller rotates only its own key.
  const ended = kind === "rotation" ? caller?.clientId : id;
  const after = isId("cli", ended) ? peer.node.cluster.decidedUntil(ended) : undefined;
  const by = deciderOf(signer, peer, caller);
  if (by !== undefined) return sign({ ...by, after });
  throw new Refusal("SIGNATURE_NEEDED", SIGN_ELSEWHERE, {
    kind,
    ...(id === undefined ? {} : { id }),
    ...(after === undefined ? {} : { after: rfc3339FromMs(after) }),
    ...details,
  });
}

export const SIGN_ELSEWHERE =
  "an operator has to sign this: use the CLI, or a token that this peer issued since its last start";

/** The parts of the agent that signing needs. */
export interface Signer {
  readonly crypto: Crypto;
  readonly clock: Clock;
}

/** Returns the caller as a signer of decisions, if it has given this peer its secret. */
export function deciderOf({ crypto, clock }: Signer, peer: LocalPeer, caller: Caller | undefined): Decider | undefined {
  const { operator, batch } = caller ?? {};
  return operator && { crypto, operator, customerId: peer.node.cluster.license.customer_id, now: clock.now(), batch };
}

/** Stores the decisions and sends them to the cluster. Throws Refusal and StoreError. */
export function applyDecisions(peer: LocalPeer, ...records: readonly SignedRecord[]): void {
  throwIfRejected(peer.feed({ type: "decide", records }));
}
