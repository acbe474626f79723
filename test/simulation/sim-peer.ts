import {
  type ClusterId,
  type ClusterNode,
  type Crypto,
  createClusterNode,
  createId,
  createIdentity,
  type Effect,
  foundCluster,
  type Identity,
  type Input,
  type License,
  type LicenseRoot,
  type NodeFlags,
  type NodeOptions,
  type Now,
  type OperatorKey,
  operatorKeyFrom,
  type PeerBookEntry,
  type RecordKey,
  recordKey,
  rfc3339FromMs,
  type SignedRecord,
} from "@arctic/core";

export interface Authority {
  readonly license: License;
  readonly root: { readonly keyId: string; readonly secretKey: Uint8Array };
  readonly roots: readonly LicenseRoot[];
}

const MONOTONIC_START = Date.UTC(2025, 11, 31);

/**
 * A simulated host. It performs `persist` effects on a simulated disk, and recreates its node from that disk on
 * restart.
 */
export class SimPeer {
  readonly index: number;
  readonly address: string;
  readonly identity: Identity;
  /** The operator who bootstrapped this host and founded its first cluster. */
  readonly founder: OperatorKey;
  readonly #founded: ClusterId;
  readonly #crypto: Crypto;
  readonly #heartbeatEveryMs: number;
  readonly #authority: Authority;
  readonly #bootstrappedAt: number;
  readonly #recordByKey = new Map<RecordKey, SignedRecord>();
  readonly #bookByPeer = new Map<string, PeerBookEntry>();
  #flags: NodeFlags = {};
  #license: License;
  #node: ClusterNode;
  #boots = 0;
  isUp = true;
  /** This host's clock minus the world's, in ms. */
  skewMs = 0;
  /** While true, disk writes fail, and `handle` returns `refused` for every step that needs a write. */
  isDiskFull = false;
  /** The number of times that a backup was restored. A restored disk lacks all writes made after the backup. */
  disks = 1;
  /** Options that override the defaults, beginning with the next start. */
  options: Partial<Pick<NodeOptions, "kinds" | "heartbeatEveryMs">> = {};
  /** The last backup. */
  #backup: { readonly records: readonly SignedRecord[]; readonly flags: NodeFlags } | undefined;

  /** @param original the host whose key and disk this host copies */
  constructor(
    index: number,
    crypto: Crypto,
    authority: Authority,
    now: number,
    heartbeatEveryMs = 10_000,
    original?: SimPeer,
  ) {
    this.index = index;
    this.address = `peer-${index}.example:8080`;
    this.#crypto = crypto;
    this.#heartbeatEveryMs = heartbeatEveryMs;
    this.#authority = authority;
    this.#license = authority.license;
    this.#bootstrappedAt = now;
    this.identity = original?.identity ?? createIdentity(crypto, now);
    this.founder = operatorKeyFrom(crypto, createId("svc", crypto, now), { now });
    const { customer_id: customerId } = authority.license;
    const founded = foundCluster({ crypto, operator: this.founder, customerId, now }, this.identity.peerId);
    this.#founded = original?.node.cluster.id ?? founded.clusterId;
    for (const record of original?.stored.values() ?? founded.records) this.#recordByKey.set(recordKey(record), record);
    if (original !== undefined) {
      this.#flags = original.#flags;
      for (const [peer, entry] of original.#bookByPeer) this.#bookByPeer.set(peer, entry);
    }
    this.#node = this.#boot(now);
  }

  get node(): ClusterNode {
    return this.#node;
  }

  get boots(): number {
    return this.#boots;
  }

  get stored(): ReadonlyMap<RecordKey, SignedRecord> {
    return this.#recordByKey;
  }

  /** Feeds a new peer its first input, which makes the peer write its own record. */
  bootstrapInput(now: number): Input {
    return {
      type: "write",
      kind: "peer",
      id: this.identity.peerId,
      body: {
        name: `peer-${this.index}`,
        description: "",
        addresses: [this.address],
        api_access: "full",
        tls_fingerprint: "0".repeat(64),
        agent_version: "0.0.0",
        created_at: rfc3339FromMs(now),
      },
    };
  }

  /**
   * Feeds one input to the node and stores the records that it persists. Returns the effects, or `refused` if the disk
   * is full.
   */
  handle(input: Input, now: number): readonly Effect[] | "refused" {
    const { effects } = this.#node.handle(input, this.#clocks(now));
    if (this.isDiskFull && effects.some(({ type }) => type === "persist")) return "refused";
    for (const effect of effects) if (effect.type === "persist") this.#persist(effect);
    return effects;
  }

  /** When the node's next timer is due, in world time. */
  get wakeAt(): number {
    return this.#node.wakeAt + MONOTONIC_START;
  }

  restart(now: number): void {
    this.#node = this.#boot(now);
    this.isUp = true;
  }

  backUp(): void {
    this.#backup = { records: [...this.#recordByKey.values()], flags: this.#flags };
  }

  /**
   * Replaces the disk's content with the last backup, for the next start to read. Returns false if there is no backup.
   */
  restoreBackup(): boolean {
    if (this.#backup === undefined) return false;
    this.disks += 1;
    this.#recordByKey.clear();
    for (const record of this.#backup.records) this.#recordByKey.set(recordKey(record), record);
    this.#flags = this.#backup.flags;
    return true;
  }

  newServiceId(now: number): string {
    return createId("svc", this.#crypto, now);
  }

  /** The two clocks have different origins, to expose code that confuses them. */
  #clocks(now: number): Now {
    return { wall: now + this.skewMs, monotonic: now - MONOTONIC_START };
  }

  #boot(now: number): ClusterNode {
    this.#boots += 1;
    return createClusterNode({
      crypto: this.#crypto,
      identity: this.identity,
      roots: this.#authority.roots,
      license: this.#license,
      cluster: this.#founded,
      bootId: `${this.index}-${this.#boots}`,
      stored: { records: [...this.#recordByKey.values()], book: [...this.#bookByPeer.values()], flags: this.#flags },
      heartbeatEveryMs: this.#heartbeatEveryMs,
      open: { until: this.#bootstrappedAt + 3_600_000 },
      startedAt: this.#clocks(now),
      ...this.options,
    });
  }

  #persist(effect: Extract<Effect, { type: "persist" }>): void {
    for (const key of effect.drop) this.#recordByKey.delete(key);
    for (const record of effect.records) this.#recordByKey.set(recordKey(record), record);
    for (const entry of effect.book) this.#bookByPeer.set(entry.peer, entry);
    if (effect.license !== undefined) this.#license = effect.license;
    if (effect.flags !== undefined) this.#flags = effect.flags;
  }
}
