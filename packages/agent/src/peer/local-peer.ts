/** Runs core's node for this host, and keeps the host's own record and its data plane in step with the cluster. */

import type { RecordView } from "@arctic/controlplane/agent";
import {
  gatewayReportOf,
  type PlanSource,
  planFromRegistry,
  plannedPolicyOf,
  policyOf,
  probesOfTwins,
  REPORT_KINDS,
  withFormerNames,
} from "@arctic/controlplane/agent";
import {
  type Address,
  base64urlFromBytes,
  bytesFromBase64url,
  type ClusterId,
  type ClusterNode,
  type Crypto,
  createClusterNode,
  type Identity,
  type Input,
  isTombstone,
  type JsonObject,
  type LicenseRoot,
  type LicenseState,
  type LiveRecord,
  type Millis,
  type Notice,
  type Now,
  type PeerBody,
  type PeerId,
  type PeerView,
  type RecordKey,
  type Rejection,
  type SignedRecord,
} from "@arctic/core";
import { isFollower, type Policy } from "@arctic/core/access";
import type { Fault } from "@arctic/core/faults";
import { Driver, type StoreError } from "@arctic/core/host";
import type { Clock } from "../base/host/clock.ts";
import type { Log } from "../base/host/log.ts";
import type { Transport } from "../base/transport/websocket-transport.ts";
import { DeviceSync } from "../gateway/failover/device-sync.ts";
import { GatewayKeys, keySourceOf } from "../gateway/failover/gateway-keys.ts";
import type { DataplaneLink } from "../gateway/network/dataplane-link.ts";
import { DataplaneSync } from "../gateway/network/dataplane-sync.ts";
import { deviceKeyOf } from "../gateway/network/device-files.ts";
import { PeerAddresses } from "../gateway/network/peer-addresses.ts";
import type { LocalMetadata, Snapshot, Store } from "../storage/store/store.ts";
import { awaitsUpgrade, upgradedMetadata } from "../stored/peer-decisions.ts";
import { logNotice } from "./log-notice.ts";
import { MoveHold } from "./move-hold.ts";
import { OwnRecordUpdater } from "./own-record.ts";
import type { PeerNotice } from "./peer-notice.ts";
import { type CallOutcome, type JoinOutcome, Pending } from "./pending.ts";
import { RestoreHold } from "./restore-hold.ts";

export interface LocalPeerOptions extends NodeOptions {
  readonly metadata: LocalMetadata;
  readonly store: Store;
  readonly stateDir: string;
  readonly transport: Transport;
  readonly clock: Clock;
  readonly log: Log;
  readonly tlsFingerprint: string;
  readonly apiPort: number;
  readonly isMetered?: boolean;
  /** The addresses to announce unless an operator has set others. */
  readonly defaultAddresses: () => readonly string[];
  /** Resolves a host name to the addresses that this host may dial. Rejects if there are none. */
  readonly resolve: (host: string) => Promise<readonly string[]>;
  readonly connectDataplane: () => Promise<DataplaneLink>;
  /** Stored records whose signature failed the check at startup. */
  readonly invalidRecords?: () => readonly RecordKey[];
  /** Why this host's notifications are not delivered. */
  readonly webhookFailure?: () => Fault | undefined;
  readonly signInFaults?: () => readonly Fault[];
  /** Answers a call from another member. */
  readonly answerCall: (from: PeerId, body: string) => Promise<string>;
}

/** A notice from core or the data plane, or the notice that the peer is stopping. */
const JOIN_LIMIT_MS = 25_000;
const CALL_LIMIT_MS = 20_000;
const NOTICE_REPORTED_MS = 3_600_000;

interface NodeOptions {
  readonly identity: Identity;
  readonly roots: readonly LicenseRoot[];
  readonly crypto: Crypto;
  readonly heartbeatEveryMs: number;
}

/** A running, bootstrapped peer: its node, its own record, its data plane, and its calls to other peers. */
export class LocalPeer implements RecordView {
  readonly identity: Identity;
  readonly clock: Clock;
  readonly dataplane: DataplaneSync;
  readonly devices: DeviceSync;
  readonly moveHold: MoveHold;
  readonly restoreHold: RestoreHold;
  readonly #options: LocalPeerOptions;
  readonly #driver: Driver<Snapshot>;
  readonly #addresses: PeerAddresses;
  readonly #ownRecord: OwnRecordUpdater;
  readonly #joins: Pending<JoinOutcome>;
  readonly #calls: Pending<CallOutcome>;
  readonly #listeners = new Set<(notice: PeerNotice) => void>();
  #metadata: LocalMetadata;
  /** When another running host last used this peer's key. */
  duplicateSeenAt: Millis | undefined;
  readonly #noticedAtMsByType = new Map<PeerNotice["type"], number>();

