import type { Peer } from "@arctic/client/schema";
import { entryOf, reasonForReplacing } from "@arctic/controlplane";
import {
  checkConditions,
  etagOf,
  fieldRefusal,
  isDown,
  jsonFromBody,
  parseHostPort,
  Refusal,
  servesDashboard,
} from "@arctic/controlplane/agent";
import {
  admitPeer,
  bytesFromBase64url,
  type Decider,
  isTombstone,
  type PeerBody,
  type PeerId,
  type PeerView,
  replacePeer,
  revoke,
  rfc3339FromMs,
  type SignedRecord,
} from "@arctic/core";
import { faultText } from "@arctic/core/faults";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { FoundPeer } from "../../peer/pending.ts";
import { type Presence, presenceOf } from "../../peer/presence.ts";
import { reportedFaults } from "../../peer/state-report.ts";
import { applyDecisions } from "../access/decision.ts";
import { callerName } from "../access/token.ts";
import { pageOf } from "../http/page.ts";
import { refusalFromRejection, throwIfRejected } from "../http/refusals.ts";
import { ownFaults } from "../problems/own-faults.ts";
import { authorOf, type Call, type Handlers, relayTo, reply } from "./context.ts";
import { ownState, peersWithoutAgent, stateOfPeer } from "./peer-state.ts";

export const peerHandlers: Pick<
  Handlers,
  "listPeers" | "getPeer" | "addPeer" | "dialMember" | "updatePeer" | "deletePeer" | "removeSelf"
> = {
  listPeers: ({ peer, query }) => {
    const { is_local } = query;
    const wanted = allPeers(peer()).filter((item) => is_local === undefined || String(item.is_local) === is_local);
    const { items, ...next } = pageOf(wanted, (item) => item.id, query);
    return reply({ peers: items, ...next });
  },
  getPeer: ({ peer, params }) => reply(peerOrProblem(peer(), params.peer_id)),
  addPeer,
  dialMember: async (call) => {
    const { address } = call.body;
    await checkAddress(call, address);
    const outcome = await call.peer().join(address, undefined, undefined);
    if (outcome.type === "joined") return reply({ peer_id: outcome.peer, name: call.peer().nameOf(outcome.peer) });
    const why =
      outcome.found === undefined
        ? "no peer answers there"
        : `${outcome.found.peer} answers there, and is not a member`;
    throw new Refusal(
      "PEER_UNREACHABLE",
      `no member was reached at ${address}: ${why}. Check the address and its port`,
    );
  },
  updatePeer: (call) => {
    const peer = call.peer();
    const { peer_id } = call.params;
    if (peer_id === peer.identity.peerId) return reply(updateSelf(call, peer));
    peerOrProblem(peer, peer_id);
    return relayTo(peer_id);
  },
  deletePeer: (call) => {
    const peer = call.peer();
    const { peer_id } = call.params;
    if (peer_id === peer.identity.peerId)
      throw new Refusal(
        "INVALID_REQUEST",
        "path.peer_id: this is the answering peer: leave with DELETE /v1/peers/self, or send the request to another member",
        { needs_other_peer: true },
      );
    if (call.origin.type === "relay" && call.origin.from === peer_id)
      throw new Refusal(
        "INVALID_REQUEST",
        "path.peer_id: this peer relays the request, and its links would close before the answer: call another member directly, or leave with DELETE /v1/peers/self",
        { needs_other_peer: true },
      );
    if (peerOrProblem(peer, peer_id).state !== "revoked") applyDecisions(peer, revocation(call));
    return reply(peerOrProblem(peer, peer_id));
  },
  removeSelf: ({ peer }) => {
    throwIfRejected(peer().feed({ type: "leave" }));
    return reply(undefined);
  },
};

/** Returns the caller's revocation. Throws Refusal if the request names a successor that the revocation does not name. */
function revocation(call: Call<"deletePeer">): SignedRecord {
  const { peer_id } = call.params;
  const { successor_name } = call.query;
  const sign = (by: Decider) =>
    successor_name === undefined
      ? revoke(by, peer_id, `deleted by ${callerName(call.caller)}`)
      : replacePeer(by, peer_id, reasonForReplacing(successor_name), successor_name);
  const record = call.decide({ kind: "revocation", id: peer_id, sign });
  if (successor_name !== undefined && (isTombstone(record) || record.body.successor_name !== successor_name))
    throw new Refusal("INVALID_REQUEST", "X-Arctic-Decision: its successor_name differs from query.successor_name");
  return record;
}

const RECORD_LIMIT_MS = 3_000;
const RECORD_POLL_MS = 25;

