/** Sends the same query to all gateways, and reports which gateways did not answer. */
import type { Peer } from "../../schema/peer.ts";

export type GatewayPeer = Pick<Peer, "id" | "name" | "is_down" | "is_unknown" | "is_agent_down" | "has_dataplane">;

export type GatewayReply<T> =
  | { readonly peer: GatewayPeer; readonly state: "answered"; readonly value: T }
  | { readonly peer: GatewayPeer; readonly state: "down" | "no_dataplane" | "no_answer" }
  | { readonly peer: GatewayPeer; readonly state: "failed"; readonly error: Error };

/** Whether a gateway's data is part of a result. A peer without a data plane has no data. */
export interface GatewayStatus {
  readonly peer_id: Peer["id"];
  readonly name: string;
  readonly state: GatewayReply<unknown>["state"];
  /** Why the gateway did not answer, and what to do. */
  readonly reason?: string;
}

export interface GatewayPollOptions<T> {
  /** Rejects with an Error. If an agent refused the request, the error has the HTTP `status`. */
  readonly ask: (peer: GatewayPeer) => Promise<T>;
  /** The maximum number of gateways to wait for at a time. */
  readonly concurrency: number;
  /** After this time, a round continues without the gateway. */
  readonly patienceMs: number;
}

/**
 * Runs one round, and returns one reply per peer, in the order of `peers`. `onProgress` receives the replies so far. If
 * no gateway answers and at least one refuses the request or the caller (400, 401 or 403), the round rejects with that
 * error.
 */
export type GatewayPoll<T> = (
  peers: readonly GatewayPeer[],
  onProgress?: (replies: readonly GatewayReply<T>[]) => void,
) => Promise<GatewayReply<T>[]>;

/**
 * Creates a poll. A request that misses its round stays open. Later rounds neither repeat it nor wait for it, but use
 * its answer once it has arrived.
 */
export function createGatewayPoll<T>({ ask, concurrency, patienceMs }: GatewayPollOptions<T>): GatewayPoll<T> {
  const requestByPeer = new Map<string, Promise<GatewayReply<T>>>();
  const replyInTime = async (peer: GatewayPeer): Promise<GatewayReply<T>> => {
    const late = requestByPeer.get(peer.id);
    const request = late ?? replyOf(peer, ask);
    requestByPeer.set(peer.id, request);
    const reply = await within(request, late === undefined ? patienceMs : 0);
    if (reply === undefined) return { peer, state: "no_answer" };
    requestByPeer.delete(peer.id);
    return reply;
  };
  return async (peers, onProgress) => {
    const queue = peers.entries();
    const replies: GatewayReply<T>[] = [];
    const work = async (): Promise<void> => {
      for (const [index, peer] of queue) {
        replies[index] = await replyInTime(peer);
        onProgress?.(replies.filter((reply) => reply !== undefined));
      }
    };
    await Promise.all(Array.from({ length: concurrency }, work));
    const errors = replies.flatMap((reply) => (reply.state === "failed" ? reply.error : []));
    const refusal = errors.find((error) => [400, 401, 403].includes(statusOf(error)));
    if (refusal !== undefined && !replies.some(({ state }) => state === "answered")) throw refusal;
    return replies;
  };
}

async function replyOf<T>(peer: GatewayPeer, ask: GatewayPollOptions<T>["ask"]): Promise<GatewayReply<T>> {
  if (!peer.has_dataplane) return { peer, state: "no_dataplane" };
  if (peer.is_down === true) return { peer, state: "down" };
  try {
    return { peer, state: "answered", value: await ask(peer) };
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    return { peer, state: "failed", error };
  }
}

function statusOf(error: Error): number {
  return "status" in error ? Number(error.status) : 0;
}

/** Returns `undefined` if the promise has not settled after the delay. */
async function within<T>(promise: Promise<T>, delayMs: number): Promise<T | undefined> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const expiry = new Promise<undefined>((resolve) => {
    timer = setTimeout(() => resolve(undefined), delayMs);
  });
  try {
    return await Promise.race([promise, expiry]);
  } finally {
    clearTimeout(timer);
  }
}

/** Returns the status of each gateway. `detailsOf` adds the fields of a gateway that has answered. */
export function gatewayStatuses<T, Details extends object>(
  replies: readonly GatewayReply<T>[],
  detailsOf: (value: T) => Details,
): (GatewayStatus & Partial<Details>)[] {
  return replies.map((reply) => {
    const status = { peer_id: reply.peer.id, name: reply.peer.name, state: reply.state };
    const more = reply.state === "answered" ? detailsOf(reply.value) : { reason: reasonOf(reply) };
    return { ...status, ...more } as GatewayStatus & Partial<Details>;
  });
}

const UNREACHABLE = "unreachable from the answering peer";

function reasonOf(reply: Exclude<GatewayReply<unknown>, { state: "answered" }>): string {
  switch (reply.state) {
    case "down":
      if (reply.peer.is_unknown === true) return UNREACHABLE;
      return reply.peer.is_agent_down === true ? "its agent is down" : "it is down";
    case "no_dataplane":
      return "it has no data plane, so it carries no traffic";
    case "no_answer":
      return "it has not answered in time";
    case "failed":
      // The refusal names the gateway, so each gateway would get a note of its own.
      if ("code" in reply.error && reply.error.code === "PEER_UNREACHABLE") return UNREACHABLE;
      return reply.error.message.replace(/\.$/, "");
  }
}

/** True if the result may lack data from this gateway. */
export function isMissing({ state }: GatewayStatus): boolean {
  return state !== "answered" && state !== "no_dataplane";
}
