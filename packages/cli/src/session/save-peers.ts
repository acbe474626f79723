import type { Peer } from "@arctic/agent/client";
import { type Config, type KnownPeer, withMembers } from "../config/config.ts";
import { readConfig, writeConfig } from "../config/config-file.ts";
import { messageOf } from "../host/failure.ts";
import { say } from "../view/output.ts";
import { isEnded } from "./pick.ts";
import type { Session } from "./session.ts";

/**
 * Saves the endpoints and certificates of all peers in the configuration, so that any of them can be called when the
 * usual one is down. If the file cannot be written, it prints a warning.
 */
export function savePeers(session: Session, peers: readonly Peer[]): void {
  if (session.cluster === undefined) return;
  const told = peers.flatMap(knownPeerFrom);
  if (isSame(withMembers(session.config, session.cluster, told), session.config)) return;
  try {
    // Another command may have changed the file meanwhile.
    const config = readConfig(session.configPath);
    const cluster = config.clusters[session.cluster.cluster_id];
    if (cluster === undefined) return;
    const next = withMembers(config, cluster, told);
    writeConfig(session.configPath, next);
    for (const line of forgottenLines(config, next)) say(line);
  } catch (error) {
    say(`Warning: the configuration was not updated: ${messageOf(error)}`);
  }
}

/** One line for each cluster that was removed because its last peer joined another cluster. */
function forgottenLines(before: Config, after: Config): string[] {
  const gone = Object.values(before.clusters).filter(({ cluster_id }) => !Object.hasOwn(after.clusters, cluster_id));
  return gone.map(({ cluster_id, peers }) => {
    const [peer] = peers;
    const now = Object.values(after.clusters).find((one) => one.peers.some(({ peer_id }) => peer_id === peer?.peer_id));
    return `${peer?.name} joined ${now?.name ?? now?.cluster_id}. Removed its previous cluster ${cluster_id} from the configuration.`;
  });
}

function isSame(a: Config, b: Config): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

/** The configuration entry of a peer. Empty if the peer has left or its certificate is not known yet. */
export function knownPeerFrom(peer: Peer): KnownPeer[] {
  if (peer.tls_fingerprint === undefined || isEnded(peer)) return [];
  const endpoints = peer.address === undefined ? peer.addresses : [peer.address, ...peer.addresses];
  return [
    {
      peer_id: peer.id,
      name: peer.name,
      endpoints: [...new Set(endpoints)],
      tls_fingerprint: peer.tls_fingerprint,
      ...(peer.public_key === undefined ? {} : { public_key: peer.public_key }),
    },
  ];
}
