import type { Result } from "../../base/result.ts";
import type { Millis } from "../../base/time.ts";
import type { ClientId, ClusterId, OwnerId, PeerId } from "../../identity/id.ts";
import type { License } from "../../license/license.ts";
import type { LicenseState } from "../../license/license-state.ts";
import type { DigestGroup } from "../../registry/kind.ts";
import type { LiveRecord, SignedRecord } from "../../registry/record.ts";
import type { Standing } from "../../trust/authority.ts";
import type { Clients, Ending } from "../../trust/clients.ts";
import type { LinkId } from "./input.ts";

/** SHA-256 of each part of the registry, base64url. */
export type RegistryHashes = Readonly<Record<DigestGroup, string>>;

/** The records that a peer holds. Records that ended with their owner are not included. */
export interface RegistryView {
  readonly size: number;
  readonly hashes: RegistryHashes;
  /** The record under a key, also a tombstone. `undefined` if this version does not understand its body. */
  get(kind: string, owner: OwnerId, id: string): SignedRecord | undefined;
  /** Live records of a kind that this version understands, in the order of (owner, id). Returns the same list until it changes. */
  live(kind: string): readonly LiveRecord[];
  /** All held records, also those that this version does not understand. */
  all(): Iterable<SignedRecord>;
}

/** This peer's view of another one. */
export interface PeerView {
  readonly peerId: PeerId;
  readonly publicKey: string | undefined;
  /** `unknown`: linked, but not admitted as far as this peer knows. */
  readonly standing: Standing | "unknown";
  /** The revocation's signer, time and reason. */
  readonly ending: Ending | undefined;
  readonly reachability: "connected" | "idle" | "unreachable";
  /** The authenticated link, while there is one. */
  readonly link: LinkId | undefined;
  readonly rttMs: number | undefined;
  readonly lastSeenAt: Millis | undefined;
  readonly lastHandshakeAt: Millis | undefined;
  /** Its clock minus ours, as of its last heartbeat. */
  readonly skewMs: number | undefined;
  /** The hashes that it last sent on the present link. Each message gives a new object. */
  readonly hashes: RegistryHashes | undefined;
  /**
   * How many members report that they reach it, this one included. In a cluster of more than 32 each reports on a few.
   */
  readonly reachedBy: number;
  /** The members that reported it as gone, since a member last reported an answer; by id. */
  readonly unreachedBy: readonly PeerId[];
  readonly provenAddresses: readonly string[];
  /** The address from which this peer's connection arrives there, as the other side reports it. */
  readonly observedHost: string | undefined;
}

/** The other peers that this one knows. */
export interface PeersView {
  /** All but this peer itself, by id. The list and each view keep their identity until their data changes. */
  list(): readonly PeerView[];
  get(peer: PeerId): PeerView | undefined;
  isMember(peer: OwnerId): peer is PeerId;
  /** The hashes that linked members last sent: see {@link PeerView.hashes}. */
  hashes(): Iterable<readonly [PeerId, RegistryHashes]>;
}

/** Two contents that one owner signed under one version. */
export interface Equivocation {
  readonly kept: SignedRecord;
  readonly other: SignedRecord;
}

/** The cluster, its license and this peer's place in it. */
export interface ClusterView {
  readonly id: ClusterId;
  readonly license: License;
  /** The current license state. It follows the dates of the license with a delay. */
  readonly licenseState: LicenseState;
  /** Until when another cluster may take this peer in; absent if it may not. */
  readonly openUntil: Millis | undefined;
  /** The clients of the API, with the keys that open it. */
  readonly clients: Clients;
  /** The client that a peer belongs to: the person whose device it is. `undefined` if it never agreed to belong to one. */
  ownerOf(peer: PeerId): ClientId | undefined;
  /** This peer's own standing, and who revoked it. */
  readonly standing: Standing | "unknown";
  readonly ending: Ending | undefined;
  /**
   * When this peer begins to accept writes. After a start it first learns which of its records other members hold. 0
   * once it has.
   */
  readonly writesFrom: Millis;
  /**
   * The linked members' clocks minus this host's, if they differ by more than 10 minutes. Without a link: how far this host's clock has
   * fallen back. `undefined` while nothing contradicts the clock.
   */
  readonly clockSkewMs: number | undefined;
  /** The date of the latest decision by a client's keys or about them; 0 if there is none. See `Decider.after`. */
  decidedUntil(client: ClientId): Millis;
  /** How often an owner signed two records under one version, and the latest 16 pairs. */
  readonly equivocations: { readonly count: number; readonly evidence: readonly Equivocation[] };
  /**
   * License hashes of linked peers that differ from this peer's: unrelated licenses, or a new one that is spreading.
   */
  readonly otherLicenseHashes: readonly string[];
  /**
   * The records that a newcomer needs besides a new decision about it. With an operator's admission they make it a member, by the
   * input `move` on that peer. With a credential they are a start for a peer that will admit itself. Refuses an admission that
   * has no effect, and one for which the cluster has no room.
   */
  recordsFor(decision: SignedRecord): Result<readonly SignedRecord[]>;
}
