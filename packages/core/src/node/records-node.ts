import { admissionKind } from "../kinds/admission.ts";
import { connectivityKind } from "../kinds/connectivity.ts";
import { credentialKind } from "../kinds/credential.ts";
import { opaqueServiceKind } from "../kinds/opaque-service.ts";
import { peerKind } from "../kinds/peer.ts";
import { revocationKind } from "../kinds/revocation.ts";
import { rotationKind } from "../kinds/rotation.ts";
import type { ClusterNode, NodeOptions } from "./contract/cluster-node.ts";
import { Node } from "./node.ts";

const OWN_KINDS = [
  peerKind,
  opaqueServiceKind,
  admissionKind,
  revocationKind,
  credentialKind,
  rotationKind,
  connectivityKind,
];

/**
 * As `createClusterNode`, for a cluster that only shares records: its license allows no services, never ends and has no successor. The node
 * checks neither the definitions in `kinds` nor the bodies of service records, and neither watches nor exchanges licenses. It ignores
 * vouchers, relays no calls, and neither invites peers nor moves into another cluster: peers join by decisions that they bring along. So a
 * browser need not load that code.
 */
export function createRecordsNode(options: NodeOptions): ClusterNode {
  return new Node(options, new Map([...(options.kinds ?? []), ...OWN_KINDS].map((kind) => [kind.name, kind])));
}
