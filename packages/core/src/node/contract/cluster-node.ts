import type { Rejection } from "../../base/rejection.ts";
import type { Millis, Now } from "../../base/time.ts";
import type { Crypto } from "../../crypto/crypto.ts";
import type { ClusterId } from "../../identity/id.ts";
import type { Identity } from "../../identity/identity.ts";
import type { License, LicenseRoot } from "../../license/license.ts";
import type { KindDefinition, UnknownKinds } from "../../registry/kind.ts";
import type { SignedRecord } from "../../registry/record.ts";
import type { PeerBookEntry } from "../../trust/peer-book.ts";
import type { Effect, NodeFlags } from "./effect.ts";
import type { Input } from "./input.ts";
import type { ClusterView, PeersView, RegistryView } from "./view.ts";

/** The options for creating a node. The same options and inputs give the same steps. */
export interface NodeOptions {
  readonly crypto: Crypto;
  readonly identity: Identity;
  readonly roots: readonly LicenseRoot[];
  /** Verified against `roots` when the node is created. Creation throws if the verification fails. */
  readonly license: License;
  /** The cluster that the peer started in, see `foundCluster`. */
  readonly cluster: ClusterId;
  /** Identifies this run of the process. Any string that was never used before. */
  readonly bootId: string;
  /** The contents of earlier `persist` effects. Trusted, because the node verified them then. */
  readonly stored: {
    readonly records: readonly SignedRecord[];
    readonly book: readonly PeerBookEntry[];
    readonly flags: NodeFlags;
  };
  readonly kinds?: readonly KindDefinition[];
  /**
   * The rules for records of kinds that this node does not know. The default is 256 records for each owner, of 8 KiB
   * each.
   */
  readonly unknownKinds?: UnknownKinds;
  /**
   * Accepts writes immediately after startup. By default, a peer that knows other members first learns which of its
   * records they hold, because its disk may have been restored from an old copy. A write on an old copy overwrites the
   * changes that the copy lacks.
   */
  readonly writesAtOnce?: boolean;
  readonly heartbeatEveryMs: number;
  /**
   * Lets another cluster take this peer in until a wall-clock time. Only the peer with `acceptKey` may ask; without
   * that key, any peer of the customer may. Ignored if this peer already knows other members.
   */
  readonly open?: { readonly until: Millis; readonly acceptKey?: Uint8Array };
  readonly startedAt: Now;
}

/** The result of one input. A rejected input changed nothing. */
export interface Step {
  readonly effects: readonly Effect[];
  readonly rejection?: Rejection;
  /** The record that a `write` or `delete` created. */
  readonly record?: SignedRecord;
}

/**
 * A running peer, and the only mutable object in core. The same options and inputs give the same steps, byte for byte.
 */
export interface ClusterNode {
  handle(input: Input, now: Now): Step;
  /** When the next `wake` is due, by the monotonic clock. */
  readonly wakeAt: Millis;
  readonly registry: RegistryView;
  readonly peers: PeersView;
  readonly cluster: ClusterView;
}
