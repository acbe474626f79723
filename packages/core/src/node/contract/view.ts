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

/** The records that a peer holds. Records that were dropped when their owner's membership ended are not included. */
export interface RegistryView {
  readonly size: number;
  readonly hashes: RegistryHashes;
  /**
   * Returns the record under a key, which may be a tombstone. Returns `undefined` if this version does not understand
   * its body.
   */
  get(kind: string, owner: OwnerId, id: string): SignedRecord | undefined;
  /** Live records of a kind that this version understands, in the order of (owner, id). Returns the same list until it changes. */
  live(kind: string): readonly LiveRecord[];
  /** All held records, including records that this version does not understand. */
  all(): Iterable<SignedRecord>;
}

/** This peer's view of another peer. */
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
  /** The peer's clock minus the local clock, as of its last heartbeat. */
  readonly skewMs: number | undefined;
  /** The hashes that the peer last sent on the current link. Each message produces a new object. */
  readonly hashes: RegistryHashes | undefined;
  /**
   * How many members, including the local peer, report that they reach the peer. In a cluster of more than 32, each
   * member reports on only a few peers. Stale reports do not count.
   */
  readonly reachedBy: number;
  /** The members that have reported the peer as gone since a member last reported an answer. Sorted by id. */
  readonly unreachedBy: readonly PeerId[];
  /**
   * True if the peer is suspected, but every linked member reports that it reaches the peer. Peers behind NAT suspect
   * each other, and such a report can arrive after its refutation.
   */
  readonly isContradicted?: boolean;
  /** True if the last link to the peer ended because pings went unanswered, and was not closed by either side. */
  readonly isSilent?: boolean;
  readonly provenAddresses: readonly string[];
  /** The source address of the local peer's connection, as the other side reports it. */
  readonly observedHost: string | undefined;
}

/** The other peers that this peer knows. */
export interface PeersView {
  /**
   * Returns all other peers, sorted by id. The list and each view keep their object identity until their data changes.
   */
  list(): readonly PeerView[];
  get(peer: PeerId): PeerView | undefined;
  isMember(peer: OwnerId): peer is PeerId;
  /** The hashes that linked members last sent: see {@link PeerView.hashes}. */
  hashes(): Iterable<readonly [PeerId, RegistryHashes]>;
}

/** Two different records that one owner signed with the same version. */
export interface Equivocation {
  readonly kept: SignedRecord;
  readonly other: SignedRecord;
}

/** The cluster, its license and this peer's place in it. */
export interface ClusterView {
  readonly id: ClusterId;
  readonly license: License;
  /** Licenses that `license` has missed. Their operators and revocations count as well. */
  readonly keptLicenses?: readonly License[] | undefined;
  /** The current license state. It follows the dates of the license with a delay. */
  readonly licenseState: LicenseState;
  /** Until when another cluster may take this peer in; absent if it may not. */
  readonly openUntil: Millis | undefined;
  /** The API's clients, with the keys that authenticate them. */
  readonly clients: Clients;
  /**
   * Returns the client that a peer belongs to: the person whose device it is. `undefined` if the peer never agreed to
   * belong to a client.
   */
  ownerOf(peer: PeerId): ClientId | undefined;
  /** This peer's own standing, and who revoked it. */
  readonly standing: Standing | "unknown";
  readonly ending: Ending | undefined;
  /**
   * When this peer begins to accept writes, or 0 if it already does. After startup, it first learns which of its
   * records other members hold.
   */
  readonly writesFrom: Millis;
  /** True once this peer has received a member's records since its start, or if it started without other members. */
  readonly hasSynced?: boolean;
  /**
   * The linked members' clocks minus this host's, if they differ by more than 10 minutes. Without a link: how far this host's clock has
   * fallen back. `undefined` while nothing contradicts the clock.
   */
  readonly clockSkewMs: number | undefined;
  /**
   * Returns the date of the latest decision that a client's keys signed, or that concerns those keys; 0 if there is
   * none. See `Decider.after`.
   */
  decidedUntil(client: ClientId): Millis;
  /** How often an owner signed two records under one version, and the latest 16 pairs. */
  readonly equivocations: { readonly count: number; readonly evidence: readonly Equivocation[] };
  /**
   * License hashes of linked peers that differ from this peer's: unrelated licenses, or a new license that is
   * spreading.
   */
  readonly otherLicenseHashes: readonly string[];
  /**
   * Returns a new decision about a newcomer, with the other records that the newcomer needs. For an admission, the
   * newcomer passes them to the input `move` and becomes a member. For a credential, they are the initial records of a
   * peer that will admit itself. Refuses an admission that has no effect, or for which the cluster has no room.
   */
  recordsFor(decision: SignedRecord): Result<readonly SignedRecord[]>;
}
