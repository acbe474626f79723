import { ApiError, type Client, ConnectionError, type Peer } from "@arctic/agent/client";
import { isAgent } from "@arctic/agent/client/portable";

/** A member's answer, or why there is none. `needsOperator`: it answers only requests that an operator's secret signs. */
export type MemberReply<T> =
  | { readonly peer: Peer; readonly type: "answer"; readonly value: T }
  | { readonly peer: Peer; readonly type: "silent"; readonly reason: string; readonly needsOperator?: boolean };

/** Each answer may take a while, and one peer relays all of them. */
const CONCURRENCY = 16;

/** Asks every member the same question, through the called peer. Followers, and members that left or were revoked, are not asked. */
export async function askMembers<T>(
  client: Client,
  peers: readonly Peer[],
  ask: (member: Client, peer: Peer) => Promise<T>,
): Promise<MemberReply<T>[]> {
  const queue = peers.filter(isAgent).entries();
  const answers: MemberReply<T>[] = [];
  const worker = async () => {
    for (const [index, peer] of queue) answers[index] = await answerOf(peer, () => ask(client.viaPeer(peer.id), peer));
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, worker));
  return answers;
}

async function answerOf<T>(peer: Peer, ask: () => Promise<T>): Promise<MemberReply<T>> {
  try {
    return { peer, type: "answer", value: await ask() };
  } catch (error) {
    if (!(error instanceof ApiError || error instanceof ConnectionError)) throw error;
    // Root can ask the agent of its own host without the operator's secret, and no other one.
    const needsOperator = error instanceof ApiError && error.code === "SIGNATURE_NEEDED";
    return { peer, type: "silent", reason: error.message, needsOperator };
  }
}
