/** Drives core's node for an application: feeds it, redials its members, and hands over its last writes. */

import {
  base64urlFromBytes,
  type ClusterNode,
  type Crypto,
  type Identity,
  type Input,
  type JsonObject,
  type License,
  type LiveRecord,
  type NodeOptions,
  type Notice,
  type OwnerId,
  type PeerBody,
  type PeerId,
  recordKey,
  rfc3339FromMs,
  type SignedRecord,
  versionAt,
} from "@arctic/core";
import { createRecordsNode, Driver, isRestriction, StoreError, type Transport } from "@arctic/core/host";
import {
  beginSyncCheck,
  hasBacklog,
  type SyncCheck,
  type SyncStatus,
  type WithSummaries,
} from "@arctic/core/internal/fleet";
import { clock, POLL_MS, sleep } from "../base/clock.ts";
import { errorFrom, HostError, removedError, type Terms, unsavedError } from "../base/host-error.ts";
import type { Profile } from "../membership/profile.ts";
import type { EntryStore } from "../store/entry-store.ts";

const RENEWED_AFTER_MS = 14 * 86_400_000;

/** The kinds of records that a library stores, and the rules for them. */
export interface RecordRules extends Pick<NodeOptions, "kinds" | "unknownKinds" | "writesAtOnce">, WithSummaries {
  /** Default: `createRecordsNode`. */
  readonly createNode?: ((options: NodeOptions) => ClusterNode) | undefined;
  /** What the peer record announces. */
  readonly features?: readonly string[];
  /** True if every admin can remove every node. Otherwise a member can remove only those below it. */
  readonly areAdminsEqual?: boolean;
}

export interface EngineOptions {
  readonly crypto: Crypto;
  readonly terms: Terms;
  readonly profile: () => Profile;
  readonly identity: Identity;
  readonly rules: RecordRules;
  readonly store: EntryStore;
  readonly transport: Transport;
  readonly onNotice: (notice: Notice) => void;
  /** Called when the store fails or recovers. The node is then recreated from the saved state. */
  readonly onStorage: (failure: HostError | undefined) => void;
}

/** Proxies and load balancers commonly close a connection after 60 s of silence. Core adds up to 10% jitter. */
const HEARTBEAT_MS = 45_000;
/** The redial interval without any connection. A user sees a returning member within three seconds. */
const RETRY_MS = 1_000;
/** The redial interval for unreachable members while the device has a connection. */
const RETRY_UNREACHABLE_MS = 30_000;
/** How long to wait for a removal to reach the connected devices. */
export const REMOVAL_DELIVERY_MS = 2_000;
/** Within this time, anti-entropy brings a record to the connected members that have missed or refused it. */
const SPREADS_WITHIN_MS = 5_000;
const LONGEST_HAND_OVER_MS = 120_000;
const DIALLED_HEIRS = 4;
const DIALLED_READERS = 16;
/** How long a leaving node only asks its linked members about the others, before it dials those. */
const ASKS_FOR_MS = 250;

/** Runs a core node on a store and a transport. */
export class Engine {
  readonly #options: EngineOptions;
  #driver: Driver;
  /** The addresses that the application has given, and at which no member has answered yet. */
  readonly #addressesToTry = new Set<string>();
  /** The members whose links were still closing when the device went online again. */
  #closingPeers = new Set<PeerId>();
  #isMergingSaved = false;
  #isClosed = false;
  /** Until then, the connected members may lack the latest removal or write. Monotonic. */
  #spreadsUntil = 0;
  /** The same for this node's own records, which end with the node. */
  #ownSpreadUntil = 0;
  /** Began with the application's latest write or decision. */
  #sinceWrite: SyncCheck | undefined;
  #cancelRetry: (() => void) | undefined;

  constructor(options: EngineOptions) {
    this.#options = options;
    this.#driver = this.#newDriver();
  }

