/** A member's side of a succession: while a relay or a peer that it used to dial is gone, it asks who answers at that peer's addresses. */
import { createClient, fetchTlsFingerprint } from "@arctic/client";
import type { BodyOf, HandOver, SuccessorAdmission } from "@arctic/client/schema";
import { isDown } from "@arctic/controlplane/agent";
import type {
  Crypto,
  JsonObject,
  License,
  LiveRecord,
  OperatorKeyId,
  PeerId,
  PeerView,
  SignedRecord,
} from "@arctic/core";
import { bytesFromBase64url } from "@arctic/core";
import { isClaimValid, signObject } from "@arctic/core/internal";
import type { Log } from "../../base/host/log.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { hasMeteredPath } from "../../peer/quiet-paths.ts";
import { licenseRootOf } from "../tickets/hosts.ts";

const PAUSE_MS = { ordinary: 4_000, metered: 120_000 } as const;
const ANSWER_LIMIT_MS = 5_000;

/** Searches for one missing peer at a time, until the peer stops. */
export function searchForSuccessors(
  peer: LocalPeer,
  { crypto, log }: { readonly crypto: Crypto; readonly log: Log },
): void {
  const asking = new Set<string>();
  let turn = 0;
  const search = (): void => {
    const missing = missingPeers(peer);
    turn += 1;
    const view = missing[turn % missing.length];
    const isMetered = hasMeteredPath(peer, view?.peerId ?? peer.identity.peerId);
    cancel = peer.clock.after(isMetered ? PAUSE_MS.metered : PAUSE_MS.ordinary, search);
    if (view === undefined) return;
    for (const address of [...view.provenAddresses, ...(peer.bodyOf(view.peerId)?.addresses ?? [])]) {
      if (asking.has(address)) continue;
      asking.add(address);
      void meet(peer, crypto, view.peerId, address)
        .then((successor) => successor && log.warn("peer.successor_accepted", { peer_id: successor, address }))
        .catch((error: unknown) => log.debug("peer.no_successor", { address, reason: String(error) }))
        .finally(() => asking.delete(address));
    }
  };
  let cancel = peer.clock.after(PAUSE_MS.ordinary, search);
  peer.subscribe(({ type }) => type === "stopped" && cancel());
}

/** A revoked peer counts only while this peer has no link, because an operator may have revoked it before replacing it. */
function missingPeers(peer: LocalPeer): PeerView[] {
  const { node } = peer;
  const isDialable = (view: PeerView) => view.provenAddresses.length > 0 || peer.bodyOf(view.peerId)?.is_relay === true;
  const all = node.cluster.standing === "member" ? node.peers.list() : [];
  const isAlone = !all.some(({ standing, reachability }) => standing === "member" && reachability === "connected");
  return all.filter((view) => isDialable(view) && (isDown(view) || (isAlone && view.standing === "revoked")));
}

/** Sends nothing but this peer's id before it has verified a claim. Returns the successor once it is linked. */
async function meet(peer: LocalPeer, crypto: Crypto, missing: PeerId, address: string): Promise<PeerId | undefined> {
  const url = `https://${address}`;
  const fingerprint = await fetchTlsFingerprint(url, ANSWER_LIMIT_MS);
  const client = createClient({
    endpoints: [url],
    trust: { type: "fingerprints", sha256: [fingerprint] },
    timeoutMs: ANSWER_LIMIT_MS,
  });
  try {
    const { claim } = await client.getSuccession();
    if (claim === undefined) return undefined;
    if (claim.tls_fingerprint !== fingerprint) throw new Error("its claim names another certificate");
    const { cluster, peers } = peer.node;
    if (peers.get(claim.peer_id)?.reachability === "connected" || claim.peer_id === peer.identity.peerId)
      return undefined;
    if (!peers.isMember(claim.peer_id)) {
      const standingOf = (id: PeerId) => peers.get(id)?.standing;
      const judge = { clients: cluster.clients, rootKey: licenseRootOf(peer).public_key, standingOf };
      const isValid = isClaimValid(crypto, claim, judge);
      // The claim's key may be newer than this peer's records. The successor's admission then shows who has made it.
      if (!isValid && (claim.key_id === undefined || cluster.clients.key(claim.key_id as OperatorKeyId) !== undefined))
        throw new Error("no operator of this cluster has signed its claim");
      const { joined } = isValid
        ? await client.handOver(handOverOf(peer, crypto, { to: claim.peer_id, missing, address }))
        : await client.askSuccessor(questionOf(peer, crypto, fingerprint));
      if (joined !== undefined) passToCore(peer, joined, joined.records as unknown as SignedRecord[]);
    }
    if (!peer.node.peers.isMember(claim.peer_id)) return undefined;
    const outcome = await peer.join(address, bytesFromBase64url(claim.public_key), undefined);
    return outcome.type === "joined" ? outcome.peer : undefined;
  } finally {
    client.close();
  }
}

function handOverOf(peer: LocalPeer, crypto: Crypto, ends: Pick<HandOver, "to" | "missing" | "address">): HandOver {
  const { identity, node } = peer;
  const unsigned = {
    ...ends,
    from: identity.peerId,
    cluster_id: node.cluster.id,
    members: peer.otherMembers().length + 1,
    ...licensesOf(peer),
    license_root: licenseRootOf(peer),
    records: membershipRecords(peer, [identity.peerId, ends.missing]),
  };
  return signObject(crypto, "hand-over", identity.secretKey, unsigned as unknown as JsonObject) as HandOver;
}

function questionOf({ identity }: LocalPeer, crypto: Crypto, tls_fingerprint: string): BodyOf<"askSuccessor"> {
  return signObject(crypto, "succession-question", identity.secretKey, { from: identity.peerId, tls_fingerprint });
}

type Licenses = Pick<SuccessorAdmission, "license" | "kept_licenses">;

export function licensesOf({ node: { cluster } }: LocalPeer): Licenses {
  const kept_licenses = cluster.keptLicenses?.map((license) => ({ ...license })) ?? [];
  return { license: { ...cluster.license }, ...(kept_licenses.length > 0 && { kept_licenses }) };
}

/** Passes another host's licenses and decisions to core, which verifies each. */
export function passToCore(
  peer: LocalPeer,
  { license, kept_licenses = [] }: Licenses,
  records: SignedRecord[] = [],
): void {
  peer.feed({ type: "shown", licenses: [license, ...kept_licenses] as License[], records });
}

/** Returns the records that show who the operators are, and that these peers are members. */
export function membershipRecords({ node: { registry } }: LocalPeer, peers: readonly string[]): HandOver["records"] {
  const isWanted = ({ id }: LiveRecord) => peers.includes(id);
  return [
    ...["credential", "rotation", "revocation"].flatMap((kind) => registry.live(kind)),
    ...["admission", "peer"].flatMap((kind) => registry.live(kind).filter(isWanted)),
  ].map((record) => ({ ...record }));
}
