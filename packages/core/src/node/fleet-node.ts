import type { OperatorKey } from "../identity/identity.ts";
import type { KindTable } from "../registry/kind.ts";
import { Registry } from "../registry/registry.ts";
import type { ClusterNode, NodeOptions } from "./contract/cluster-node.ts";
import { SyncChecks, type SyncStatus } from "./dissemination/sync-checks.ts";
import type { Extension } from "./extension.ts";
import { Presence } from "./failure-detection/presence.ts";
import { checkpointKind } from "./fleet/checkpoint.ts";
import { Fleet } from "./fleet/fleet.ts";
import { forgottenKind } from "./fleet/forgotten.ts";
import { leaseKind } from "./fleet/lease.ts";
import { obsoleteKind } from "./fleet/obsolete-writes.ts";
import { deletionCheckpointKind } from "./fleet/stored/deletion-checkpoints.ts";
import { Node } from "./node.ts";
import { recordsKindTable } from "./records-node.ts";
import { NodeState } from "./state/state.ts";

export interface FleetNodeOptions extends NodeOptions {
  /** The key with which this node confirms the admissions of other members. */
  readonly confirmsWith?: OperatorKey | undefined;
  /** From {@link createFleetRegistry}, with the stored records already loaded. */
  readonly registry?: Registry | undefined;
  readonly hasPresence?: boolean;
  readonly syncStatus?: () => SyncStatus;
}

/**
 * Like `createRecordsNode`, for a cluster whose members come and go. It has ephemeral members, and forgets former
 * members. So it does not suit kinds whose records outlast their owner's membership.
 */
export function createFleetNode(options: FleetNodeOptions): ClusterNode {
  const withFleet: Extension = ({ state, apply, dialer, heartbeats, flowControl }) => ({
    syncChecks: new SyncChecks(state, heartbeats, flowControl, options.syncStatus),
    fleet: new Fleet(state, apply, dialer, options.confirmsWith),
    ...(options.hasPresence && { createReports: (events) => new Presence(state, events) }),
  });
  return new Node(new NodeState(options, fleetKinds(options), options.registry), [withFleet]);
}

/** Makes a fleet's node tell its application which members are running. */
export function withPresence<Options extends object>(options: Options): Options {
  return { ...options, hasPresence: true };
}

/** Returns an empty registry, so that a host can load a large store in slices. */
export function createFleetRegistry(options: Pick<NodeOptions, "crypto" | "kinds">): Registry {
  return new Registry(options.crypto, fleetKinds(options));
}

function fleetKinds({ kinds = [] }: Pick<NodeOptions, "kinds">): KindTable {
  return recordsKindTable([...kinds, leaseKind, checkpointKind, forgottenKind, obsoleteKind, deletionCheckpointKind]);
}