/**
 * Dials the address and adds the peer that answers there. The caller's decision must name that peer. Without a
 * decision, the caller gets that peer's id and key (`ADMISSION_NEEDED`), so that it can sign an admission.
 */
async function addPeer(call: Call<"addPeer">) {
  const peer = call.peer();
  const { address, expect_key } = call.body;
  const known = memberAt(peer, address);
  if (known?.reachability === "connected") throw alreadyExists(address, known.peerId);
  await checkAddress(call, address);
  const connectedBefore = new Set(
    peer.node.peers.list().flatMap((view) => (view.link === undefined ? [] : view.peerId)),
  );
  const expectKey = expect_key === undefined ? undefined : bytesFromBase64url(expect_key);
  const attached = call.attachedDecisions("admission")[0];
  const first = await peer.join(address, expectKey, attached);
  const found = first.type === "failed" ? first.found : undefined;
  const outcome = found === undefined ? first : await peer.join(address, expectKey, admission(call, address, found));
  if (outcome.type === "failed") throw joinProblem(address, outcome.rejection);
  if (connectedBefore.has(outcome.peer)) throw alreadyExists(address, outcome.peer);
  await waitForRecord(call, peer, outcome.peer);
  return reply(peerOrProblem(peer, outcome.peer));
}

function admission(call: Call<"addPeer">, address: string, found: FoundPeer) {
  const { peer, publicKey } = found;
  try {
    return call.decide({ kind: "admission", id: peer, sign: (by) => admitPeer(by, peer) });
  } catch (error) {
    if (!(error instanceof Refusal) || error.code !== "SIGNATURE_NEEDED") throw error;
    throw new Refusal("ADMISSION_NEEDED", `an operator has to admit ${peer}, which answers at ${address}`, {
      peer_id: peer,
      public_key: publicKey,
    });
  }
}

function memberAt(peer: LocalPeer, address: string): PeerView | undefined {
  return peer
    .otherMembers()
    .find((view) => view.provenAddresses.includes(address) || peer.bodyOf(view.peerId)?.addresses.includes(address));
}

async function checkAddress(call: Pick<Call<"addPeer">, "context" | "peer">, address: string): Promise<void> {
  const host = parseHostPort(address)?.host ?? "";
  try {
    await call.context.resolve(host);
  } catch (error) {
    throw new Refusal("PEER_UNREACHABLE", error instanceof Error ? error.message : `${host} cannot be dialled`);
  }
}

function alreadyExists(address: string, peerId: PeerId): Refusal {
  return new Refusal("ALREADY_EXISTS", `the peer at ${address} is already a member: ${peerId}`, { peer_id: peerId });
}

function joinProblem(address: string, rejection: Parameters<typeof refusalFromRejection>[0] | undefined): Refusal {
  if (rejection === undefined)
    return new Refusal("PEER_UNREACHABLE", `the peer at ${address} did not finish a handshake in time`);
  const { code } = refusalFromRejection(rejection);
  if (code === "PEER_UNREACHABLE") return new Refusal(code, `no agent was reached at ${address}: ${rejection.message}`);
  if (code === "NODE_LIMIT_EXCEEDED") return new Refusal(code, `${address} was not added: ${rejection.message}`);
  return new Refusal(
    "HANDSHAKE_FAILED",
    `the peer at ${address} was not added: ${rejection.message}. It needs a license of the same customer, and its owner must allow this cluster to take it over: see --accept-key and --reopen in arctic bootstrap --help`,
    { rejection: rejection.code },
  );
}

/** Waits for the new peer's own record, which arrives shortly after the handshake. */
async function waitForRecord(call: Call<"addPeer">, peer: LocalPeer, id: PeerId): Promise<void> {
  const { clock } = call.context;
  const untilMs = clock.elapsedMs() + RECORD_LIMIT_MS;
  while (peer.bodyOf(id) === undefined && clock.elapsedMs() < untilMs) {
    await new Promise<void>((resolve) => clock.after(RECORD_POLL_MS, resolve));
  }
}

function updateSelf(call: Call<"updatePeer">, peer: LocalPeer): Peer {
  const current = peer.ownBody();
  if (current === undefined) throw new Refusal("PEER_LEFT", "this peer has left its cluster");
  checkConditions(call.conditions, peerEtag(current), `the peer ${current.name}`);
  const { entry, addresses, ...plain } = call.body;
  const { name = current.name } = plain;
  if (name !== current.name && peer.otherMembers().some(({ peerId }) => peer.nameOf(peerId) === name))
    throw fieldRefusal("body.name", `another peer has the name ${name}: choose another name`, "CONFLICT");
  const announced = addresses ?? peer.announcedAddresses();
  const claimedAt = rfc3339FromMs(call.context.clock.now());
  const next = {
    ...current,
    ...plain,
    addresses: announced.length === 0 ? peer.defaultAddresses() : announced,
    ...(addresses !== undefined && { fixed_addresses: addresses }),
    ...(entry === undefined ? {} : { entry: { role: entry.role, claimed_at: claimedAt } }),
  };
  const { rejection } = peer.write("peer", peer.identity.peerId, jsonFromBody(next), authorOf(call));
  throwIfRejected(rejection);
  if (addresses !== undefined) peer.announce(addresses.length === 0 ? undefined : addresses);
  return peerOrProblem(peer, peer.identity.peerId);
}

