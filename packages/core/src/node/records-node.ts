import { admissionKind } from "../kinds/admission.ts";
import { connectivityKind } from "../kinds/connectivity.ts";
import { credentialKind } from "../kinds/credential.ts";
import { opaqueServiceKind } from "../kinds/opaque-service.ts";
import { peerKind } from "../kinds/peer.ts";
import { revocationKind } from "../kinds/revocation.ts";
import { rotationKind } from "../kinds/rotation.ts";
import type { KindTable } from "../registry/kind.ts";
import type { ClusterNode, NodeOptions } from "./contract/cluster-node.ts";
import { type SyncCheck, SyncChecks } from "./dissemination/sync-checks.ts";
import type { Extension } from "./extension.ts";
import { Node } from "./node.ts";
import { NodeState } from "./state/state.ts";

const OWN_KINDS = [
  peerKind,
  opaqueServiceKind,
  admissionKind,
  revocationKind,
  credentialKind,
  rotationKind,
  connectivityKind,
];

const withSyncChecks: Extension = ({ state, heartbeats, flowControl }) => ({
  syncChecks: new SyncChecks(state, heartbeats, flowControl),
});

/**
 * Like `createClusterNode`, for a cluster that only shares records. Such a cluster's license allows no services, never
 * expires and has no successor. The node omits several features, so that a browser need not load their code:
 *
 * - It checks neither the definitions in `kinds` nor the bodies of service records.
 * - It neither monitors nor exchanges licenses.
 * - It ignores vouchers and relays no calls.
 * - It neither invites peers nor moves into another cluster. Peers join with decisions that they bring along.
 */
export function createRecordsNode(options: NodeOptions): ClusterNode {
  return new Node(new NodeState(options, recordsKindTable(options.kinds)), [withSyncChecks]);
}

/** The node must come from `createRecordsNode` or `createFleetNode`. */
export function beginSyncCheck(node: ClusterNode): SyncCheck {
  return syncChecksOf(node).begin();
}

/** True while records wait for a linked member to read the earlier records. */
export function hasBacklog(node: ClusterNode): boolean {
  return syncChecksOf(node).hasBacklog;
}

function syncChecksOf(node: ClusterNode): SyncChecks {
  const { syncChecks } = node as Node;
  if (syncChecks === undefined) throw new TypeError("this node has no sync checks: create it with createRecordsNode");
  return syncChecks;
}

export function recordsKindTable(kinds: NodeOptions["kinds"] = []): KindTable {
  return new Map([...kinds, ...OWN_KINDS].map((kind) => [kind.name, kind]));
}
