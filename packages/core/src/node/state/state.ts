/** The records, links, timers and trust that the components of a node have in common. */

import type { Result } from "../../base/result.ts";
import { frozenCopy } from "../../base/snapshot.ts";
import type { Millis, Now } from "../../base/time.ts";
import type { Crypto } from "../../crypto/crypto.ts";
import { base64urlFromBytes } from "../../encoding/base64url.ts";
import type { MessageOf } from "../../gossip/message.ts";
import type { ClusterId, CustomerId, OperatorKeyId, OwnerId, PeerId } from "../../identity/id.ts";
import type { Identity } from "../../identity/identity.ts";
import { withKept } from "../../license/kept-licenses.ts";
import { checkLicense, type License, type LicenseRoot, licenseHash } from "../../license/license.ts";
import { type LicenseProgress, licenseStateAt } from "../../license/license-state.ts";
import { type KindTable, UNKNOWN_KINDS } from "../../registry/kind.ts";
import { isTombstone, type SignedRecord, versionAt } from "../../registry/record.ts";
import { Registry } from "../../registry/registry.ts";
import { Authority, isOwnAdmission, type Standing } from "../../trust/authority.ts";
import { isConsented } from "../../trust/consent.ts";
import { admissionIn, allDecisions, DECISION_KINDS, sortedDecisions } from "../../trust/decision.ts";
import type { PeerBookEntry } from "../../trust/peer-book.ts";
import type { NodeOptions } from "../contract/cluster-node.ts";
import type { NodeFlags } from "../contract/effect.ts";
import { ClusterTime } from "./cluster-time.ts";
import { type Link, LinkTable } from "./link.ts";
import type { SerializedRecord } from "./outbox.ts";
import { Outbox } from "./outbox.ts";
import type { Summaries, WithSummaries } from "./summaries.ts";
import { Timers } from "./timers.ts";

/** A record that has passed every check, with its content hash. */
export interface CheckedRecord {
  readonly record: SignedRecord;
  readonly hash: Uint8Array;
}

/** The decisions about policy records that replication needs. */
interface PolicyRules {
  counts(record: SignedRecord): boolean;
  isObsolete(record: SignedRecord): boolean;
  /** Returns the records that may enter the registry now that this record has arrived. */
  release(checked: CheckedRecord): readonly CheckedRecord[];
}

/** The decisions of a cluster whose members come and go. */
export interface FleetRules {
  /** Decides about a record's owner, or returns `undefined` to leave that to the ordinary rules. */
  check(record: SignedRecord, link: Link | undefined): Result<SignedRecord> | undefined;
  applied(record: SignedRecord): void;
  /** Returns further fields for a message with these records. */
  notesFor(records: readonly SerializedRecord[]): object;
  /** Reads those fields, before the message's records are applied. */
  handleNotes(link: Link, message: object): void;
  /** Drops what this peer knows about owners that no held decision names. */
  forgetStrangers(): void;
  handleGuest(link: Link, message: MessageOf<"guest">): void;
  /** True if this peer has seen the lease of that peer lapse. */
  hasLapsed(peer: PeerId): boolean;
  /** Called before the first heartbeat to a member. */
  greet(link: Link): void;
}

/** The hooks that the components call. */
export interface RuleHooks {
  /** Absent in a cluster that only shares records. */
  readonly policy?: PolicyRules;
  /** Present in a cluster whose members come and go. */
  readonly fleet?: FleetRules;
}

