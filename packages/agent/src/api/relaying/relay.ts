import { type Conditions, Refusal } from "@arctic/controlplane/agent";
import { isId, type PeerId, parseJson } from "@arctic/core";
import * as z from "zod";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { type Answer, answerFromProblem, JSON_TYPE, type RequestHeaders } from "../http/message.ts";
import { callMember } from "./forwarding.ts";
import { SEEN_HEADER, seenIn } from "./seen-records.ts";

/** An operator's request on its way to another peer. */
export interface RelayedRequest extends Conditions {
  /** Chosen by the operator, or else by the first peer. A request that repeats an id is answered but not carried out again. */
  readonly id: string;
  readonly method: string;
  /** Includes the query. */
  readonly path: string;
  /** The operator's token for this request. The receiving peer verifies it. */
  readonly token: string;
  /** The operator's signed decisions, encoded as in `X-Arctic-Decision`. */
  readonly decision: string | undefined;
  /** The records that the operator has seen, as in `X-Arctic-Seen`. */
  readonly seen?: string | undefined;
  /** JSON text. */
  readonly body: string | undefined;
  /** The number of links that the request has crossed, including the current link. */
  readonly hops: number;
}

/** One link to the primary, and one from there to the owner. */
export const MAX_HOPS = 2;

/** Accepts only values that an HTTP request could also carry. */
const requestSchema = z
  .object({
    format: z.literal(1),
    id: z.string().regex(/^[A-Za-z0-9_-]{16,64}$/),
    method: z.enum(["GET", "POST", "PUT", "DELETE"]),
    path: z
      .string()
      .max(4096)
      .regex(/^\/[\x21-\x7e]*$/),
    token: z
      .string()
      .max(8192)
      .regex(/^[A-Za-z0-9._-]*$/),
    decision: z
      .string()
      .max(16_384)
      .regex(/^[A-Za-z0-9_,-]*$/)
      .optional(),
    seen: z.string().max(16_384).optional(),
    if_match: z.string().max(16_384).optional(),
    if_none_match: z.string().max(16_384).optional(),
    body: z.string().optional(),
    hops: z.int().min(1).max(MAX_HOPS),
  })
  .refine(({ method, body }) => method !== "GET" || body === undefined);

/** Sends the request over the link to the peer and waits for its answer. Throws Refusal. */
export async function relay(peer: LocalPeer, to: PeerId, request: RelayedRequest): Promise<Answer> {
  if (request.hops > MAX_HOPS)
    throw new Refusal("PEER_UNREACHABLE", `the request would take more than ${MAX_HOPS} hops to reach ${to}`);
  if (!peer.node.peers.isMember(to)) throw new Refusal("NOT_FOUND", `${to} is not a member of this cluster`);
  if (peer.isFollower(to))
    throw new Refusal("INVALID_REQUEST", `${peer.nameOf(to)} is a follower: it runs no agent, and takes no requests`);
  const outcome = await callMember(peer, to, JSON.stringify({ format: 1, ...request }));
  if (outcome.type === "answered") return answerFrom(to, request, outcome.body);
  if (outcome.wasSent) {
    throw unknownOutcome(request, `the request was sent to ${to}, and no answer came`);
  }
  throw unreachable(to);
}

function unreachable(to: PeerId): Refusal {
  return new Refusal("PEER_UNREACHABLE", `${to} cannot be reached from here; nothing was changed`);
}

/** This peer forwards the other peer's answer, so it must be a valid HTTP response. */
const answerSchema = z.object({
  status: z.int().min(200).max(599),
  body: z.string(),
  content_type: z
    .string()
    .regex(/^[\x20-\x7e]{1,100}$/)
    .default(JSON_TYPE),
  seen: z.string().optional(),
});

function answerFrom(to: PeerId, request: RelayedRequest, text: string): Answer {
  try {
    const { status, body, content_type: contentType, ...rest } = answerSchema.parse(parseJson(text));
    const seen = seenIn(rest.seen);
    return { status, body, contentType, ...(seen !== undefined && { headers: { [SEEN_HEADER]: seen } }) };
  } catch {
    // Reported below. An answer that cannot be parsed is never passed on.
  }
  throw unknownOutcome(request, `this peer does not understand the answer of ${to}`);
}

/** The details hold the request's id, so that the caller can retry the request and learn its outcome. */
function unknownOutcome({ id, method }: RelayedRequest, what: string): Refusal {
  const next =
    method === "GET"
      ? "ask again"
      : "send it again with the header Idempotency-Key set to the id in details; it is carried out at most once";
  return new Refusal("OUTCOME_UNKNOWN", `${what}: ${next}`, { idempotency_key: id });
}

/** Answers the requests that members relay. `perform` is the API itself. */
export function createRelayAnswerer(perform: (from: PeerId, request: RelayedRequest) => Promise<Answer>) {
  return async (from: PeerId, text: string): Promise<string> => {
    const request = requestFrom(text);
    const answer = request === undefined ? MALFORMED : await perform(from, request);
    const { status, body, contentType, headers } = fitting(answer);
    const seen = headers?.[SEEN_HEADER];
    return JSON.stringify({ status, body, seen, ...(contentType === JSON_TYPE ? {} : { content_type: contentType }) });
  };
}

/** Leaves room for JSON escapes below core's limit for a frame. */
const MAX_ANSWER_CHARS = 400_000;

function requestFrom(text: string): RelayedRequest | undefined {
  try {
    const parsed = requestSchema.safeParse(parseJson(text));
    if (!parsed.success) return undefined;
    const { id, method, path, token, decision, seen, body, hops, if_match, if_none_match } = parsed.data;
    return { id, method, path, token, decision, seen, body, hops, if_match, if_none_match };
  } catch {
    return undefined;
  }
}

function fitting(answer: Answer): Answer {
  if (answer.body.length <= MAX_ANSWER_CHARS) return answer;
  return answerFromProblem(
    new Refusal("TOO_LARGE", "the answer is too large to relay: request a smaller page with limit"),
  );
}

const MALFORMED = answerFromProblem(new Refusal("INVALID_REQUEST", "the relayed request is malformed"));

/** Returns the peer that should answer, from the header `X-Arctic-Peer`. Throws Refusal. */
export function wantedPeer(headers: RequestHeaders): PeerId | undefined {
  const header = headers.get("x-arctic-peer");
  if (header === null) return undefined;
  if (isId("peer", header)) return header;
  throw new Refusal("INVALID_REQUEST", "X-Arctic-Peer: not a peer_ id");
}