  #newDriver(): Driver {
    const { crypto, identity, rules, store, transport, onNotice, onStorage } = this.#options;
    const profile = this.#options.profile();
    const license = store.get("license") as License;
    return new Driver({
      self: identity.peerId,
      store,
      transport,
      clock,
      log: {
        info: (event) => event === "storage.recovered" && onStorage(undefined),
        error: (event, fields) => event === "storage.failed" && onStorage(unsavedError(store.name, fields?.detail)),
      },
      onNotice: (notice) => {
        if (notice.type === "peer_unlinked" || notice.type === "peer_unreachable") this.#scheduleRedial();
        if (notice.type === "peer_linked") this.#spreadsUntil = clock.elapsedMs() + SPREADS_WITHIN_MS;
        if (notice.type === "joined") this.#addressesToTry.delete(notice.address);
        if (
          notice.type === "applied" &&
          notice.records.some(
            (record) => isRestriction(record) || (notice.from === undefined && record.kind !== "lease"),
          )
        )
          this.#spreadsUntil = clock.elapsedMs() + SPREADS_WITHIN_MS;
        onNotice(notice);
        if (notice.type === "peer_unlinked" && this.#closingPeers.delete(notice.peer))
          this.tryFeed({ type: "path_works", peer: notice.peer });
      },
      createNode: (stored, startedAt) =>
        (rules.createNode ?? createRecordsNode)({
          ...rules,
          crypto: { ...crypto, verify: (...signed) => this.#isMergingSaved || crypto.verify(...signed) },
          identity,
          roots: [profile.root],
          license: stored.license ?? license,
          cluster: profile.cluster,
          bootId: base64urlFromBytes(crypto.randomBytes(16)),
          stored,
          heartbeatEveryMs: HEARTBEAT_MS,
          startedAt,
        }),
    });
  }

  get node(): ClusterNode {
    return this.#driver.node;
  }

  get isStoreFailing(): boolean {
    return this.#driver.storageError !== undefined;
  }

  /** True if no member is known to hold the application's latest write. */
  get hasUnconfirmedWrites(): boolean {
    return this.#sinceWrite?.isReceived() === false;
  }

  /** Replaces the node with a node from the store, whose contents have been replaced. */
  restart(): void {
    const { peerId } = this.#options.identity;
    const { name, addresses } = (this.node.registry.get("peer", peerId, peerId) as LiveRecord).body as PeerBody;
    this.#driver.stop();
    this.#driver = this.#newDriver();
    this.#sinceWrite &&= beginSyncCheck(this.node);
    this.start(name, addresses);
  }

  /** @param name `undefined` keeps the stored name */
  start(name: string | undefined, addresses: readonly string[]): void {
    this.#driver.start();
    // A removed device writes nothing more.
    if (this.node.cluster.standing === "member") this.#writePeerRecord(name, addresses);
    this.#scheduleRedial();
  }

  /** Feeds an input to the node. Throws HostError if it is refused, and then nothing has changed. */
  feed(input: Input): SignedRecord | undefined {
    if (this.#isClosed) throw this.#closedError();
    try {
      const { rejection, record } = this.#driver.feed(input);
      if (rejection?.code === "peer_revoked") throw removedError(this.#options.terms, this.node.cluster.ending?.reason);
      if (rejection !== undefined) throw errorFrom(rejection);
      if (isApplicationsWrite(input)) this.#sinceWrite = beginSyncCheck(this.node);
      if (isApplicationsWrite(input) && record !== undefined)
        this.#ownSpreadUntil = clock.elapsedMs() + SPREADS_WITHIN_MS;
      return record;
    } catch (error) {
      throw error instanceof StoreError ? unsavedError(this.#options.store.name, error) : error;
    }
  }

  /** Core renews records only after it has met a member. Until then, a newcomer may refuse this node's record as expired. */
  renewPeerRecord(): void {
    const { peerId } = this.#options.identity;
    const record = this.node.registry.get("peer", peerId, peerId);
    if (record && "body" in record && versionAt(record.version) < clock.now() - RENEWED_AFTER_MS)
      this.feed({ type: "write", kind: "peer", id: peerId, body: record.body });
  }

  /** Runs writes that the application has not asked for. Nobody awaits their delivery, and they may be refused. */
  aside(write: () => void): void {
    const sinceWrite = this.#sinceWrite;
    try {
      write();
    } catch (error) {
      if (!(error instanceof HostError)) throw error;
    }
    this.#sinceWrite = sinceWrite;
  }

  /** Feeds an input and ignores the result. Does nothing while the store is failing, or after `stop`. */
  tryFeed(input: Input): void {
    if (!this.#isClosed && this.#driver.storageError === undefined) this.#driver.feed(input);
  }

  /** Throws HostError if the node has stopped, or was removed. */
  checkRunning(): void {
    if (this.#isClosed) throw this.#closedError();
    const { standing, ending } = this.node.cluster;
    if (standing !== "member") throw removedError(this.#options.terms, ending?.reason);
  }

  /** Dials an address, now and whenever members are missing, until a member answers there. Throws HostError. */
  dial(address: string): void {
    this.feed({ type: "join", address });
    this.#addressesToTry.add(address);
  }

  /**
   * Dials the missing members at once, after the device was offline. Core would back off, because it counts a short link as a
   * failed dial even if the application has closed the link.
   */
  reconnect(): void {
    const members = this.node.peers.list().filter(({ standing }) => standing === "member");
    this.#closingPeers = new Set(members.flatMap(({ peerId, link }) => (link === undefined ? [] : peerId)));
    for (const { peerId } of members) this.tryFeed({ type: "path_works", peer: peerId });
  }

  /**
   * Merges records that another tab has saved. That tab has checked their signatures.
   * @param dropped the keys that it has deleted
   */
  mergeSaved(records: readonly SignedRecord[], dropped: readonly string[]): void {
    this.#isMergingSaved = true;
    try {
      this.tryFeed({ type: "merge", records });
    } finally {
      this.#isMergingSaved = false;
    }
    // Save the current versions. If two tabs wrote the same record concurrently, the losing version may have been saved
    // last. The store skips records that are already saved.
    const { store } = this.#options;
    const keys = [...records.map(recordKey), ...dropped].map((key) => key.split("|") as [string, OwnerId, string]);
    store.write({ records: keys.flatMap((key) => this.node.registry.get(...key) ?? []) });
    store.flush().catch(() => undefined);
  }

  /**
   * Resolves once all changes so far are saved. On failure, rejects with HostError after the node has dropped the
   * unsaved changes.
   */
  async saved(): Promise<void> {
    try {
      await this.#options.store.flush();
    } catch (error) {
      await sleep(0);
      throw unsavedError(this.#options.store.name, error);
    }
  }

  /**
   * After a recent removal or write, waits until the connected members hold it, or no longer read. Sending it is not
   * enough: a member refuses it until it knows the signer's key, and a new link does not carry earlier records at once.
   * If this node ended before anti-entropy had repaired that, the removed node or record could stay for good.
   */
  async handOver(): Promise<void> {
    if (clock.elapsedMs() < this.#spreadsUntil || hasBacklog(this.node)) await this.confirm();
  }

  /**
   * Waits until every running member holds this node's latest records, or has had time to get them from other members. A
   * member drops the records of a node that has left, so it would neither show nor relay a record that is still on its way.
   */
  async spreadOwnRecords(): Promise<void> {
    const check = beginSyncCheck(this.node);
    const dialled = new Set<PeerId>();
    const dialsAt = clock.elapsedMs() + ASKS_FOR_MS;
    // The only link may be replaced meanwhile, so a member that is reached counts before it is greeted.
    const hasReader = () =>
      this.node.peers.list().some(({ hashes, reachedBy }) => hashes !== undefined || reachedBy > 0);
    while (clock.elapsedMs() < this.#ownSpreadUntil && hasReader()) {
      const unmet = this.node.peers.list().filter(({ standing, hashes, reachedBy, reachability, peerId }) => {
        const mayRun = reachedBy > 0 || (reachability !== "unreachable" && this.#addressOf(peerId) !== undefined);
        return standing === "member" && hashes === undefined && mayRun;
      });
      const unconfirmed = check.unconfirmedOf(unmet.map(({ peerId }) => peerId));
      if (check.hasPassed() && unconfirmed.length === 0) return;
      for (const peerId of clock.elapsedMs() < dialsAt ? [] : unconfirmed) {
        if (dialled.has(peerId) || this.node.peers.get(peerId)?.link !== undefined) continue;
        if (dialled.size < DIALLED_READERS) this.#dialNow(peerId);
        dialled.add(peerId);
      }
      this.tryFeed({ type: "wake" });
      await sleep(POLL_MS);
    }
  }

  /** Waits as `handOver` does, but always. Resolves to the statuses of the members that hold all writes so far. */
  async confirm(): Promise<readonly SyncStatus[]> {
    const startedAt = clock.elapsedMs();
    let covered = this.#sinceWrite;
    let check = beginSyncCheck(this.node);
    // If all linked members are leaving, a member that they reach must take over. A new link counts once it is greeted.
    const unlinked = this.node.peers
      .list()
      .filter(({ hashes, standing, reachedBy }) => hashes === undefined && standing === "member" && reachedBy > 0);
    let isDialling = false;
    for (let until = startedAt + REMOVAL_DELIVERY_MS; clock.elapsedMs() < until;) {
      const hasPassed = check.hasPassed();
      if (hasPassed && covered !== this.#sinceWrite) {
        covered = this.#sinceWrite;
        check = beginSyncCheck(this.node);
        continue;
      }
      if (hasPassed || !isGreeted(this)) {
        if (unlinked.length === 0 || check.statuses().some(({ is_leaving }) => !is_leaving)) break;
        const heirs = isDialling ? [] : unlinked.filter(({ link }) => link === undefined);
        for (const { peerId } of heirs.slice(0, DIALLED_HEIRS)) this.#dialNow(peerId);
        isDialling = true;
      }
      if (!this.isStoreFailing) this.#driver.feed({ type: "wake" });
      await sleep(POLL_MS);
      if (hasBacklog(this.node))
        until = Math.min(clock.elapsedMs() + REMOVAL_DELIVERY_MS, startedAt + LONGEST_HAND_OVER_MS);
    }
    return (covered === this.#sinceWrite ? check : this.#sinceWrite)?.statuses() ?? [];
  }

  /** @param deliver runs once the node refuses further writes */
  async stop(deliver: () => Promise<void>): Promise<void> {
    this.#isClosed = true;
    this.#cancelRetry?.();
    await deliver();
    // The last heartbeat tells the members that their own writes have arrived here.
    if (isGreeted(this) && !this.isStoreFailing) this.#driver.feed({ type: "sync" });
    const { store } = this.#options;
    // Try once more to save the removals that could not be saved.
    if (this.#driver.storageError !== undefined)
      store.write({ records: [...this.node.registry.all()].filter(isRestriction) });
    await store.flush().catch(() => undefined);
    this.#driver.stop();
  }

  /** Keeps redialling the other members until at least one is connected and none is unreachable. */
  #scheduleRedial(): void {
    this.#cancelRetry?.();
    if (this.#isClosed) return;
    this.#cancelRetry = clock.after(this.#isAlone() ? RETRY_MS : RETRY_UNREACHABLE_MS, () => {
      if (!this.#isAlone() && !this.#hasUnreachableMember()) return;
      this.tryFeed({ type: "sync" });
      for (const address of this.#addressesToTry) this.tryFeed({ type: "join", address });
      this.#scheduleRedial();
    });
  }

  #addressOf(peer: PeerId): string | undefined {
    const record = this.node.registry.get("peer", peer, peer);
    return record !== undefined && "body" in record ? (record.body as PeerBody).addresses[0] : undefined;
  }

  #dialNow(peer: PeerId): void {
    const address = this.#addressOf(peer);
    if (address !== undefined && !this.isStoreFailing) this.#driver.feed({ type: "join", address });
  }

  #closedError(): HostError {
    return new HostError("closed", `the ${this.#options.terms.team} is closed: open it again`);
  }

  #isAlone(): boolean {
    return this.node.peers.list().every(({ link }) => link === undefined);
  }

  /** True if a member that this device once reached at an address is now unreachable. */
  #hasUnreachableMember(): boolean {
    const members = this.node.peers.list().filter(({ standing }) => standing === "member");
    return members.some(
      ({ reachability, provenAddresses }) => reachability === "unreachable" && provenAddresses.length > 0,
    );
  }

  /** Writes this device's peer record, by which other members find it, if the record has changed. */
  #writePeerRecord(newName: string | undefined, addresses: readonly string[]): void {
    const { identity, rules } = this.#options;
    const { features } = rules;
    const record = this.node.registry.get("peer", identity.peerId, identity.peerId) as LiveRecord | undefined;
    const before = record?.body as (PeerBody & Pick<RecordRules, "features">) | undefined;
    const name = newName ?? before?.name ?? "";
    const isSame = before?.name === name && before.addresses.join() === addresses.join();
    if (isSame && before.features?.join() === features?.join()) return;
    const body: JsonObject = {
      name,
      description: "",
      addresses,
      ...(features && { features }),
      created_at: before?.created_at ?? rfc3339FromMs(clock.now()),
      // Peer records require these fields, which only agents use.
      api_access: "internal",
      agent_version: "",
      tls_fingerprint: "0".repeat(64),
    };
    this.feed({ type: "write", kind: "peer", id: identity.peerId, body });
  }
}

function isApplicationsWrite(input: Input): boolean {
  if (input.type === "write") return input.kind !== "peer";
  // An invite carries its own decisions.
  if (input.type === "decide") return input.records.every(isRestriction);
  return input.type === "delete" || input.type === "merge";
}

/** True once a member has accepted this device, as shown by its hashes: members send hashes only to other members. */
export function isGreeted({ node }: Pick<Engine, "node">): boolean {
  return node.peers.list().some(({ hashes }) => hashes !== undefined);
}
