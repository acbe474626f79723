/**
 * All refusals. A refusal never changes anything. `fault` names the cause: the `sender` of the frame (counted against
 * its link), `nobody` (a race or a duplicate), or `us` (the local caller asked for something impossible).
 */
export const REJECTIONS = {
  frame_malformed: { fault: "sender", text: "the frame is not a well-formed message" },
  frame_too_large: { fault: "sender", text: "the frame is over the size limit" },
  message_unexpected: { fault: "sender", text: "the message is not valid in the link's current state" },

  record_malformed: { fault: "sender", text: "the record does not have the shape of its kind" },
  record_foreign: { fault: "sender", text: "the record belongs to another customer" },
  record_key_mismatch: { fault: "sender", text: "the owner's id does not commit to the record's key" },
  record_signature_invalid: { fault: "sender", text: "the signature is not the owner's" },
  /** The sender's embedder may define this kind differently. */
  record_id_refused: { fault: "nobody", text: "records of this kind have other ids here" },
  record_too_large: { fault: "nobody", text: "the record is too large" },
  record_not_deletable: { fault: "nobody", text: "records of this kind have no tombstone here" },
  record_held: { fault: "nobody", text: "the record is already held" },
  record_superseded: { fault: "nobody", text: "a record that supersedes this one is already held" },
  record_too_old: { fault: "nobody", text: "the record is older than 30 days" },
  record_ahead: { fault: "nobody", text: "the record's version is ahead of the clock" },
  record_owner_unknown: { fault: "nobody", text: "the owner is not admitted" },
  record_owner_ended: { fault: "nobody", text: "the owner has left or was revoked" },
  record_quota: { fault: "nobody", text: "the owner holds as many records of this kind as it may" },

  handshake_self: { fault: "sender", text: "the other side is this peer itself" },
  handshake_version: { fault: "sender", text: "this peer does not support the protocol version" },
  handshake_key_mismatch: { fault: "sender", text: "the peer id does not commit to the key" },
  handshake_signature_invalid: { fault: "sender", text: "the handshake signature does not verify" },
  handshake_wrong_peer: { fault: "sender", text: "the peer that answered is not the one that was dialled" },
  handshake_key_unexpected: { fault: "sender", text: "the peer's key is not the expected one" },
  handshake_expired: { fault: "nobody", text: "the handshake was not finished in time" },
  handshake_refused: { fault: "nobody", text: "the other side refused the handshake" },
  handshake_duplicate: { fault: "nobody", text: "another link to this peer is kept instead" },
  /** The peer that answered is not a member, and no operator has admitted it yet. */
  admission_needed: { fault: "us", text: "an operator has to admit this peer" },
  peer_not_accepted: { fault: "sender", text: "this peer does not accept the other side" },
  peer_ended: { fault: "nobody", text: "the peer has left or was revoked" },
  link_silent: { fault: "nobody", text: "the link was silent for too long" },
  link_unwanted: { fault: "nobody", text: "this peer keeps other links" },
  link_closed: { fault: "nobody", text: "the connection was closed by the other side" },
  link_failures: { fault: "sender", text: "too many refused records came over the link" },
  pending_full: { fault: "nobody", text: "too many handshakes are pending" },

  license_malformed: { fault: "sender", text: "the license does not have the shape of a license" },
  license_root_unknown: { fault: "sender", text: "the license is signed by a root that is not configured" },
  license_signature_invalid: { fault: "sender", text: "the license's signature does not verify" },
  license_customer_mismatch: { fault: "sender", text: "the license is for another customer" },
  license_not_successor: { fault: "nobody", text: "the license is not a successor of the current one" },
  license_expired: { fault: "us", text: "the license no longer allows writes" },
  service_limit_exceeded: { fault: "us", text: "the license's max_services is reached" },
  node_limit_exceeded: { fault: "us", text: "the license's max_nodes is reached" },

  voucher_invalid: { fault: "sender", text: "the voucher is malformed, expired or wrongly signed" },

  decision_without_right: { fault: "us", text: "the operator that signed it may not decide this" },
  write_refused: { fault: "us", text: "the write cannot be made" },
  /** Occurs right after startup. `ClusterView.writesFrom` says when writes become possible. */
  not_merged_yet: {
    fault: "us",
    text: "this peer has just started and does not yet know which of its records others hold",
  },
  peer_left: { fault: "us", text: "this peer has left its cluster permanently" },
  peer_revoked: { fault: "us", text: "this peer was revoked" },
  peer_unreachable: { fault: "us", text: "there is no link to the peer" },
} as const satisfies Record<string, { fault: "sender" | "nobody" | "us"; text: string }>;

/** Identifies a refusal. {@link Rejection} contains its fault and its message. */
export type RejectionCode = keyof typeof REJECTIONS;

/** A refusal, returned as a value. The refused operation changed nothing. */
export interface Rejection {
  readonly code: RejectionCode;
  readonly fault: "sender" | "nobody" | "us";
  /** The reason, for a person. Never contains a secret or the refused bytes. */
  readonly message: string;
  readonly changed: false;
}

export function rejectionOf(code: RejectionCode, detail?: string): Rejection {
  const { fault, text } = REJECTIONS[code];
  return { code, fault, message: detail === undefined ? text : `${text}: ${detail}`, changed: false };
}
