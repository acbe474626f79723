import type { ClusterIdentity, ClusterStatus } from "@arctic/client/schema";
import { TOKEN_PATH } from "@arctic/client/schema";
import { isSharedTicket, Refusal } from "@arctic/controlplane/agent";
import { LIMITS, type PeerView, rfc3339FromMs, SCOPES, scopeName } from "@arctic/core";
import { faultText } from "@arctic/core/faults";
import { AGENT_VERSION } from "../../base/host/version.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { isHeardOf } from "../../peer/presence.ts";
import { publicJwk } from "../access/token.ts";
import { throwIfRejected } from "../http/refusals.ts";
import { type ApiContext, type Handlers, reply } from "./context.ts";
import { ownState, stateOfPeer } from "./peer-state.ts";

export const clusterHandlers: Pick<
  Handlers,
  "getIdentity" | "getCertificate" | "getStatus" | "sync" | "getJwks" | "getDiscovery" | "bootstrap" | "join"
> = {
  bootstrap: ({ context, body, origin, caller }) => {
    if (body.license_root !== undefined && caller?.type !== "recovery")
      throw new Refusal("FORBIDDEN", "body.license_root: only this host's recovery token lets a caller add a root");
    const isTrusted = caller?.type === "recovery" || (origin.type === "http" && origin.isLoopback);
    return reply(context.bootstrap(body, isTrusted));
  },
  join: async ({ peer, context, body }) => {
    context.join(body);
    // Dial the inviting peer now, or each side may wait for the other to dial. If the dial fails, this peer retries
    // later.
    if (body.succession === undefined) await peer().join(body.address, undefined, undefined);
    return reply(identityOf(peer(), context));
  },
  getIdentity: ({ peer, context }) => reply(identityOf(peer(), context)),
  getCertificate: ({ context }) => reply({ certificate: context.tlsCertificate }),
  getStatus: ({ peer }) => reply(statusOf(peer())),
  sync: ({ peer }) => {
    throwIfRejected(peer().feed({ type: "sync" }));
    return reply({
      linked_peers: peer()
        .node.peers.list()
        .filter((view) => view.link !== undefined).length,
    });
  },
  getJwks: ({ peer, context }) => {
    const now = context.clock.now();
    const keys = [...peer().node.cluster.clients.all()].flatMap((client) =>
      isSharedTicket(client) ? [] : client.keys,
    );
    return reply({ keys: keys.filter(({ opensUntil }) => now < opensUntil).map(publicJwk) });
  },
  getDiscovery: ({ baseUrl }) =>
    reply({
      issuer: baseUrl,
      token_endpoint: `${baseUrl}${TOKEN_PATH}`,
      jwks_uri: `${baseUrl}/.well-known/jwks.json`,
      response_types_supported: [],
      grant_types_supported: ["client_credentials"],
      token_endpoint_auth_methods_supported: ["client_secret_basic", "client_secret_post"],
      scopes_supported: SCOPES.map(scopeName),
    }),
};

function identityOf({ metadata, node }: LocalPeer, context: ApiContext): ClusterIdentity {
  return {
    peer_id: metadata.peer_id,
    public_key: metadata.public_key,
    license_id: node.cluster.license.license_id,
    cluster_id: node.cluster.id,
    version: AGENT_VERSION,
    tls_fingerprint: context.tlsFingerprint,
  };
}

