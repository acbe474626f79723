/** Finds the members of a 0.1 cluster. The configuration and each peer's view may be out of date. */
import type { OldPeer } from "@arctic/client";
import type { ClusterId } from "@arctic/core";
import type { KnownPeer } from "../config/config.ts";
import { configFailure } from "../host/failure.ts";

export interface Survey {
  /** The peers that no member reports as revoked or departed. */
  readonly members: readonly KnownPeer[];
  readonly ended: readonly OldPeer[];
  /** The clusters of the members that are upgraded already. */
  readonly clusters: readonly ClusterId[];
}

interface Report {
  readonly peers: readonly OldPeer[];
  readonly cluster_id?: ClusterId | undefined;
}

/**
 * Queries the configured peers, and then the members that they name. An attacker may control a revoked peer, so a
 * peer's report counts only if no other peer reports it as revoked or departed. Throws a Failure if that leaves no
 * report.
 */
export async function surveyCluster(
  configured: readonly KnownPeer[],
  ask: (peer: KnownPeer) => Promise<Report>,
): Promise<Survey> {
  const reportByPeer = new Map<string, Report | undefined>();
  for (;;) {
    const survey = surveyFrom(configured, reportByPeer);
    const unasked = survey.members.filter(({ peer_id }) => !reportByPeer.has(peer_id));
    if (unasked.length === 0) return survey;
    // Ignore errors here. The later attempt to upgrade the peer reports the cause.
    const reports = await Promise.all(unasked.map((peer) => ask(peer).catch(() => undefined)));
    for (const [at, { peer_id }] of unasked.entries()) reportByPeer.set(peer_id, reports[at]);
  }
}

function surveyFrom(configured: readonly KnownPeer[], reportByPeer: ReadonlyMap<string, Report | undefined>): Survey {
  const endedIn = (report: Report | undefined) => report?.peers.filter(({ ended }) => ended !== undefined) ?? [];
  const accused = new Set<string>([...reportByPeer.values()].flatMap(endedIn).map(({ peer_id }) => peer_id));
  const memberById = new Map(configured.map((peer) => [peer.peer_id, peer]));
  const trusted: Report[] = [];
  // The loop also visits the members that it adds.
  for (const id of memberById.keys()) {
    const report = accused.has(id) ? undefined : reportByPeer.get(id);
    if (report === undefined) continue;
    trusted.push(report);
    for (const { peer_id, name, addresses, tls_fingerprint } of report.peers)
      if (!memberById.has(peer_id) && tls_fingerprint !== undefined && addresses.length > 0)
        memberById.set(peer_id, { peer_id, name, endpoints: addresses, tls_fingerprint });
  }
  if (trusted.length === 0 && accused.size > 0)
    throw configFailure(
      "every peer that answered was revoked, according to one of them. Nothing was changed.",
      "Remove the peers that you do not trust from the configuration: arctic config delete-peer PEER",
    );
  const endedById = new Map<string, OldPeer>();
  for (const peer of trusted.flatMap(endedIn))
    endedById.set(peer.peer_id, { ...peer, name: memberById.get(peer.peer_id)?.name ?? peer.name });
  return {
    members: [...memberById.values()].filter(({ peer_id }) => !endedById.has(peer_id)),
    ended: [...endedById.values()],
    clusters: trusted.flatMap(({ cluster_id }) => cluster_id ?? []),
  };
}
