import { boolean, hasShape, listOf, object, oneOf, optional, type Shaped, text } from "../encoding/shape.ts";
import { idOf, instant, key32 } from "../identity/fields.ts";
import { kindOf } from "./define.ts";
import { address, label, port, tlsFingerprint } from "./fields.ts";

const peerShape = object({
  name: label,
  description: text(0, 1024),
  /** `host:port` of the agent, in the order to try. */
  addresses: listOf(address, 16),
  /** The addresses that an operator has set. Empty if the peer finds all of its addresses itself. Absent before 0.6. */
  fixed_addresses: optional(listOf(address, 16)),
  api_access: oneOf("full", "internal"),
  entry: optional(object({ role: oneOf("server", "fallback", "none"), claimed_at: instant })),
  /** Whether the peer relays traffic between members that cannot reach each other. */
  is_relay: optional(boolean),
  /** Whether the peer's site pays for each byte. Both ends of its links then send less while they are idle. */
  is_metered: optional(boolean),
  /** The cluster that the peer belongs to. Absent before 0.2. */
  cluster_id: optional(idOf("clu")),
  /** WireGuard public key (32 bytes, base64url) and UDP port. Absent without a data plane. */
  tunnel: optional(object({ public_key: key32, port })),
  pegasus: optional(object({ port, tls_fingerprint: tlsFingerprint })),
  tls_fingerprint: tlsFingerprint,
  agent_version: text(0, 64),
  created_at: instant,
});
/** The body of a peer's own record. */
export type PeerBody = Shaped<typeof peerShape>;

/** True for a body that a peer record may have. Unknown fields are allowed. */
export function isPeerBody(body: unknown): body is PeerBody {
  return hasShape(peerShape, body);
}

export const peerKind = kindOf({
  name: "peer",
  group: "peers",
  retention: "durable_tombstone",
  isDeletable: true,
  limitPerOwner: 1,
  checkId: (id, owner) => (id === owner ? undefined : "a peer record's id is its owner's"),
  shape: peerShape,
});