export function allPeers(peer: LocalPeer): Peer[] {
  const withoutAgent = peersWithoutAgent(peer);
  const presence = presenceOf(peer);
  const others = peer.node.peers.list().map((view) => otherPeer(peer, view, withoutAgent, presence));
  return [ownPeer(peer, presence), ...others].sort((a, b) => (a.id < b.id ? -1 : 1));
}

function peerOrProblem(peer: LocalPeer, id: PeerId): Peer {
  if (id === peer.identity.peerId) return ownPeer(peer);
  const view = peer.node.peers.get(id);
  if (view === undefined) throw notFound(id);
  return otherPeer(peer, view);
}

function notFound(id: PeerId): Refusal {
  return new Refusal("NOT_FOUND", `no peer ${id} is known here`);
}

function ownPeer(peer: LocalPeer, { isCutOff }: Presence = presenceOf(peer)): Peer {
  return {
    ...announcedBy(peer.ownBody(), []),
    id: peer.identity.peerId,
    public_key: peer.metadata.public_key,
    is_local: true,
    state: ownState(peer),
    ...((isCutOff || peer.otherAgents().some(isDown)) && { is_cut_off: isCutOff }),
    ...faultFields(ownFaults(peer).filter(({ code }) => entryOf(code).severity !== "note")),
  };
}

function faultFields(faults: Peer["faults"]): Pick<Peer, "faults" | "problems"> {
  return { faults, problems: faults.map(faultText) };
}

function otherPeer(
  peer: LocalPeer,
  view: PeerView,
  withoutAgent = peersWithoutAgent(peer),
  { unknown } = presenceOf(peer),
): Peer {
  const isFollower = peer.isFollower(view.peerId);
  return {
    ...announcedBy(peer.bodyOf(view.peerId), view.provenAddresses),
    id: view.peerId,
    ...(view.publicKey === undefined ? {} : { public_key: view.publicKey }),
    is_local: false,
    ...(isFollower && { is_follower: true }),
    ...(isDown(view) && !isFollower ? { is_down: true } : peer.dataplane.pathTo(view.peerId)),
    state: stateOfPeer(view),
    ...(unknown.has(view.peerId) && { is_unknown: true }),
    ...(isDown(view) && withoutAgent.has(view.peerId) && { is_agent_down: true }),
    ...faultFields(reportedFaults(peer, view) ?? []),
    ...(view.lastSeenAt === undefined ? {} : { last_seen_at: rfc3339FromMs(view.lastSeenAt) }),
    ...(view.ending === undefined ? {} : { revoked_by: view.ending.by, reason: view.ending.reason }),
    ...(view.ending?.successorName !== undefined && { successor_name: view.ending.successorName }),
  };
}

/** The fields from the peer's signed record. They are empty if this peer does not hold that record. */
function announcedBy(body: PeerBody | undefined, proven: readonly string[]) {
  const addresses = [...(body?.addresses ?? proven)];
  const [address = addresses[0]] = proven;
  return {
    name: body?.name ?? "",
    description: body?.description ?? "",
    ...(address === undefined ? {} : { address }),
    addresses,
    fixed_addresses: [...(body?.fixed_addresses ?? [])],
    api_access: body?.api_access ?? ("full" as const),
    ...(body?.entry === undefined ? {} : { entry: { role: body.entry.role, claimed_at: body.entry.claimed_at } }),
    ...(body === undefined
      ? {}
      : { created_at: body.created_at, agent_version: body.agent_version, tls_fingerprint: body.tls_fingerprint }),
    dashboard: servesDashboard(body),
    is_relay: body?.is_relay === true,
    ...(body?.is_metered === true && { is_metered: true }),
    has_dataplane: body?.pegasus !== undefined || body?.tunnel !== undefined,
    ...(body === undefined ? {} : { etag: peerEtag(body) }),
  };
}

function peerEtag(body: PeerBody): string {
  const { name, description, api_access, entry, is_relay } = body;
  return etagOf(JSON.stringify([name, description, api_access, entry?.role, servesDashboard(body), is_relay === true]));
}