/** The state that several components of one node share. Each component keeps the rest of its state to itself. */
export class NodeState {
  readonly crypto: Crypto;
  readonly identity: Identity;
  readonly self: PeerId;
  customerId: CustomerId;
  roots: readonly LicenseRoot[];
  readonly bootId: string;
  readonly startedAt: Now;
  readonly writesAtOnce: boolean;
  readonly heartbeatEveryMs: number;
  readonly kinds: KindTable;
  readonly unknownKinds: NonNullable<NodeOptions["unknownKinds"]>;
  readonly summaries: Summaries | undefined;
  readonly registry: Registry;
  readonly timers: Timers;
  readonly time: ClusterTime;
  readonly outbox = new Outbox((records) => this.hooks.fleet?.notesFor(records));
  readonly links = new LinkTable();
  readonly book = new Map<PeerId, PeerBookEntry>();
  /** Public keys (base64url) that were verified for an id. */
  readonly keyByOwner = new Map<OwnerId, string>();
  /**
   * Members that enough other members report as gone, and that have no link to this peer. Maintained by
   * `ReachabilityReports`.
   */
  readonly deadPeers = new Set<PeerId>();
  /** The time of the current input. */
  now: Now;
  /** The cluster that this peer belongs to. */
  cluster: ClusterId;
  license: License;
  licenseHash: string;
  /** The state of the license, which follows its dates with a delay. */
  licenseProgress: LicenseProgress;
  /**
   * Until when another cluster may take this peer in, by the wall clock, and the key (base64url) that may ask. Without
   * a key, any peer may ask.
   */
  open: { readonly until: Millis; readonly acceptKey: string | undefined } | undefined;
  flags: NodeFlags;
  /** Set by the node's extensions. */
  hooks: RuleHooks = {};
  /** Counts the changes of the authority that no applied decision shows: a new license, or a new or lapsed lease. */
  trustChanges = 0;
  /** The collections of all components that have an entry for each peer. */
  readonly byPeer: { delete(peer: PeerId): unknown }[] = [this.book, this.keyByOwner, this.deadPeers];
  #authority: Authority | undefined;
  #isAuthorityOutdated = false;
  /** Caches the results of consent checks, because the authority is recomputed after every change. */
  readonly #isConsentedByRecord = new WeakMap<object, boolean>();

  /** @param registry present if the caller has already loaded the stored records into it */
  constructor(options: NodeOptions & WithSummaries, kinds: KindTable, registry?: Registry) {
    const license = checkLicense(options.crypto, options.roots, frozenCopy(options.license));
    if (!license.ok) throw new Error(`the license cannot be verified: ${license.rejection.message}`);
    this.startedAt = frozenCopy(options.startedAt);
    this.now = this.startedAt;
    this.timers = new Timers(this.startedAt);
    this.crypto = options.crypto;
    this.identity = frozenCopy(options.identity);
    this.self = options.identity.peerId;
    this.roots = frozenCopy(options.roots);
    this.bootId = options.bootId;
    this.writesAtOnce = options.writesAtOnce === true;
    this.heartbeatEveryMs = options.heartbeatEveryMs;
    this.license = license.value;
    this.licenseHash = licenseHash(options.crypto, license.value);
    this.customerId = license.value.customer_id;
    this.flags = frozenCopy(options.stored.flags);
    this.time = new ClusterTime(this, this.flags.time, firstTimeOf(options));
    // Without a stored state the dates decide, because an operator is present at the first start.
    const state = licenseStateAt(license.value, this.flags.time === undefined ? this.now.wall : this.time.agreed);
    this.licenseProgress = this.flags.license ?? { state, behindMs: 0 };
    this.cluster = this.flags.cluster ?? options.cluster;
    this.kinds = kinds;
    this.summaries = options.summaries;
    this.unknownKinds = options.unknownKinds ?? UNKNOWN_KINDS;
    this.registry = registry ?? new Registry(options.crypto, kinds).load(options.stored.records, this.self);
    this.registry.onDrop = ({ key, record }) => {
      this.outbox.drop(key);
      if (touchesTrust(record)) this.#authority = undefined;
    };
    for (const { owner, key } of options.stored.records) this.keyByOwner.set(owner, key);
    this.keyByOwner.set(this.self, base64urlFromBytes(options.identity.publicKey));
    for (const entry of options.stored.book) {
      // A member that has never answered is not dialled again just because of a restart.
      const reachability = entry.lastHandshakeAt === undefined ? entry.reachability : "idle";
      this.book.set(entry.peer, frozenCopy({ ...entry, reachability }));
    }
    // A peer with other members does not open again after a restart.
    if (options.open !== undefined && !this.hasOtherMembers()) this.openTo(options.open);
  }

