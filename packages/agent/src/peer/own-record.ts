import { announcedKeysOf, type DeviceService, jsonFromBody } from "@arctic/controlplane/agent";
import {
  type ClusterNode,
  canonicalJson,
  type Identity,
  type Input,
  type JsonObject,
  type PeerBody,
  type PeerId,
  type Rejection,
} from "@arctic/core";
import type { Policy } from "@arctic/core/access";
import type { StoreError } from "@arctic/core/host";
import { LEVEL_FIELDS } from "@arctic/core/internal";
import type { DataplaneIdentity } from "@arctic/dataplane";
import type { Clock } from "../base/host/clock.ts";
import type { Log } from "../base/host/log.ts";
import { AGENT_VERSION } from "../base/host/version.ts";
import type { KeysToAnnounce } from "../gateway/failover/gateway-keys.ts";
import { withObservedHosts } from "../gateway/network/own-addresses.ts";
import type { LocalMetadata } from "../storage/store/store.ts";

/** The part of `LocalPeer` that the updater uses. */
export interface RecordOwner {
  readonly identity: Identity;
  readonly node: ClusterNode;
  readonly metadata: LocalMetadata;
  readonly storageError: StoreError | undefined;
  readonly policy: Policy;
  bodyOf(peer: PeerId): PeerBody | undefined;
  defaultAddresses(): readonly string[];
  feed(input: Input): Rejection | undefined;
  write(kind: string, id: string, body: JsonObject): { readonly rejection?: Rejection };
}

export interface OwnRecordOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly tlsFingerprint: string;
  readonly apiPort: number;
  readonly isMetered?: boolean;
}

const EVERY_MS = 2_000;
/** After a record was refused or not stored, the next attempt waits this long. */
const RETRY_MS = 30_000;
/** After a start, a peer with neighbours waits up to this long for a neighbour before it writes. */
const INITIAL_SYNC_MS = 10_000;
const INITIAL_SYNC_POLL_MS = 50;

/** Rewrites a peer's own record when the host has changed: its addresses, certificate, version or data plane. */
export class OwnRecordUpdater {
  readonly #owner: RecordOwner;
  readonly #options: OwnRecordOptions;
  readonly #startedAtMs: number;
  #mayWriteAtMs: number;
  #dataplane: HostDetails["dataplane"];
  /** The source addresses that other members observe for this host. Kept while no member is linked. */
  #observedHosts: readonly string[] = [];
  #cancel: (() => void) | undefined;

  constructor(owner: RecordOwner, options: OwnRecordOptions) {
    this.#owner = owner;
    this.#options = options;
    this.#startedAtMs = options.clock.elapsedMs();
    const knowsOthers = owner.node.peers.list().some((peer) => peer.standing === "member");
    // No neighbour has a later record of a host that has just joined, and its first record lacks the data plane.
    const ageMs = options.clock.now() - Date.parse(owner.bodyOf(owner.identity.peerId)?.created_at ?? "");
    const hasJustJoined = Math.abs(ageMs) < EVERY_MS;
    this.#mayWriteAtMs = this.#startedAtMs + (knowsOthers && !hasJustJoined ? INITIAL_SYNC_MS : 0);
  }

  start(): void {
    this.#cancel = this.#options.clock.every(EVERY_MS, () => this.update());
  }

  stop(): void {
    this.#cancel?.();
  }

