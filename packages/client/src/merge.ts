/** The client's methods that move hosts into a cluster. `arctic cluster merge` and `arctic peers replace` show their order. */
import { admitPeer, type Decider, type PeerId, type SignedRecord } from "@arctic/core";
import type { Parts } from "./http/session.ts";
import type { BodyOf, OperationName, ReplyOf } from "./schema/operations.ts";

export type Call = <N extends OperationName>(name: N, parts?: Parts) => Promise<ReplyOf<N>>;
export type Decided = <N extends OperationName>(
  name: N,
  parts: Parts,
  sign: (by: Decider) => SignedRecord,
) => Promise<ReplyOf<N>>;

/** @param decided sends a request, and signs its decision if the agent asks for that */
export function mergeMethods(call: Call, decided: Decided) {
  return {
    /** Returns the parts of the configuration that a merge needs and that no list contains. */
    getMergeFacts: () => call("getMergeFacts"),
    /** Signs the admission of another cluster's host. The host becomes a member when it connects after its `move`. */
    createAdmission: (peerId: PeerId) =>
      decided("createAdmission", { body: { peer_id: peerId } }, (by) => admitPeer(by, peerId)),
    /** Makes the peer dial members of another cluster, and returns the first that answers. */
    checkMove: (body: BodyOf<"checkMove">) => call("checkMove", { body }),
    /** Moves the peer into an older cluster. If the request is relayed, the peer's links close before it can answer. */
    move: (body: BodyOf<"move">) => call("move", { body }),
    /** Makes the peer dial a member whose address has changed. */
    dialMember: (body: BodyOf<"dialMember">) => call("dialMember", { body }),
    /** On a new host: shows the claim for a minute, and returns the members' answers so far. */
    claimSuccession: (body: BodyOf<"claimSuccession">) => call("claimSuccession", { body }),
    /** Returns the host's claim to replace a member. The caller must verify it. */
    getSuccession: () => call("getSuccession"),
    /** Answers a verified claim. Only a member's agent can sign the body. */
    handOver: (body: BodyOf<"handOver">) => call("handOver", { body }),
    /** Asks a successor for its admission. A member signs the question. */
    askSuccessor: (body: BodyOf<"askSuccessor">) => call("askSuccessor", { body }),
  };
}
