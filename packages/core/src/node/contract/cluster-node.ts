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

/** The parts of a node. The same options and inputs give the same steps. */
export interface NodeOptions {
  readonly crypto: Crypto;
  readonly identity: Identity;
  readonly roots: readonly LicenseRoot[];
  /** Verified under `roots` when the node is created, which throws if it does not verify. */
  readonly license: License;
  /** The cluster that the peer started in, see `foundCluster`. */
  readonly cluster: ClusterId;
  /** New at every start of the process: any text that was never used before. */
  readonly bootId: string;
  /** The contents of earlier `persist` effects. Trusted, because the node verified them then. */
  readonly stored: {
    readonly records: readonly SignedRecord[];
    readonly book: readonly PeerBookEntry[];
    readonly flags: NodeFlags;
  };
  readonly kinds?: readonly KindDefinition[];
  /** The rules for records of kinds that this node does not know. Without it: 256 of one owner, of 8 KiB each. */
  readonly unknownKinds?: UnknownKinds;
  /**
   * Accepts writes from the start, for people who do not want to wait. Without it, a peer that knows other members first learns which
   * of its records they hold, because its disk may be an old copy. A write on an old copy replaces what the copy lacks.
   */
  readonly writesAtOnce?: boolean;
  readonly heartbeatEveryMs: number;
  /**
   * Until when another cluster may take this peer in, by the wall clock. Only `acceptKey` may ask; without it every peer of the customer
   * may. Ignored if this peer already knows other members.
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