  /**
   * Resolves once this peer may write. After a start, the peer first fetches its own records from its neighbours, which
   * takes at most ten seconds.
   */
  async initialSync(): Promise<void> {
    const { clock } = this.#options;
    const isLate = () => clock.elapsedMs() >= this.#startedAtMs + 2 * INITIAL_SYNC_MS;
    while (clock.now() < this.#owner.node.cluster.writesFrom && !isLate())
      await new Promise<void>((resolve) => void clock.after(INITIAL_SYNC_POLL_MS, resolve));
  }

  /** Call this when a neighbour is linked. The neighbour returns this peer's records within a second. */
  linked(): void {
    this.#mayWriteAtMs = Math.min(this.#mayWriteAtMs, this.#options.clock.elapsedMs() + 1_000);
  }

  setDataplane(dataplane: HostDetails["dataplane"]): void {
    this.#dataplane = dataplane;
    this.update();
  }

  /** The addresses that the record should contain. */
  addresses(): readonly string[] {
    const { node, metadata } = this.#owner;
    const observed = node.peers.list().flatMap(({ observedHost }) => observedHost ?? []);
    if (observed.length > 0) this.#observedHosts = observed;
    const own = metadata.announced_addresses ?? this.#owner.defaultAddresses();
    return withObservedHosts(own, this.#observedHosts, this.#options.apiPort);
  }

  /** Rewrites the record if it is outdated. */
  update(): void {
    const { clock, log, tlsFingerprint, isMetered = false } = this.#options;
    const { node, identity, metadata, storageError } = this.#owner;
    const current = this.#owner.bodyOf(identity.peerId);
    const isReady = clock.elapsedMs() >= this.#mayWriteAtMs && storageError === undefined;
    if (!isReady || node.cluster.standing !== "member" || current === undefined) return;
    this.#deleteEndedServices();
    const details = { addresses: this.addresses(), tlsFingerprint, isMetered, dataplane: this.#dataplane };
    const next = updatedPeerBody(current, { ...details, fixedAddresses: metadata.announced_addresses ?? [] });
    if (next === undefined) return;
    try {
      const { rejection } = this.#owner.write("peer", identity.peerId, jsonFromBody(next));
      if (rejection === undefined) return;
      log.warn("peer.record_refused", { reason: rejection.message });
    } catch (error) {
      log.warn("peer.record_not_stored", { reason: String(error) });
    }
    this.#mayWriteAtMs = clock.elapsedMs() + RETRY_MS;
  }

  /** Deletes this peer's services that an operator has ended, possibly while this peer was down. */
  #deleteEndedServices(): void {
    const { node, identity, policy } = this.#owner;
    try {
      for (const { kind, id, owner } of node.registry.live("service"))
        if (owner === identity.peerId && policy.approvalOf(id) === "ended")
          this.#owner.feed({ type: "delete", kind, id });
    } catch (error) {
      this.#options.log.warn("peer.record_not_stored", { reason: String(error) });
    }
  }
}

/** The local metadata that belongs in the peer's signed record. */
export interface HostDetails {
  readonly addresses: readonly string[];
  /** The addresses that an operator has set. */
  readonly fixedAddresses?: readonly string[];
  readonly tlsFingerprint: string;
  readonly isMetered?: boolean;
  /** Absent while the data plane is not connected. The record then keeps its current data plane fields. */
  readonly dataplane: DataplaneDetails | undefined;
}

interface DataplaneDetails extends DataplaneIdentity {
  readonly devices?: DeviceService | undefined;
  /** `undefined` keeps the field, because it may hold the last copy of a failover's key. */
  readonly deviceKeys?: KeysToAnnounce | undefined;
}

/** Returns the record's new body, or `undefined` if nothing has changed. Other fields stay as they are. */
export function updatedPeerBody(current: PeerBody, details: HostDetails): PeerBody | undefined {
  const deviceKeys = details.dataplane?.deviceKeys;
  const sealed = announcedKeysOf(current)?.sealed ?? {};
  const next: PeerBody = {
    ...current,
    addresses: [...details.addresses],
    fixed_addresses: details.fixedAddresses && [...details.fixedAddresses],
    tls_fingerprint: details.tlsFingerprint,
    is_metered: details.isMetered === true ? true : undefined,
    agent_version: AGENT_VERSION,
    ...LEVEL_FIELDS,
    ...(details.dataplane === undefined
      ? {}
      : { ...dataplaneFields(details.dataplane), devices: details.dataplane.devices }),
    ...(deviceKeys === undefined ? {} : { device_keys: { sealed, ...deviceKeys } }),
  };
  return isSameBody(current, next) ? undefined : next;
}

/** A host without WireGuard has no tunnel. Its record says so, and the other end of each service reports it. */
function dataplaneFields({ pegasus, tunnel, tunnel_backend }: DataplaneIdentity): Pick<PeerBody, "pegasus" | "tunnel"> {
  return { pegasus, tunnel: tunnel_backend === "none" ? undefined : tunnel };
}

function isSameBody(a: object, b: object): boolean {
  return canonicalJson(jsonFromBody(a)) === canonicalJson(jsonFromBody(b));
}
