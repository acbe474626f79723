import type { Rejection } from "../../base/rejection.ts";
import type { ClusterId, OperatorKeyId, PeerId } from "../../identity/id.ts";
import type { License } from "../../license/license.ts";
import type { LicenseProgress, LicenseState } from "../../license/license-state.ts";
import type { ProvenTime } from "../../registry/proven-time.ts";
import type { RecordKey, SignedRecord } from "../../registry/record.ts";
import type { Ending } from "../../trust/clients.ts";
import type { InviteEnd } from "../../trust/invites.ts";
import type { PeerBookEntry } from "../../trust/peer-book.ts";
import type { Voucher } from "../../trust/voucher.ts";
import type { Address, CallId, DialId, LinkId } from "./input.ts";

/** An action for the host to perform. The host performs effects in order: disk first, then network. */
export type Effect =
  | {
      readonly type: "persist";
      readonly records: readonly SignedRecord[];
      readonly drop: readonly RecordKey[];
      readonly book: readonly PeerBookEntry[];
      readonly license?: License;
      readonly flags?: NodeFlags;
    }
  | {
      readonly type: "dial";
      readonly dial: DialId;
      readonly address: Address;
      readonly peer?: PeerId;
      readonly voucher?: Voucher;
    }
  | { readonly type: "send"; readonly link: LinkId; readonly text: string }
  | { readonly type: "close"; readonly link: LinkId; readonly rejection: Rejection }
  | { readonly type: "notify"; readonly notice: Notice };

/** Small values of the node that are stored together. */
export interface NodeFlags {
  /** The cluster that this peer has moved to, if it has left its first cluster. */
  readonly cluster?: ClusterId;
  readonly hasLeft?: boolean;
  /** In a fleet: an admin's confirmation that this peer was admitted. */
  readonly receipt?: SignedRecord;
  /** Peers that this peer has invited and that have not refused. They may already be in this peer's cluster. */
  readonly invited?: readonly PeerId[];
  /** The license's state, which follows its dates with a delay. */
  readonly license?: LicenseProgress;
  /** Licenses that the current license has missed, and whose operators and revocations still count. */
  readonly keptLicenses?: readonly License[];
  /** A member's voucher for this peer, while some members have not met it. */
  readonly voucher?: Voucher | undefined;
  /** The proven times that decide when records expire (`agreed`) and when they are erased (`settled`). */
  readonly time?: { readonly agreed: ProvenTime; readonly settled: ProvenTime };
  /** The highest version among this peer's own tombstones that were erased. */
  readonly erasedUntil?: number;
  /** Replaced keys whose grace period this peer has seen end. */
  readonly closedKeys?: readonly OperatorKeyId[];
}

/**
 * Why a member of a fleet refuses a guest: its invite has ended, it has left or was removed, or the two clocks differ by
 * more than a lease lasts.
 */
export type JoinRefusal = InviteEnd | "removed" | "clock";

/** An event for logs, counters or the operator. */
export type Notice =
  | {
      readonly type: "peer_linked";
      readonly peer: PeerId;
      readonly link: LinkId;
      readonly direction: "in" | "out";
      readonly isFirstContact: boolean;
    }
  | { readonly type: "peer_unlinked"; readonly peer: PeerId; readonly link: LinkId; readonly reason: string }
  | { readonly type: "peer_unreachable"; readonly peer: PeerId; readonly address: Address; readonly reason: string }
  /** Enough other members report that a peer is gone, or one member reports that the peer answers. */
  | {
      readonly type: "peer_reachability";
      readonly peer: PeerId;
      readonly isReachable: boolean;
      readonly reportedBy: number;
    }
  /** `ending`: the revocation's signer, time and reason. */
  | {
      readonly type: "peer_ended";
      readonly peer: PeerId;
      readonly how: "left" | "revoked";
      readonly ending?: Ending;
    }
  /** Only in a fleet: a linked peer does not accept this peer as a member. That peer may be a stranger. */
  | { readonly type: "not_admitted"; readonly peer: PeerId; readonly refusal: JoinRefusal }
  | { readonly type: "joined"; readonly address: Address; readonly peer: PeerId }
  /** `found`: the peer that answered and is not a member yet. */
  | {
      readonly type: "join_failed";
      readonly address: Address;
      readonly rejection: Rejection;
      readonly found?: { readonly peer: PeerId; readonly publicKey: string };
    }
  | {
      readonly type: "applied";
      readonly records: readonly SignedRecord[];
      readonly dropped: readonly RecordKey[];
      readonly from?: PeerId;
    }
  | {
      readonly type: "refused";
      readonly link: LinkId;
      readonly peer?: PeerId;
      readonly rejection: Rejection;
      readonly count: number;
    }
  | {
      readonly type: "equivocation";
      readonly key: RecordKey;
      readonly kept: SignedRecord;
      readonly other: SignedRecord;
    }
  | { readonly type: "cluster_changed"; readonly clusterId: ClusterId }
  | { readonly type: "license_changed"; readonly license: License }
  | { readonly type: "license_state"; readonly state: LicenseState; readonly before: LicenseState }
  /**
   * Another running host uses this peer's key. It wrote `record` in this peer's name, or the neighbour `reportedBy` has
   * links to both.
   */
  | { readonly type: "duplicate_identity"; readonly record?: SignedRecord; readonly reportedBy?: PeerId }
  /** This host's clock has started or stopped disagreeing with the cluster's time. See `ClusterView.clockSkewMs`. */
  | { readonly type: "clock_skew"; readonly skewMs: number | undefined }
  /** More members are absent than this hub can report to its leaves, whose view of each other is then incomplete. */
  | { readonly type: "too_many_absent"; readonly most: number }
  | { readonly type: "called"; readonly peer: PeerId; readonly call: CallId; readonly body: string }
  | { readonly type: "answered"; readonly peer: PeerId; readonly call: CallId; readonly body: string }
  | { readonly type: "call_failed"; readonly peer: PeerId; readonly call: CallId; readonly wasSent: boolean };