  /** Starts the handling of an input. */
  enter(now: Now): void {
    this.now = { wall: now.wall, monotonic: now.monotonic };
    this.timers.advance(this.now);
  }

  /** The wall-clock time of a monotonic instant. */
  wallTimeOf(monotonic: Millis): Millis {
    return this.now.wall - (this.now.monotonic - monotonic);
  }

  /** A linked peer's wall clock minus the local wall clock, as of its last heartbeat. */
  skewMsOf({ heartbeat }: Link): number | undefined {
    return heartbeat && heartbeat.clockOffsetMs + this.now.monotonic - this.now.wall;
  }

  /** The skews of the linked members. */
  skewsMs(): number[] {
    const members = this.links.inUse().filter(({ peer }) => this.latestAuthority.standingOf(peer) === "member");
    return members.flatMap((link) => this.skewMsOf(link) ?? []);
  }

  /** Allows another cluster to take this peer in until `until`. Only `acceptKey` may ask, if there is one. */
  openTo({ until, acceptKey }: NonNullable<NodeOptions["open"]>): void {
    this.open = { until, acceptKey: acceptKey === undefined ? undefined : base64urlFromBytes(acceptKey) };
  }

  /** The authority that follows from the held records. Computed again after a change. */
  get authority(): Authority {
    if (this.#authority === undefined || this.#isAuthorityOutdated)
      this.#authority = this.authorityOf(
        this.cluster,
        allDecisions(this.registry).map(({ record }) => record),
      );
    this.#isAuthorityOutdated = false;
    return this.#authority;
  }

  /**
   * The authority as it was last computed. It may lack clients from the current frame, so use it only to accept a
   * record, not to refuse one. Without this shortcut, a frame with a thousand clients would recompute the authority a
   * thousand times.
   */
  get latestAuthority(): Authority {
    return this.#authority ?? this.authority;
  }

  /** The authority that follows from a set of decisions. */
  authorityOf(cluster: ClusterId, decisions: readonly SignedRecord[], license = this.license): Authority {
    const left = [...this.registry.ofKind("peer")].flatMap(({ record }) =>
      isTombstone(record) ? [record.owner as PeerId] : [],
    );
    // Only a fleet checks leases, so they mean nothing to any other cluster.
    const leases = this.kinds.has("lease") ? this.registry.live("lease") : [];
    return new Authority({
      cluster,
      license: withKept(license, this.flags.keptLicenses),
      decisions: sortedDecisions([...decisions, ...leases.map(admissionIn)]),
      left,
      closedKeys: new Set(this.flags.closedKeys),
      isConsented: (record) => {
        const known = this.#isConsentedByRecord.get(record) ?? isConsented(this.crypto, record);
        this.#isConsentedByRecord.set(record, known);
        return known;
      },
    });
  }

  /** Updates the authority after a record became current. */
  updateTrust(record: SignedRecord): void {
    if (record.kind === "admission" && !isOwnAdmission(record)) this.#authority?.admit(record);
    // A new client does not change the rights of others.
    else if (record.kind === "credential") this.#isAuthorityOutdated = true;
    else if (touchesTrust(record)) this.#authority = undefined;
    this.hooks.fleet?.applied(record);
  }

  trustChanged(): void {
    this.#isAuthorityOutdated = true;
    this.trustChanges += 1;
  }

  /** Permanently invalidates replaced keys for the API, whatever the clock shows later. */
  closeKeys(keys: readonly OperatorKeyId[]): void {
    this.setFlags({ closedKeys: [...(this.flags.closedKeys ?? []), ...keys] });
    this.#authority = undefined;
  }

