/** Joins the engine, the transport and the store of one member, and provides the methods that nodes and teams share. */

import { type ClusterNode, type Crypto, isId, type Notice, type PeerId, type SignedRecord } from "@arctic/core";
import type { SignatureChecks } from "@arctic/core/host";
import { beginSyncCheck } from "@arctic/core/internal/fleet";
import { clock, POLL_MS, sleep } from "../base/clock.ts";
import { errorFrom, HostError, type JoinFailure, type Terms } from "../base/host-error.ts";
import { type Invitation, invitationBy, removalBy } from "../membership/decisions.ts";
import { type Invite, textOfInvite } from "../membership/invite.ts";
import type { Signer } from "../membership/keys.ts";
import { openInvitesIn } from "../membership/open-invites.ts";
import { identityOf, type NewProfile, type Profile } from "../membership/profile.ts";
import type { Backend, Entries } from "../store/backend.ts";
import { writeBackup } from "../store/backup.ts";
import type { EntryStore } from "../store/entry-store.ts";
import type { Tabs } from "../tabs/tabs.ts";
import { checkAddress } from "../transport/address.ts";
import { ChannelTransport, GIVEN } from "../transport/channel-transport.ts";
import { CheckedTransport } from "../transport/checked-transport.ts";
import { type Connection, isTimeout, pipeOf } from "../transport/pipe.ts";
import type { HostMethods, HostOptions } from "./contract.ts";
import { Engine, REMOVAL_DELIVERY_MS, type RecordRules } from "./engine.ts";
import type { Platform } from "./platform.ts";
import { SYNCED_WITHIN_MS, synced } from "./synced.ts";
import { Warnings } from "./warnings.ts";
import { Writes } from "./writes.ts";

export interface DeviceParts {
  readonly crypto: Crypto;
  /** Absent if signature checks are too fast for a user to notice. */
  readonly checks: SignatureChecks | undefined;
  readonly store: EntryStore;
  /** Absent unless other tabs may share the store. */
  readonly tabs: Tabs | undefined;
  readonly profile: Profile;
  readonly terms: Terms;
  readonly rules: RecordRules;
  readonly options: Pick<HostOptions, "name" | "store" | "connection" | "onWarning">;
  readonly platform: Pick<Platform, "connect" | "onResume" | "openBackend">;
  /** Stops the device and releases its resources. */
  readonly close: () => Promise<void>;
}

/** The callbacks of the library that presents a device's records to the application. */
export interface Observer {
  /** These records became current, and are saved. */
  onRecords(records: readonly SignedRecord[]): void;
  /** The members or their rights may have changed, and the records with these keys have left the registry. */
  onMembers?(dropped: readonly string[]): void;
  /** Any record may have changed or gone, because the store has failed or recovered. */
  onReset(): void;
  /** The peers or their connections may have changed. */
  onPeers(): void;
  onStop(): void;
}

/** `refused`: nothing accepts this cluster's connections there. `unusable`: the handshake fails, as it does with this device itself. */
export type DialOutcome = PeerId | "refused" | "unusable" | "silent";

/** The failures after which a member may still run at the address. */
const UNANSWERED = ["peer_unreachable", "link_closed", "handshake_expired"];

/** A running member of a cluster. It does not interpret its records: `openNode` and `openTeam` do that. */
export class Device {
  readonly id: PeerId;
  /** Replaced if the device moves into another cluster. */
  profile: Profile;
  readonly engine: Engine;
  readonly writes: Writes;
  readonly transport: ChannelTransport;
  readonly methods: HostMethods;
  readonly warnings: Warnings;
  /** When this run began, by the monotonic clock. */
  readonly #startedAt = clock.elapsedMs();
  isListening = false;
  /** Why a member has last refused this device. */
  refusal: JoinFailure | undefined;
  /** A library replaces this once the device has opened. */
  onRefusal = (refusal: JoinFailure): void => {
    this.refusal = refusal;
  };
  /** Called when a dial to an address has met a peer, or has failed. */
  onDialled: ((address: string, outcome: DialOutcome) => void) | undefined;
  /** Begins the check behind `synced`, and returns whether it has passed. A library may demand more. */
  beginSync = (): (() => boolean) => beginSyncCheck(this.node).hasPassed;
  /** Hands over the last writes of a device that stops. Resolves to false if they may have reached no member. A library may do more. */
  deliver = async (): Promise<boolean> => {
    await (this.hasStore ? this.engine.handOver() : this.engine.confirm());
    return !this.engine.hasUnconfirmedWrites || !this.hasOtherMembers;
  };
  #hasLostWrites = false;
  readonly #parts: DeviceParts;
  #observer: Observer | undefined;
  #firstLinkedAt: number | undefined;
  #isOnline = true;
  readonly #stops: (() => void)[] = [];

