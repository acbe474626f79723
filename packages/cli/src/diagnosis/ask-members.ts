import { ApiError, type Client, ConnectionError, type Peer } from "@arctic/client";
import { isAgent } from "@arctic/controlplane";

/**
 * A member's answer, or the reason why there is none. `needsOperator` is true if the member answers only requests
 * signed with an operator's secret.
 */
export type MemberReply<T> =
  | { readonly peer: Peer; readonly type: "answer"; readonly value: T }
  | { readonly peer: Peer; readonly type: "silent"; readonly reason: string; readonly needsOperator?: boolean };

/** Limits concurrent requests, because each answer can be slow and a single peer relays them all. */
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
    // Without an operator's secret, root can query only the agent on its own host.
    const needsOperator = error instanceof ApiError && error.code === "SIGNATURE_NEEDED";
    return { peer, type: "silent", reason: error.message, needsOperator };
  }
}
