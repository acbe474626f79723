import { kindTableWith } from "../kinds/kinds.ts";
import { opaqueServiceKind } from "../kinds/opaque-service.ts";
import type { ClusterNode, NodeOptions } from "./contract/cluster-node.ts";
import { Node } from "./node.ts";

/**
 * As `createClusterNode`, for a cluster that only shares records: its license allows no services, never ends and has no successor. The node
 * does not check the bodies of service records, and neither watches nor exchanges licenses. It ignores vouchers, relays no calls, and
 * neither invites peers nor moves into another cluster: peers join by decisions that they bring along. So a browser need not load that code.
 */
export function createRecordsNode(options: NodeOptions): ClusterNode {
  return new Node(options, kindTableWith(opaqueServiceKind, options.kinds));
}