function statusOf(peer: LocalPeer): ClusterStatus {
  const { node, identity } = peer;
  const { license, standing, ending, openUntil } = node.cluster;
  const views = node.peers.list();
  const members = views.filter((view) => view.standing === "member");
  const differences = differencesOf(peer, members);
  return {
    peer_id: identity.peerId,
    cluster_id: node.cluster.id,
    customer_id: node.cluster.license.customer_id,
    license: {
      license_id: license.license_id,
      state: peer.licenseState,
      expires_at: license.expires_at,
      max_nodes: license.max_nodes,
      max_services: license.max_services,
    },
    totals: {
      members: members.length + (standing === "member" ? 1 : 0),
      connected: views.filter((view) => view.reachability === "connected").length,
      services: node.registry.live("service").length,
      records: node.registry.size,
    },
    hashes: { ...node.registry.hashes },
    peers: [ownRow(peer), ...views.map((view) => otherRow(peer, view))],
    equivocations: equivocationsOf(peer),
    other_license_hashes: [...node.cluster.otherLicenseHashes],
    converged: differences.length === 0,
    differences,
    ...(openUntil === undefined ? {} : { open_until: rfc3339FromMs(openUntil) }),
    standing,
    ...(ending === undefined ? {} : { revoked_by: ending.by, reason: ending.reason }),
    ...(peer.duplicateSeenAt === undefined ? {} : { duplicate_identity_at: rfc3339FromMs(peer.duplicateSeenAt) }),
    dataplane: dataplaneOf(peer),
  };
}

/**
 * Lists the members that are not in sync with this peer. Up to `fullMeshPeers` members, each pair should be linked. In
 * larger clusters, only linked peers can be compared.
 */
function differencesOf(peer: LocalPeer, members: readonly PeerView[]): ClusterStatus["differences"] {
  const isFullMesh = members.length + 1 <= LIMITS.fullMeshPeers;
  return members.flatMap((view) => {
    const reason = peer.isFollower(view.peerId) ? undefined : differenceOf(peer, view, isFullMesh);
    return reason === undefined ? [] : [{ peer_id: view.peerId, reason }];
  });
}

function differenceOf(peer: LocalPeer, view: PeerView, isFullMesh: boolean): string | undefined {
  // Two branches behind NAT never have a link. The members that reach them compare their hashes.
  if (view.reachability === "unreachable") return isHeardOf(view) ? undefined : "it cannot be reached";
  if (view.reachability === "idle") return isFullMesh ? "it is not linked" : undefined;
  if (view.hashes === undefined) return "it has not reported its state yet";
  const own = peer.node.registry.hashes;
  const theirs = view.hashes;
  const groups = (["peers", "services", "others"] as const).filter((group) => theirs[group] !== own[group]);
  return groups.length === 0 ? undefined : `its last heartbeat had different hashes: ${groups.join(", ")}`;
}

function equivocationsOf({ node }: LocalPeer): ClusterStatus["equivocations"] {
  const { count, evidence } = node.cluster.equivocations;
  return { count, latest: evidence.map(({ kept: { kind, owner, id, version } }) => ({ kind, owner, id, version })) };
}

function ownRow(peer: LocalPeer): ClusterStatus["peers"][number] {
  return {
    peer_id: peer.identity.peerId,
    name: peer.ownBody()?.name ?? "",
    is_local: true,
    state: ownState(peer),
    hashes: { ...peer.node.registry.hashes },
  };
}

function otherRow(peer: LocalPeer, view: PeerView): ClusterStatus["peers"][number] {
  return {
    peer_id: view.peerId,
    name: peer.nameOf(view.peerId),
    is_local: false,
    state: stateOfPeer(view),
    ...(view.lastSeenAt === undefined ? {} : { last_seen_at: rfc3339FromMs(view.lastSeenAt) }),
    ...(view.rttMs === undefined ? {} : { rtt_ms: view.rttMs }),
    ...(view.skewMs === undefined ? {} : { skew_ms: view.skewMs }),
    ...(view.hashes === undefined ? {} : { hashes: { ...view.hashes } }),
    reached_by: view.reachedBy,
    unreached_by: [...view.unreachedBy],
    ...(view.ending === undefined ? {} : { revoked_by: view.ending.by, reason: view.ending.reason }),
  };
}

function dataplaneOf(peer: LocalPeer): ClusterStatus["dataplane"] {
  const dataplane = peer.dataplane.status;
  if (dataplane.type === "absent") return { connected: false, reason: faultText(dataplane.fault) };
  const { version, tunnel_backend, relay_engine } = dataplane.identity;
  return {
    connected: true,
    ...(dataplane.refusal === undefined ? {} : { reason: dataplane.refusal }),
    version,
    tunnel_backend,
    relay_engine,
  };
}
