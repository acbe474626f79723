import {
  base64urlFromBytes,
  type ClusterNode,
  type Crypto,
  type Identity,
  type Input,
  type JsonObject,
  type KindDefinition,
  type License,
  type LiveRecord,
  type Notice,
  type PeerBody,
  rfc3339FromMs,
  type SignedRecord,
} from "@arctic/core";
import {
  type Clock,
  createRecordsNode,
  Driver,
  isRestriction,
  type Log,
  StoreError,
  type Transport,
} from "@arctic/core/host";
import { errorFrom, removedError, TeamError, unsavedError } from "../base/team-error.ts";
import { RELAY_RULES } from "../collections/item-record.ts";
import type { EntryStore } from "../store/entry-store.ts";
import type { Profile } from "./profile.ts";

export interface DeviceOptions {
  readonly crypto: Crypto;
  readonly clock: Clock;
  readonly log: Log;
  readonly profile: Profile;
  readonly identity: Identity;
  readonly license: License;
  readonly kinds: readonly KindDefinition[];
  readonly store: EntryStore;
  readonly transport: Transport;
  readonly onNotice: (notice: Notice) => void;
}

const HEARTBEAT_MS = 60_000;
const POLL_MS = 20;
const SYNCED_WITHIN_MS = 30_000;
/** How often a device without a connection tries the others: a user sees that they are back within three seconds. */
const RETRY_MS = 1_000;
/** How often a device with a connection tries those that it does not reach. */
const RETRY_UNREACHABLE_MS = 30_000;

/** This device's node, driven by its store and its connections. */
export class Device {
  readonly #options: DeviceOptions;
  readonly #driver: Driver;
  #isClosed = false;
  #cancelRetry: (() => void) | undefined;

  constructor(options: DeviceOptions) {
    this.#options = options;
    const { identity, store, transport, clock, log, onNotice } = options;
    this.#driver = new Driver({
      self: identity.peerId,
      store,
      transport,
      clock,
      log,
      onNotice: (notice) => {
        if (notice.type === "peer_unlinked" || notice.type === "peer_unreachable") this.scheduleRedial();
        onNotice(notice);
      },
      createNode: (stored, startedAt) => {
        const { crypto, profile, license, kinds } = options;
        return createRecordsNode({
          crypto,
          identity,
          roots: [profile.root],
          license: stored.license ?? license,
          cluster: profile.cluster,
          bootId: base64urlFromBytes(crypto.randomBytes(16)),
          stored,
          kinds,
          unknownKinds: RELAY_RULES,
          writesAtOnce: true,
          heartbeatEveryMs: HEARTBEAT_MS,
          startedAt,
        });
      },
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
    this.scheduleRedial();
  }

  /** Feeds an input to the node. Throws TeamError if it is refused, and then nothing has changed. */
  feed(input: Input): SignedRecord | undefined {
    if (this.#isClosed) throw new TeamError("closed", "the team is closed: open it again");
    try {
      const { rejection, record } = this.#driver.feed(input);
      if (rejection?.code === "peer_revoked") throw removedError(this.node.cluster.ending?.reason);
      if (rejection !== undefined) throw errorFrom(rejection);
      return record;
    } catch (error) {
      throw error instanceof StoreError ? unsavedError(this.#options.store.name, error) : error;
    }
  }

  /** Resolves once everything so far is saved. */
  async saved(): Promise<void> {
    try {
      await this.#options.store.flush();
    } catch (error) {
      throw unsavedError(this.#options.store.name, error);
    }
  }

  /** True once the connected members hold the same items as this device. False if that takes longer. */
  async synced(withinMs = SYNCED_WITHIN_MS): Promise<boolean> {
    const until = this.#options.clock.elapsedMs() + withinMs;
    // Compare twice, because the first answers may predate this call.
    for (let [times, waitMs] = [0, POLL_MS]; times < 2; ) {
      const isSame = await this.#isSameAsOthers(until);
      if (isSame === undefined) return false;
      times = isSame ? times + 1 : 0;
      if (!isSame) await this.pause(waitMs);
      waitMs = Math.min(2 * waitMs, RETRY_MS);
    }
    // Items are shown once they are on disk.
    await this.saved();
    await this.pause();
    return true;
  }

  pause(delayMs = POLL_MS): Promise<void> {
    return new Promise((resolve) => this.#options.clock.after(delayMs, resolve));
  }

  /** Dials the other members again and again, until one is connected and none is missing. */
  scheduleRedial(): void {
    this.#cancelRetry?.();
    if (this.#isClosed) return;
    this.#cancelRetry = this.#options.clock.after(this.#isAlone() ? RETRY_MS : RETRY_UNREACHABLE_MS, () => {
      if (!this.#isAlone() && !this.#hasUnreachableMember()) return;
      if (this.#driver.storageError === undefined) this.#driver.feed({ type: "sync" });
      this.scheduleRedial();
    });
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
    for (let polls = 0; this.#options.clock.elapsedMs() < until; polls += 1) {
      if (polls % (RETRY_MS / POLL_MS) === 0) this.feed({ type: "sync" });
      await this.pause();
      const { cluster, peers, registry } = this.node;
      if (cluster.standing !== "member") throw removedError(cluster.ending?.reason);
      const answers = [...peers.hashes()];
      if (answers.length > 0 && answers.every(([peer, hashes]) => hashes !== before.get(peer)))
        return answers.every(([, { others }]) => others === registry.hashes.others);
    }
    return undefined;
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
    const { identity, clock } = this.#options;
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