  constructor(options: LocalPeerOptions) {
    this.identity = options.identity;
    this.clock = options.clock;
    this.#options = options;
    this.#metadata = options.metadata;
    this.#joins = new Pending(options.clock);
    this.#calls = new Pending(options.clock);
    this.#driver = new Driver({
      self: options.identity.peerId,
      store: options.store,
      transport: options.transport,
      clock: options.clock,
      log: options.log,
      onNotice: (notice) => this.#onNotice(notice),
      createNode: (stored, startedAt) => createNode(options, stored, startedAt),
    });
    this.#addresses = new PeerAddresses({ ...options, remoteOf: (link) => options.transport.remoteOf(link) });
    const keys = new GatewayKeys(options.identity, deviceKeyOf(options.identity));
    this.moveHold = new MoveHold(options.clock);
    this.restoreHold = new RestoreHold(options.stateDir, options.clock, options.log);
    const keyState = this.moveHold.around(() => keys.stateFrom(keySourceOf(this)));
    this.devices = new DeviceSync(this, keyState, options.clock);
    this.dataplane = new DataplaneSync({
      connect: options.connectDataplane,
      plan: this.moveHold.around(() => planFromRegistry(this.planSource())),
      clock: options.clock,
      log: options.log,
      onObserved: () => this.#notify({ type: "services_observed" }),
      onIdentity: (identity) => {
        const { service, announced } = this.devices;
        this.#ownRecord.setDataplane({ ...identity, devices: service, deviceKeys: announced });
      },
      twins: () => probesOfTwins(this),
      devices: this.devices,
    });
    this.#ownRecord = new OwnRecordUpdater(this, options);
  }

  get node(): ClusterNode {
    return this.#driver.node;
  }

  get metadata(): LocalMetadata {
    return this.#metadata;
  }

  get storageError(): StoreError | undefined {
    return this.#driver.storageError;
  }

  /** True if core has given a notice of this type within the last hour. */
  hasNoticed(type: PeerNotice["type"]): boolean {
    return this.clock.elapsedMs() < (this.#noticedAtMsByType.get(type) ?? -Infinity) + NOTICE_REPORTED_MS;
  }

  invalidRecords(): readonly RecordKey[] {
    return this.#options.invalidRecords?.() ?? [];
  }

  get webhookFailure(): Fault | undefined {
    return this.#options.webhookFailure?.();
  }

  get signInFaults(): readonly Fault[] {
    return this.#options.signInFaults?.() ?? [];
  }

  /** The roots that may sign licenses on this host. */
  get roots(): readonly LicenseRoot[] {
    return rootsOf(this.#options.roots, this.#metadata);
  }

  get licenseState(): LicenseState {
    return this.node.cluster.licenseState;
  }

  /** The networks, rules and approvals in force. */
  get policy(): Policy {
    return policyOf(this.node, this.clock.now());
  }

  start(): void {
    this.#driver.start();
    this.restoreHold.start(this);
    // The data plane keeps its plan until an operator has upgraded the cluster.
    if (!awaitsUpgrade(this.#metadata)) this.dataplane.start();
    this.#ownRecord.start();
  }

  stop(): void {
    this.#notify({ type: "stopped" });
    this.#ownRecord.stop();
    this.dataplane.stop();
    this.#driver.stop();
  }

  /** Resolves once this peer may write, at most twenty seconds after its start. */
  initialSync(): Promise<void> {
    return this.#ownRecord.initialSync();
  }

  /** Passes an operator's input to core. Returns the rejection, if any. Throws StoreError. */
  feed(input: Input): Rejection | undefined {
    return this.#driver.feed(input).rejection;
  }

  /** Writes one of this peer's own records. `author` is the caller that asked for it. Throws StoreError. */
  write(
    kind: string,
    id: string,
    body: JsonObject,
    author: { readonly by?: string; readonly batch?: string | undefined } = {},
  ): { readonly record?: SignedRecord; readonly rejection?: Rejection } {
    const current = kind === "peer" ? this.bodyOf(this.identity.peerId) : undefined;
    const next = current === undefined ? body : withFormerNames(current as JsonObject, body, this.clock.now());
    return this.#driver.feed({ type: "write", kind, id, body: next, ...author });
  }

  /** Dials the address, and waits until its peer is linked or the attempt fails. A new member needs an `admission`. */
  async join(
    address: Address,
    expectKey: Uint8Array | undefined,
    admission: SignedRecord | undefined,
  ): Promise<JoinOutcome> {
    const outcome = this.#joins.wait(address, JOIN_LIMIT_MS, { type: "failed", rejection: undefined });
    const rejection = this.feed({
      type: "join",
      address,
      ...(expectKey === undefined ? {} : { expectKey }),
      ...(admission === undefined ? {} : { admission }),
    });
    if (rejection !== undefined) this.#joins.settle(address, { type: "failed", rejection });
    return outcome;
  }

  /** Sends a call to a member over its link and waits for the answer. */
  async call(peer: PeerId, body: string): Promise<CallOutcome> {
    const call = base64urlFromBytes(this.#options.crypto.randomBytes(16));
    const outcome = this.#calls.wait(call, CALL_LIMIT_MS, { type: "failed", wasSent: true });
    const rejection = this.feed({ type: "call", peer, call, body });
    if (rejection !== undefined) this.#calls.settle(call, { type: "failed", wasSent: false });
    return outcome;
  }

  /** The body of this peer's own record. */
  ownBody(): PeerBody | undefined {
    return this.bodyOf(this.identity.peerId);
  }

  /** The body of a peer's live record. */
  bodyOf(peer: PeerId): PeerBody | undefined {
    return this.peerRecord(peer)?.body as unknown as PeerBody | undefined;
  }

  /** All members except this peer. */
  otherMembers(): PeerView[] {
    return this.node.peers.list().filter(({ standing }) => standing === "member");
  }

  /** The other members, except followers, which embed core and run no agent. */
  otherAgents(): PeerView[] {
    return this.otherMembers().filter(({ peerId }) => !this.isFollower(peerId));
  }

  isFollower(peer: PeerId): boolean {
    return isFollower(this.bodyOf(peer));
  }

  peerRecord(peer: PeerId): LiveRecord | undefined {
    const record = this.node.registry.get("peer", peer, peer);
    return record === undefined || isTombstone(record) ? undefined : record;
  }

  /** The name in the peer's record, or an empty string. */
  nameOf(peer: PeerId): string {
    return this.bodyOf(peer)?.name ?? "";
  }

  /** Sends all notices to the listener until the returned function is called. */
  subscribe(listener: (notice: PeerNotice) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Lets a cluster take over this peer until `until`: only `acceptKey`'s cluster, if given. Throws StoreError. */
  open(until: Millis, acceptKey: string | undefined): void {
    const key = acceptKey === undefined ? undefined : bytesFromBase64url(acceptKey);
    const { accept_key: _, ...rest } = this.#metadata;
    this.storeMetadata({ ...rest, open_until: until, ...(acceptKey === undefined ? {} : { accept_key: acceptKey }) });
    this.feed({ type: "open", until, ...(key === undefined ? {} : { acceptKey: key }) });
  }

  /** Founds the cluster again for `arctic cluster upgrade`, and starts to control the data plane. Throws StoreError. */
  upgrade(cluster: ClusterId, records: readonly SignedRecord[]): Rejection | undefined {
    const rejection = this.feed({ type: "move", cluster, records });
    if (rejection !== undefined) return rejection;
    this.storeMetadata(upgradedMetadata(this.#metadata));
    this.dataplane.start();
    return undefined;
  }

  /** Sets the addresses to announce. `undefined` restores the configured or detected addresses. Throws StoreError. */
  announce(addresses: readonly string[] | undefined): void {
    const { announced_addresses: _, ...rest } = this.#metadata;
    this.storeMetadata(addresses === undefined ? rest : { ...rest, announced_addresses: [...addresses] });
  }

  /** The addresses that this peer's record should contain. */
  announcedAddresses(): readonly string[] {
    return this.#ownRecord.addresses();
  }

  /** The addresses to announce unless an operator has set others. */
  defaultAddresses(): readonly string[] {
    return this.#options.defaultAddresses();
  }

  storeMetadata(metadata: LocalMetadata): void {
    this.#options.store.commit({ metadata });
    this.#metadata = metadata;
  }

  /** Updates this peer's record after a change of the host's configuration. */
  hostChanged(): void {
    this.#ownRecord.update();
  }

  /** The input of this peer's plan. */
  planSource(): PlanSource {
    const { node } = this;
    const views = node.peers.list();
    const viewByPeer = new Map(views.map((view) => [view.peerId, view]));
    return {
      self: this.identity.peerId,
      services: node.registry.live("service"),
      policy: plannedPolicyOf(this.policy),
      peerRecord: (peer) => this.peerRecord(peer),
      peerView: (peer) => viewByPeer.get(peer),
      reportOf: (peer) => gatewayReportOf(this, peer),
      linkEndOf: (peer) => this.#addresses.linkEndOf(peer),
      resolved: (name) => this.#addresses.resolved(name),
      members: views.filter(({ standing }) => standing === "member"),
      licenseState: this.licenseState,
      isMember: node.cluster.standing === "member",
      isRestored: this.restoreHold.isHolding,
      agentPort: this.#options.apiPort,
      devicePort: this.devices.importedPort,
      resolver: this.#metadata.resolver,
      sharesDeviceKey: this.devices.isShared,
    };
  }

  #notify(notice: PeerNotice): void {
    for (const listener of [...this.#listeners]) listener(notice);
  }

  #onNotice(notice: Notice): void {
    logNotice(this.#options.log, notice);
    this.#noticedAtMsByType.set(notice.type, this.clock.elapsedMs());
    this.#notify(notice);
    switch (notice.type) {
      case "joined":
        this.#joins.settle(notice.address, { type: "joined", peer: notice.peer });
        return;
      case "join_failed":
        this.#joins.settle(notice.address, { type: "failed", rejection: notice.rejection, found: notice.found });
        return;
      case "answered":
        this.#calls.settle(notice.call, { type: "answered", body: notice.body });
        return;
      case "call_failed":
        this.#calls.settle(notice.call, { type: "failed", wasSent: notice.wasSent });
        return;
      case "called":
        void this.#answer(notice.peer, notice.call, notice.body);
        return;
      case "peer_linked":
        this.#addresses.linked(notice);
        this.#ownRecord.linked();
        this.dataplane.changed();
        return;
      case "applied":
      case "peer_unlinked":
      case "peer_ended":
      case "license_changed":
      case "license_state":
        this.dataplane.changed();
        return;
      case "peer_unreachable":
      case "refused":
      case "equivocation":
      case "cluster_changed":
        return;
      case "duplicate_identity":
        this.duplicateSeenAt = this.clock.now();
        return;
    }
  }

  async #answer(peer: PeerId, call: string, body: string): Promise<void> {
    const { log, answerCall } = this.#options;
    try {
      this.feed({ type: "answer", peer, call, body: await answerCall(peer, body) });
    } catch (error) {
      log.error("relay.answer_failed", { peer_id: peer, reason: String(error) });
    }
  }
}

/** Creates core's node for this host from the stored state. */
function createNode(options: NodeOptions, stored: Snapshot, startedAt: Now): ClusterNode {
  const { crypto, identity, roots, heartbeatEveryMs } = options;
  const { metadata, license } = stored;
  if (metadata === undefined || license === undefined) throw new Error("the store contains no peer");
  const acceptKey = metadata.accept_key === undefined ? undefined : bytesFromBase64url(metadata.accept_key);
  return createClusterNode({
    crypto,
    identity,
    roots: rootsOf(roots, metadata),
    license,
    bootId: base64urlFromBytes(crypto.randomBytes(16)),
    stored,
    kinds: REPORT_KINDS,
    heartbeatEveryMs,
    cluster: metadata.cluster_id,
    ...(metadata.open_until === undefined
      ? {}
      : { open: { until: metadata.open_until, ...(acceptKey === undefined ? {} : { acceptKey }) } }),
    startedAt,
  });
}

/** Returns the configured roots, and the roots that the peer has stored. */
function rootsOf(
  configured: readonly LicenseRoot[],
  { license_root, next_license_root }: LocalMetadata,
): LicenseRoot[] {
  return [...configured, ...[license_root ?? [], next_license_root ?? []].flat()];
}