  constructor(parts: DeviceParts) {
    const { crypto, checks, store, profile, terms, rules, options, platform } = parts;
    this.#parts = parts;
    this.profile = profile;
    const identity = identityOf(crypto, profile);
    this.id = identity.peerId;
    this.warnings = new Warnings({
      terms,
      storeName: store.name,
      node: () => this.node,
      onWarning: options.onWarning,
    });
    const transport = new ChannelTransport({
      crypto,
      clock,
      connect: (address, peer) =>
        platform
          .connect(address, this.profile.cluster, !(peer && this.node.peers.isMember(peer)))
          .catch((error: unknown) => {
            this.onDialled?.(address, isTimeout(error) ? "silent" : "refused");
            throw error;
          }),
    });
    this.transport = transport;
    const engine = new Engine({
      crypto,
      terms,
      profile: () => this.profile,
      identity,
      rules,
      store,
      transport: checks ? new CheckedTransport(transport, checks, (record) => this.holds(record)) : transport,
      onNotice: (notice) => this.#onNotice(notice),
      onStorage: (failure) => {
        if (failure !== undefined) this.warnings.warn("store_failed", failure.message);
        // Reset in a microtask, because the node is about to drop its unsaved changes.
        queueMicrotask(() => this.#reset());
      },
    });
    this.engine = engine;
    this.writes = new Writes(engine);
    this.methods = {
      invite: (invited) => textOfInvite(this.issue(invitationBy(this.signer(), invited?.as ?? "member"))),
      invites: () => openInvitesIn(this.node, clock.now()),
      remove: async (id, reason = "") => this.decideRemoval(removalBy(this.signer(), id, reason)),
      connect: (connection) => this.#connect(connection),
      accept: (connection) => {
        parts.tabs?.lead();
        transport.accept(pipeOf(connection), "");
      },
      synced: (withinMs = SYNCED_WITHIN_MS) => this.#synced(withinMs),
      setOnline: (isOnline) => {
        parts.tabs?.setOnline(isOnline);
        this.#setOnline(isOnline);
      },
      backup: (target) => this.#backup(target),
      close: () => this.#close(),
      core: {
        get node() {
          return engine.node;
        },
        feed: (input) => engine.feed(input),
      },
    };
  }

  get node(): ClusterNode {
    return this.engine.node;
  }

  get hasStore(): boolean {
    return this.#parts.options.store !== undefined;
  }

  get store(): EntryStore {
    return this.#parts.store;
  }

  get hasOtherMembers(): boolean {
    return this.node.peers.list().some(({ standing }) => standing === "member");
  }

  /** When this run began, by the wall clock as it is set now. */
  get startedAt(): number {
    return clock.now() - (clock.elapsedMs() - this.#startedAt);
  }

  /** True until the records that an old copy of the store would lack have had time to arrive. */
  get isCatchingUp(): boolean {
    return clock.elapsedMs() < (this.#firstLinkedAt ?? Number.POSITIVE_INFINITY) + SYNCED_WITHIN_MS;
  }

  /** When this run got its first link, by the monotonic clock. */
  get firstLinkedAt(): number | undefined {
    return this.#firstLinkedAt;
  }

  /** Whether the node holds exactly this record. */
  holds({ kind, owner, id, signature }: SignedRecord): boolean {
    return this.node.registry.get(kind, owner, id)?.signature === signature;
  }

  /** The peers with which this device has a link, in any of its tabs. */
  linked(): readonly string[] {
    const { tabs } = this.#parts;
    if (tabs !== undefined && !tabs.isLeader) return tabs.linked;
    return this.node.peers.list().flatMap(({ peerId, link }) => (link === undefined ? [] : [peerId]));
  }

  observe(observer: Observer): void {
    this.#observer = observer;
  }

  /**
   * Connects to the other members. If it throws HostError, the caller must stop the device.
   * @param addresses where other members reach this device
   */
  start(addresses: readonly string[]): void {
    const { options, platform, tabs } = this.#parts;
    this.isListening = addresses.length > 0;
    this.engine.start(options.name, addresses);
    tabs?.attach({
      onSaved: (entries) => this.#onSavedByTab(entries),
      onChange: () => {
        this.#setOnline(tabs.isOnline);
        this.#observer?.onPeers();
      },
      linked: () => this.linked(),
      digest: () => Object.values(this.node.registry.hashes).join(),
      synced: (withinMs) => synced(this.engine, withinMs, this.beginSync),
      handOver: () => this.engine.handOver(),
    });
    if (options.connection !== undefined) this.#connect(options.connection);
    this.onStop(platform.onResume?.(() => this.engine.tryFeed({ type: "sync" })));
  }

  onStop(stop: (() => void) | undefined): void {
    if (stop !== undefined) this.#stops.push(stop);
  }

  /** Merges the members and addresses in an invite, if they are newer than the stored records. */
  learnFrom({ records }: Invite): void {
    const unknown = records.filter((record) => !this.holds(record));
    this.engine.tryFeed({ type: "merge", records: unknown });
    // In a large cluster, the node by itself dials only its neighbours.
    this.dialOwnersOf(unknown.filter((record) => this.holds(record)));
  }

  /** Dials the addresses in the peer records among these records, once. */
  dialOwnersOf(records: readonly SignedRecord[]): void {
    for (const record of records)
      if (record.kind === "peer" && "body" in record)
        for (const address of record.body.addresses as readonly string[])
          this.engine.tryFeed({ type: "join", address });
  }

  /**
   * Continues in another cluster, with the same id.
   * @param values further entries of the store
   */
  moveTo({ profile, license, records }: NewProfile, values: Readonly<Record<string, object>>): void {
    this.#parts.store.replace({ ...values, profile, license }, records);
    this.profile = profile;
    this.engine.restart();
    this.#reset();
  }

  /** Saves everything and disconnects. */
  async stop(): Promise<void> {
    for (const stop of this.#stops) stop();
    this.#observer?.onStop();
    this.writes.send();
    await this.engine.stop(async () => {
      const isDelivered = await this.deliver();
      // A removed device has learned from its rejected calls that its writes no longer count.
      this.#hasLostWrites = !isDelivered && !this.hasStore && this.node.cluster.standing === "member";
    });
    this.warnings.stop();
  }

  async #close(): Promise<void> {
    await this.#parts.close();
    if (!this.#hasLostWrites) return;
    const { device } = this.#parts.terms;
    throw new HostError(
      "not_delivered",
      `this ${device} has closed without a store, and no other member has confirmed its last writes: repeat them while a member is connected, or give the ${device} a store`,
    );
  }

  #onNotice(notice: Notice): void {
    this.warnings.onNotice(notice);
    if (notice.type === "not_admitted") this.onRefusal(notice.refusal === "removed" ? "withdrawn" : notice.refusal);
    if (notice.type === "joined") this.onDialled?.(notice.address, notice.peer);
    if (notice.type === "join_failed" && !UNANSWERED.includes(notice.rejection.code))
      this.onDialled?.(notice.address, "unusable");
    if (notice.type === "peer_linked") this.#firstLinkedAt ??= clock.elapsedMs();
    if (notice.type === "peer_linked" || notice.type === "peer_unlinked") this.#parts.tabs?.report();
    if (notice.type === "applied") {
      this.#observer?.onRecords(notice.records);
      const isAboutMembers = notice.records.some(({ owner, kind }) => !isId("peer", owner) || kind === "peer");
      if (!isAboutMembers && notice.dropped.length === 0) return;
    }
    if (["applied", "peer_ended", "cluster_changed"].includes(notice.type))
      this.#observer?.onMembers?.(notice.type === "applied" ? notice.dropped : []);
    this.#observer?.onPeers();
  }

  #reset(): void {
    this.#observer?.onReset();
    this.#observer?.onPeers();
  }

  #onSavedByTab(entries: Entries): void {
    const { store, terms, close } = this.#parts;
    const { records, dropped } = store.adopt(entries);
    if ((store.get("profile") as Profile | undefined)?.device.peerId === this.id) {
      this.engine.mergeSaved(
        records.filter((record) => !this.holds(record)),
        dropped,
      );
      return;
    }
    this.warnings.warn("duplicate_device", `another tab has joined the ${terms.team} again: reload this page`);
    void close();
  }

  /** Sets the online state. A tab goes online only if it is the leader. */
  #setOnline(isWanted: boolean): void {
    const { store, tabs } = this.#parts;
    const isLeader = tabs?.isLeader ?? true;
    const wasOnline = this.#isOnline;
    this.#isOnline = isWanted && isLeader;
    store.writesOnlyRecords = !isLeader;
    this.transport.setOnline(this.#isOnline);
    if (this.#isOnline && (!wasOnline || tabs === undefined)) this.engine.tryFeed({ type: "sync" });
    if (this.#isOnline && !wasOnline) this.engine.reconnect();
  }

  #connect(connection: Connection | string): void {
    if (typeof connection === "string") checkAddress(connection);
    // Become the leader, because the connection belongs to this tab.
    this.#parts.tabs?.lead();
    if (typeof connection === "string") {
      this.engine.dial(connection);
      return;
    }
    this.transport.give(pipeOf(connection));
    this.engine.feed({ type: "join", address: GIVEN });
  }

  async #synced(withinMs: number): Promise<boolean> {
    const { tabs } = this.#parts;
    if (tabs === undefined) return synced(this.engine, withinMs, this.beginSync);
    const until = clock.elapsedMs() + withinMs;
    // Each attempt is short, because the leader may change in the meantime.
    for (let leftMs = withinMs; leftMs > 0; leftMs = until - clock.elapsedMs()) {
      this.engine.checkRunning();
      await this.engine.saved();
      if (await tabs.synced(leftMs)) return true;
    }
    return false;
  }

  async #backup(target: string | Backend): Promise<void> {
    const { store, platform } = this.#parts;
    // Ignore a failed flush. If the disk is full, a backup of the data saved so far is all the more useful.
    await store.flush().catch(() => undefined);
    const backend = typeof target === "string" ? await platform.openBackend(target) : target;
    await writeBackup(backend, typeof target === "string" ? target : "the backup", store.entries());
  }

