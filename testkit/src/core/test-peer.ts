import { HOUR_MS, type Millis, type Now } from "../../../packages/core/src/base/time.ts";
import type { Crypto } from "../../../packages/core/src/crypto/crypto.ts";
import type { Identity, OperatorKey } from "../../../packages/core/src/identity/identity.ts";
import type { License, LicenseRoot } from "../../../packages/core/src/license/license.ts";
import type { ClusterNode, NodeOptions, Step } from "../../../packages/core/src/node/contract/cluster-node.ts";
import type { Effect, NodeFlags, Notice } from "../../../packages/core/src/node/contract/effect.ts";
import type { Input } from "../../../packages/core/src/node/contract/input.ts";
import { createClusterNode } from "../../../packages/core/src/node/node.ts";
import { type RecordKey, recordKey, type SignedRecord } from "../../../packages/core/src/registry/record.ts";
import type { PeerBookEntry } from "../../../packages/core/src/trust/peer-book.ts";
import { createTestCrypto } from "./crypto.ts";
import { clusterOf, foundingOf, identityOf, licenseOf, NOW, operatorOf, peerBody, ROOT } from "./fixtures.ts";

export interface TestPeerOptions {
  /** Derived from the name by default. */
  readonly identity?: Identity;
  readonly crypto?: Crypto;
  readonly license?: License;
  readonly roots?: readonly LicenseRoot[];
  /** Records that the peer holds in addition to the founding records of its own cluster. */
  readonly records?: readonly SignedRecord[];
  /** The founder of the peer's first cluster. By default, each peer has its own operator. */
  readonly operator?: OperatorKey;
  readonly kinds?: NodeOptions["kinds"];
  /**
   * Which clusters may admit the peer during its first hour: any (the default), none, or a cluster that presents the
   * given key.
   */
  readonly takenBy?: "any" | "none" | { readonly acceptKey: Uint8Array };
  readonly startedAt?: Millis;
  readonly heartbeatEveryMs?: number;
}

/** A host for one node. It stores `persist` effects and remembers every step and notice. */
export class TestPeer {
  readonly name: string;
  readonly address: string;
  readonly identity: Identity;
  /** The founder of the peer's first cluster. */
  readonly operator: OperatorKey;
  readonly crypto: Crypto;
  readonly notices: Notice[] = [];
  readonly steps: Step[] = [];
  readonly #options: TestPeerOptions;
  readonly #recordByKey = new Map<RecordKey, SignedRecord>();
  readonly #bookByPeer = new Map<string, PeerBookEntry>();
  #flags: NodeFlags = {};
  #license: License;
  #boots = 0;
  #node: ClusterNode;

  constructor(name: string, options: TestPeerOptions = {}) {
    this.name = name;
    this.address = `${name}.example:8080`;
    this.identity = options.identity ?? identityOf(name);
    this.crypto = options.crypto ?? createTestCrypto(name);
    this.#options = options;
    this.operator = options.operator ?? operatorOf(name);
    for (const record of foundingOf(this.operator, this.id)) this.#recordByKey.set(recordKey(record), record);
    this.#license = options.license ?? licenseOf();
    for (const record of options.records ?? []) this.#recordByKey.set(recordKey(record), record);
    this.#node = this.#boot(options.startedAt ?? NOW);
  }

  get node(): ClusterNode {
    return this.#node;
  }

  get id() {
    return this.identity.peerId;
  }

  get stored(): ReadonlyMap<RecordKey, SignedRecord> {
    return this.#recordByKey;
  }

  get flags(): NodeFlags {
    return this.#flags;
  }

  /** Writes the peer's own record, which is the first write of a new peer. */
  bootstrap(now: Millis = NOW): Step {
    return this.handle({ type: "write", kind: "peer", id: this.id, body: peerBody(this.name) }, now);
  }

  /** Handles an input. If the time is a single number, it applies to both the wall clock and the monotonic clock. */
  handle(input: Input, now: Millis | Now): Step {
    const step = this.#node.handle(input, typeof now === "number" ? { wall: now, monotonic: now } : now);
    this.steps.push(step);
    for (const effect of step.effects) {
      if (effect.type === "persist") this.#persist(effect);
      if (effect.type === "notify") this.notices.push(effect.notice);
    }
    return step;
  }

  restart(now: Millis): void {
    this.#node = this.#boot(now);
  }

  #boot(now: Millis): ClusterNode {
    this.#boots += 1;
    const { takenBy = "any", roots = [ROOT], heartbeatEveryMs = 60_000, kinds } = this.#options;
    const until = (this.#options.startedAt ?? NOW) + HOUR_MS;
    const open = takenBy === "none" ? {} : { open: takenBy === "any" ? { until } : { until, ...takenBy } };
    return createClusterNode({
      crypto: this.crypto,
      identity: this.identity,
      roots,
      license: this.#license,
      cluster: clusterOf(this.operator),
      bootId: `${this.name}-boot-${this.#boots}`,
      stored: { records: [...this.#recordByKey.values()], book: [...this.#bookByPeer.values()], flags: this.#flags },
      heartbeatEveryMs,
      startedAt: { wall: now, monotonic: now },
      ...open,
      ...(kinds === undefined ? {} : { kinds }),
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
