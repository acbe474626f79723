import type { ClusterId, PeerId } from "../../identity/id.ts";
import type { License, LicenseRoot } from "../../license/license.ts";
import type { RecordBody, SignedRecord } from "../../registry/record.ts";
import type { Voucher } from "../../trust/voucher.ts";

/** Identifies an open connection. The host chooses the id and never reuses it. */
export type LinkId = string;
/** Identifies a call. The caller never reuses the id. */
export type CallId = string;
/** `host:port` of an agent; an IPv6 host in brackets. */
export type Address = string;

/**
 * An event for a peer. The time is a separate argument. The host feeds one input at a time, and performs the returned
 * effects in order before the next.
 */
export type Input =
  /** A connection is open. `binding` is 32 bytes that only the two ends of the channel can compute (TLS exporter). */
  | {
      readonly type: "opened";
      readonly link: LinkId;
      readonly direction: "out";
      readonly binding: Uint8Array;
      readonly dial: DialId;
      readonly address: Address;
    }
  | {
      readonly type: "opened";
      readonly link: LinkId;
      readonly direction: "in";
      readonly binding: Uint8Array;
      readonly remoteHost: string;
      readonly voucher?: Voucher;
    }
  /** A connection that a `dial` effect asked for could not be opened. */
  | { readonly type: "dial_failed"; readonly dial: DialId; readonly reason: string }
  | { readonly type: "received"; readonly link: LinkId; readonly text: string }
  | { readonly type: "closed"; readonly link: LinkId }
  /** A local write: the node signs a copy of the body as the owner, with the next version. */
  | ({ readonly type: "write"; readonly kind: string; readonly id: string; readonly body: RecordBody } & Authored)
  | ({ readonly type: "delete"; readonly kind: string; readonly id: string } & Authored)
  /**
   * Records that did not arrive over a link: from an invite, or from another process that shares this peer's store. The
   * node checks, merges and forwards each record as if a member had sent it. Refused records are skipped.
   */
  | { readonly type: "merge"; readonly records: readonly SignedRecord[] }
  /** Decisions that an operator signed. */
  | { readonly type: "decide"; readonly records: readonly SignedRecord[] }
  /**
   * An operator adds a peer: the node dials the address. `admission` admits the peer that answers. Without an
   * admission, `join_failed` reports a peer that is not a member, so that an operator can admit it.
   */
  | {
      readonly type: "join";
      readonly address: Address;
      readonly expectKey?: Uint8Array;
      readonly admission?: SignedRecord;
    }
  /**
   * The owner lets another cluster take this peer in until a wall-clock time. Only the peer with `acceptKey` may ask;
   * without that key, any peer may.
   */
  | { readonly type: "open"; readonly until: number; readonly acceptKey?: Uint8Array }
  /** The owner moves this peer to another cluster. The decisions must make it a member there. */
  | {
      readonly type: "move";
      readonly cluster: ClusterId;
      readonly records: readonly SignedRecord[];
      /** Present if that cluster belongs to another customer. The host must pass `root` to every later start. */
      readonly transfer?: { readonly license: License; readonly root: LicenseRoot };
    }
  /** A relayed operator call to a peer, over a link. */
  | { readonly type: "call"; readonly peer: PeerId; readonly call: CallId; readonly body: string }
  /** The answer to a `called` notice. */
  | { readonly type: "answer"; readonly peer: PeerId; readonly call: CallId; readonly body: string }
  /** A license from the operator. The node verifies it. */
  | { readonly type: "license"; readonly document: License }
  /**
   * Licenses and decisions that another peer has shown outside a link. The node treats them like gossip: they may be old,
   * and it ignores those that are invalid.
   */
  | { readonly type: "shown"; readonly licenses: readonly License[]; readonly records: readonly SignedRecord[] }
  /** This peer leaves the cluster with a signed record. Leaving is permanent for this id. */
  | { readonly type: "leave" }
  /** Sends heartbeats, asks the linked peers for their hashes, and retries dials now. */
  | { readonly type: "sync" }
  /** The host has a reason to doubt that a linked peer is alive. The node pings it now. */
  | { readonly type: "probe"; readonly peer: PeerId }
  /**
   * The host has reached a peer by other means. If the node needs a link to that peer, it dials now, whatever its
   * backoff. The host limits how often it says so.
   */
  | { readonly type: "path_works"; readonly peer: PeerId }
  /**
   * The host watches the paths to exactly these peers by other means, and sends `probe` if a path fails. The node then
   * pings these peers only after a long silence.
   */
  | { readonly type: "paths_watched"; readonly peers: readonly PeerId[] }
  /** The monotonic clock reached `wakeAt`. */
  | { readonly type: "wake" };

/** Identifies one attempt to open a connection. */
export type DialId = string;

/** Optional fields of an input that changes a record. */
export interface Authored {
  /** The caller that asked for the change. It is signed as the record's field `by`, and left out of renewals. */
  readonly by?: string | undefined;
  /** Identifies the command that this change is a step of. It is signed like `by`. */
  readonly batch?: string | undefined;
  /** More changes follow at once. The node sends them together, at the next input without this field, such as `wake`. */
  readonly hasMore?: boolean | undefined;
}
