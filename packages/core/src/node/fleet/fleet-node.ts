import type { ClusterNode, NodeOptions } from "../contract/cluster-node.ts";
import { SyncChecks } from "../dissemination/sync-checks.ts";
import { Node } from "../node.ts";
import { recordsKindTable } from "../records-node.ts";
import { checkpointKind } from "./checkpoint.ts";
import { Fleet } from "./fleet.ts";
import { forgottenKind } from "./forgotten.ts";
import { leaseKind } from "./lease.ts";

/**
 * Like `createRecordsNode`, for a cluster whose members come and go. It has ephemeral members, and forgets former
 * members. So it does not suit kinds whose records outlast their owner's membership.
 */
export function createFleetNode(options: NodeOptions): ClusterNode {
  const kinds = recordsKindTable([...(options.kinds ?? []), leaseKind, checkpointKind, forgottenKind]);
  return new Node(options, kinds, undefined, Fleet, SyncChecks);
}
