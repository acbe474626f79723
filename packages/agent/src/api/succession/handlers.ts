/** The new host's side of a succession: it shows its claim, and collects the members' hand-overs for the operator's command. */

import type { BodyOf, HandOver, SuccessionClaim, SuccessorAdmission } from "@arctic/client/schema";
import { Refusal } from "@arctic/controlplane/agent";
import type { PeerId } from "@arctic/core";
import { isHandOverValid, isSignedWith } from "@arctic/core/internal";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { ApiContext, Handlers } from "../resources/context.ts";
import { reply } from "../resources/context.ts";
import { licenseRootOf } from "../tickets/hosts.ts";
import { licensesOf, membershipRecords, passToCore } from "./search.ts";

/** A claim before the host has joined. It lives in memory, while the command keeps repeating it. */
interface Waiting extends BodyOf<"claimSuccession"> {
  readonly endsAtMs: number;
  readonly handOvers: Map<PeerId, HandOver>;
}

const CLAIM_MS = 60_000;
const MAX_HAND_OVERS = 16;

const waitingByAgent = new WeakMap<ApiContext, Waiting>();

function waitingAt(context: ApiContext): Waiting | undefined {
  const waiting = context.peer() === undefined ? waitingByAgent.get(context) : undefined;
  return waiting !== undefined && context.clock.elapsedMs() < waiting.endsAtMs ? waiting : undefined;
}

export const successionHandlers: Pick<Handlers, "claimSuccession" | "getSuccession" | "handOver" | "askSuccessor"> = {
  claimSuccession: ({ context, body }) => {
    if (context.peer() !== undefined)
      throw new Refusal("ALREADY_BOOTSTRAPPED", "this host is a peer already, so it cannot become a successor");
    if ((body.cluster_id ?? body.root_key) === undefined)
      throw new Refusal("MISSING_FIELD", "body: set cluster_id or root_key");
    const before = waitingAt(context);
    const handOvers = before?.claim.signature === body.claim.signature ? before.handOvers : new Map();
    waitingByAgent.set(context, { ...body, handOvers, endsAtMs: context.clock.elapsedMs() + CLAIM_MS });
    return reply({ hand_overs: [...handOvers.values()] });
  },
  getSuccession: ({ context }) => reply({ claim: context.peer()?.metadata.succession ?? waitingAt(context)?.claim }),
  handOver: ({ context, body }) => {
    const peer = context.peer();
    const waiting = waitingAt(context);
    const expected = peer?.metadata.succession ? expectationOf(peer, peer.metadata.succession) : waiting;
    const { cluster_id = body.cluster_id, root_key = body.license_root.public_key } = expected ?? {};
    const isExpected =
      expected?.claim.peer_id === body.to &&
      cluster_id === body.cluster_id &&
      root_key === body.license_root.public_key;
    const hasEnded = ["left", "revoked"].includes(peer?.node.peers.get(body.from)?.standing ?? "");
    if (!isExpected || hasEnded || !isHandOverValid(context.crypto, body))
      throw new Refusal("NOT_FOUND", "this host waits for no such hand-over");
    if (waiting !== undefined && waiting.handOvers.size < MAX_HAND_OVERS) waiting.handOvers.set(body.from, body);
    if (peer === undefined) return reply({});
    passToCore(peer, body);
    return reply({ joined: admissionOf(peer) });
  },
  askSuccessor: ({ context, body }) => {
    const peer = context.peer();
    const key = peer?.node.peers.isMember(body.from)
      ? peer.node.registry.get("peer", body.from, body.from)?.key
      : undefined;
    // The fingerprint keeps a stranger at the old address from passing a member's question on.
    const isForThisHost = body.tls_fingerprint === peer?.metadata.succession?.tls_fingerprint;
    if (peer === undefined || !isForThisHost || !isSignedWith(context.crypto, "succession-question", key, body))
      throw new Refusal("NOT_FOUND", "this host does not expect this question");
    return reply({ joined: admissionOf(peer) });
  },
};

function admissionOf(peer: LocalPeer): SuccessorAdmission {
  const records = membershipRecords(peer, [peer.identity.peerId]).filter(({ kind }) => kind !== "peer");
  return { ...licensesOf(peer), records };
}

function expectationOf(peer: LocalPeer, claim: SuccessionClaim): BodyOf<"claimSuccession"> {
  return { claim, cluster_id: peer.node.cluster.id, root_key: licenseRootOf(peer).public_key };
}