  standingOf(peer: PeerId): Standing | undefined {
    return this.authority.standingOf(peer);
  }

  isMember(peer: PeerId): boolean {
    return this.standingOf(peer) === "member";
  }

  /** Members in the order of their ids, including this peer while it is a member. */
  members(): readonly PeerId[] {
    return this.authority.members();
  }

  hasOtherMembers(): boolean {
    return this.members().some((peer) => peer !== this.self);
  }

  /** False once this peer has left. It then sends nothing more. */
  isTakingPart(): boolean {
    return this.flags.hasLeft !== true && this.standingOf(this.self) !== "left";
  }

  /** Makes this peer a member of another cluster. */
  moveTo(cluster: ClusterId): void {
    this.cluster = cluster;
    this.#authority = undefined;
    this.setFlags({ cluster });
  }

  /** Changes a peer's entry in the book, and stores it. */
  updateBook(peer: PeerId, changes: Partial<PeerBookEntry>): void {
    const before = this.book.get(peer) ?? { peer, provenAddresses: [], reachability: "idle" };
    const entry = frozenCopy({ ...before, ...changes });
    this.book.set(peer, entry);
    this.outbox.note(entry);
  }

  setFlags(flags: NodeFlags): void {
    this.flags = frozenCopy({ ...this.flags, ...flags });
    this.outbox.keepFlags(this.flags);
  }

  setLicense(license: License): void {
    this.license = frozenCopy(license);
    this.licenseHash = licenseHash(this.crypto, license);
    this.#authority = undefined;
    this.trustChanged();
  }

  setKeptLicenses(keptLicenses: readonly License[]): void {
    this.setFlags({ keptLicenses });
    this.#authority = undefined;
    this.trustChanged();
  }

  /** True if the peer's record says that its site pays for each byte. */
  isMetered(peer: PeerId): boolean {
    const record = this.registry.get("peer", peer, peer);
    return record !== undefined && declaresMetered(record);
  }

  /** True if either end of the link is metered. */
  isMeteredLink({ peer }: Link): boolean {
    return this.isMetered(this.self) || this.isMetered(peer);
  }

  /** True if the key was verified to be this owner's, and accepted. */
  isKeyOf(owner: OwnerId, publicKey: string): boolean {
    return this.keyByOwner.get(owner) === publicKey;
  }

  /** Returns a number in [0, 1) from the injected source of randomness. */
  random(): number {
    const [a = 0, b = 0, c = 0, d = 0] = this.crypto.randomBytes(4);
    return (((a << 24) | (b << 16) | (c << 8) | d) >>> 0) / 2 ** 32;
  }

  /** Up to `count` random items of a list. */
  someOf<T>(items: readonly T[], count: number): T[] {
    const shuffled = items.map((item) => ({ item, order: this.random() })).sort((a, b) => a.order - b.order);
    return shuffled.slice(0, count).map(({ item }) => item);
  }

  randomText(): string {
    return base64urlFromBytes(this.crypto.randomBytes(12));
  }
}

/**
 * Returns the initial proven time for a store that has none: the date of its latest record, or the clock if that is
 * earlier.
 */
function firstTimeOf({ stored, startedAt }: NodeOptions): Millis {
  const latest = stored.records.reduce((version, record) => Math.max(version, record.version), 0);
  return latest === 0 ? startedAt.wall : Math.min(startedAt.wall, versionAt(latest));
}

/** True for the record of a metered peer. */
export function declaresMetered(record: SignedRecord): boolean {
  return record.kind === "peer" && !isTombstone(record) && record.body.is_metered === true;
}

/** True for records that affect who is a member or who may decide. */
export function touchesTrust(record: SignedRecord): boolean {
  return DECISION_KINDS.has(record.kind) || (record.kind === "peer" && isTombstone(record));
}
