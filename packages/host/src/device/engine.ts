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
  type PeerBody,
  rfc3339FromMs,
  type SignedRecord,
} from "@arctic/core";
import { createRecordsNode, Driver, isRestriction, StoreError, type Transport } from "@arctic/core/host";
import { clock, POLL_MS, sleep } from "../base/clock.ts";
import { errorFrom, HostError, removedError, type Terms, unsavedError } from "../base/host-error.ts";
import type { Profile } from "../membership/profile.ts";
import type { EntryStore } from "../store/entry-store.ts";

/** The records that a library keeps, and how. */
export type RecordRules = Pick<NodeOptions, "kinds" | "unknownKinds" | "writesAtOnce">;

export interface EngineOptions {
  readonly crypto: Crypto;
  readonly terms: Terms;
  readonly profile: Profile;
  readonly identity: Identity;
  readonly rules: RecordRules;
  readonly store: EntryStore;
  readonly transport: Transport;
  readonly onNotice: (notice: Notice) => void;
  /** The store has failed, or works again. The node is created anew from what is saved. */
  readonly onStorage: (failure: HostError | undefined) => void;
}

const HEARTBEAT_MS = 60_000;
/** How often a device without a connection tries the others: a user sees that they are back within three seconds. */
const RETRY_MS = 1_000;
/** How often a device with a connection tries those that it does not reach. */
const RETRY_UNREACHABLE_MS = 30_000;

/** A node of core, driven by its store and its connections. */
export class Engine {
  readonly #options: EngineOptions;
  readonly #driver: Driver;
  /** Addresses that the application has named, and at which no member has answered yet. */
  readonly #addressesToTry = new Set<string>();
  #isMergingSaved = false;
  #isClosed = false;
  #cancelRetry: (() => void) | undefined;

  constructor(options: EngineOptions) {
    this.#options = options;
    const { crypto, profile, identity, rules, store, transport, onNotice, onStorage } = options;
    const license = store.get("license") as License;
    this.#driver = new Driver({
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
        if (notice.type === "joined") this.#addressesToTry.delete(notice.address);
        onNotice(notice);
      },
      createNode: (stored, startedAt) =>
        createRecordsNode({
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
      return record;
    } catch (error) {
      throw error instanceof StoreError ? unsavedError(this.#options.store.name, error) : error;
    }
  }

  /** Feeds an input whose result nobody waits for. It has no effect while the store fails, and after `stop`. */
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

  /** Merges records that another tab has saved. That tab has checked their signatures. */
  mergeSaved(records: readonly SignedRecord[]): void {
    this.#isMergingSaved = true;
    try {
      this.tryFeed({ type: "merge", records });
    } finally {
      this.#isMergingSaved = false;
    }
    // If two tabs wrote one record at the same time, the loser may have been saved last. The store skips the other records.
    const { store } = this.#options;
    store.write({ records: records.flatMap(({ kind, owner, id }) => this.node.registry.get(kind, owner, id) ?? []) });
    store.flush().catch(() => undefined);
  }

  /** Resolves once everything so far is saved. Rejects with HostError, once the node has forgotten what was not saved. */
  async saved(): Promise<void> {
    try {
      await this.#options.store.flush();
    } catch (error) {
      await sleep(0);
      throw unsavedError(this.#options.store.name, error);
    }
  }

  /** True once the connected members hold the same records as this node. False if that takes longer. */
  async synced(withinMs: number): Promise<boolean> {
    const until = clock.elapsedMs() + withinMs;
    let waitMs = POLL_MS;
    // Compare twice, because the first answers may predate this call.
    for (let times = 0; times < 2; ) {
      const isSame = await this.#isSameAsOthers(until);
      if (isSame === undefined) return false;
      times = isSame ? times + 1 : 0;
      if (!isSame) await sleep(waitMs);
      waitMs = Math.min(2 * waitMs, RETRY_MS);
    }
    // Received records are shown once they are on disk.
    await this.saved();
    await sleep(POLL_MS);
    return true;
  }

  async stop(): Promise<void> {
    this.#isClosed = true;
    this.#cancelRetry?.();
    const { store } = this.#options;
    // A removal that could not be saved gets a last try.
    if (this.#driver.storageError !== undefined)
      store.write({ records: [...this.node.registry.all()].filter(isRestriction) });
    await store.flush().catch(() => undefined);
    this.#driver.stop();
  }

  /** Asks the connected members, again after a second. `undefined` if they have not all answered by then. */
  async #isSameAsOthers(until: number): Promise<boolean | undefined> {
    const before = new Map(this.node.peers.hashes());
    for (let polls = 0; clock.elapsedMs() < until; polls += 1) {
      if (polls % (RETRY_MS / POLL_MS) === 0) this.feed({ type: "sync" });
      await sleep(POLL_MS);
      const { cluster, peers, registry } = this.node;
      if (cluster.standing !== "member") throw removedError(this.#options.terms, cluster.ending?.reason);
      const answers = [...peers.hashes()];
      if (answers.length > 0 && answers.every(([peer, hashes]) => hashes !== before.get(peer)))
        return answers.every(([, { others }]) => others === registry.hashes.others);
    }
    return undefined;
  }

  /** Dials the other members again and again, until one is connected and none is missing. */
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

  #closedError(): HostError {
    return new HostError("closed", `the ${this.#options.terms.team} is closed: open it again`);
  }

  #isAlone(): boolean {
    return this.node.peers.list().every(({ link }) => link === undefined);
  }

  /** True if a member cannot be reached that this device has reached by an address before. */
  #hasUnreachableMember(): boolean {
    const members = this.node.peers.list().filter(({ standing }) => standing === "member");
    return members.some(
      ({ reachability, provenAddresses }) => reachability === "unreachable" && provenAddresses.length > 0,
    );
  }

  /** Writes the record by which others find this device, if it has changed. */
  #writePeerRecord(newName: string | undefined, addresses: readonly string[]): void {
    const { identity } = this.#options;
    const record = this.node.registry.get("peer", identity.peerId, identity.peerId) as LiveRecord | undefined;
    const before = record?.body as PeerBody | undefined;
    const name = newName ?? before?.name ?? "";
    if (before?.name === name && before.addresses.join() === addresses.join()) return;
    const body: JsonObject = {
      name,
      description: "",
      addresses,
      created_at: before?.created_at ?? rfc3339FromMs(clock.now()),
      // Peer records require these fields, which only agents use.
      api_access: "internal",
      agent_version: "",
      tls_fingerprint: "0".repeat(64),
    };
    this.feed({ type: "write", kind: "peer", id: identity.peerId, body });
  }
}