  signer(): Signer {
    const { crypto, terms, rules } = this.#parts;
    return {
      crypto,
      profile: this.profile,
      terms,
      node: this.node,
      now: clock.now(),
      areAdminsEqual: rules.areAdminsEqual,
    };
  }

  /** Applies an invitation's decisions, and returns the contents of its invite. Throws HostError. */
  issue({ client, secret, records: decisions }: Invitation): Invite {
    this.engine.renewPeerRecord();
    this.engine.feed({ type: "decide", records: decisions });
    const { cluster } = this.node;
    const needed = decisions.flatMap((decision) => {
      const records = cluster.recordsFor(decision);
      if (!records.ok) throw errorFrom(records.rejection);
      return records.value;
    });
    const records = [...new Map(needed.map((record) => [record.signature, record])).values()];
    const { root } = this.profile;
    return { client, secret, cluster: cluster.id, license: cluster.license, root, records };
  }

  /** Applies the decisions of a removal. Resolves once they are saved and delivered. */
  async decideRemoval(records: readonly SignedRecord[]): Promise<void> {
    try {
      this.engine.feed({ type: "decide", records });
      await this.engine.saved();
    } catch (error) {
      if (!(error instanceof HostError)) throw error;
      const { registry } = this.node;
      if (error.code === "store_failed" && records.some(({ kind, owner, id }) => registry.get(kind, owner, id)))
        throw new HostError(
          error.code,
          `${error.message}. Make room before the program ends: the removal is in effect, but not saved`,
        );
      if (error.code !== "decision_without_right") throw error;
      throw new HostError(
        error.code,
        "you can remove only members that you invited, directly or indirectly: ask an admin who outranks you. Only the founder's own admins remove the founder's devices",
      );
    }
    await this.delivered();
  }

  /** Waits a short time until a removal has reached the connected members, and the devices whose links it has ended. */
  async delivered(): Promise<void> {
    const { tabs } = this.#parts;
    if (tabs !== undefined && !tabs.isLeader) await tabs.handOver(REMOVAL_DELIVERY_MS);
    const until = clock.elapsedMs() + REMOVAL_DELIVERY_MS;
    await this.engine.handOver();
    while (this.transport.isClosing && clock.elapsedMs() < until) await sleep(POLL_MS);
  }
}
