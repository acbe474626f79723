import {
  admitPeer,
  type ClusterNode,
  type Crypto,
  createClusterNode,
  createIdentity,
  type Effect,
  foundCluster,
  type Identity,
  type Input,
  issueRecord,
  type License,
  type NodeOptions,
  operatorKeyFrom,
  type PeerBookEntry,
  rfc3339FromMs,
} from "@arctic/core";
import { createRandom, type Random } from "@arctic/testkit/base/random.ts";
import { createFakeCrypto } from "../fake-crypto.ts";
import { Schedule } from "../schedule.ts";
import { createAuthority } from "../world.ts";

const START_AT = Date.UTC(2026, 0, 1);

/** One simulated host. */
export interface Host {
  readonly index: number;
  readonly identity: Identity;
  readonly address: string;
  readonly crypto: Crypto;
  node: ClusterNode;
  isUp: boolean;
  /** If true, dials to this host get no answer. */
  isBehindNat: boolean;
  /** The stored book, by peer id. */
  readonly book: Map<string, PeerBookEntry>;
  wakePlannedAt: number;
}

interface End {
  readonly host: Host;
  readonly link: string;
  readonly isDialler: boolean;
  arrivedAt: number;
}

/** Headers of TCP with timestamps over IPv4. */
const SEGMENT_BYTES = 52;
/** Overhead of a TLS 1.3 record: header, tag and content type. */
const TLS_BYTES = 22;

/**
 * Runs many core nodes in one process. They are members of one cluster, and each holds the whole registry. Time is
 * virtual, and each frame takes 10 to 50 ms.
 */
export class SimulatedCluster {
  readonly schedule = new Schedule(START_AT);
  readonly hosts: Host[] = [];
  readonly random: Random;
  /** Capacity of the link that all hosts share, in bytes per millisecond, and the time until which it is busy. */
  readonly wire = { bytesPerMs: Number.POSITIVE_INFINITY, busyUntil: 0 };
  /** Receives every frame that is sent. */
  onSend: (from: Host, text: string) => void = () => undefined;
  /** Receives every effect, so that a test sees when a host learned something. */
  onStep: (host: Host, effects: readonly Effect[]) => void = () => undefined;
  readonly #hostByAddress = new Map<string, Host>();
  readonly #endByLink = new Map<string, readonly [own: End, other: End]>();
  readonly #options: Pick<NodeOptions, "roots" | "license" | "cluster" | "heartbeatEveryMs">;
  #links = 0;

  constructor(size: number, seed: number) {
    this.random = createRandom(seed);
    const crypto = createFakeCrypto(this.random.fork());
    const { license, roots } = createAuthority(crypto);
    const identities = Array.from({ length: size }, () => createIdentity(crypto, START_AT));
    const { cluster, records } = clusterOf(crypto, identities, license);
    this.#options = { roots, license, cluster, heartbeatEveryMs: 60_000 };
    for (const [index, identity] of identities.entries()) {
      const own = createFakeCrypto(this.random.fork());
      const node = createClusterNode({
        ...this.#options,
        crypto: own,
        identity,
        bootId: `boot ${index}`,
        stored: { records, book: [], flags: {} },
        startedAt: { wall: START_AT, monotonic: START_AT },
      });
      const host = {
        index,
        identity,
        address: addressOf(index),
        crypto: own,
        node,
        isUp: true,
        isBehindNat: false,
        book: new Map(),
        wakePlannedAt: Number.POSITIVE_INFINITY,
      };
      this.hosts.push(host);
      this.#hostByAddress.set(host.address, host);
    }
    // The hosts start at different times.
    for (const host of this.hosts)
      this.schedule.at(START_AT + this.random.between(0, 2000), () => this.feed(host, { type: "wake" }));
  }

  get now(): number {
    return this.schedule.now;
  }

  runFor(ms: number): void {
    const until = this.now + ms;
    while (this.schedule.step(until));
  }

  /** Simulates a power cut: the host closes no connections and stops answering. */
  kill(host: Host): void {
    host.isUp = false;
  }

  /** Ends the host's process. Its kernel closes its connections. */
  stop(host: Host): void {
    this.kill(host);
    for (const [link, [own]] of this.#endByLink) if (own.host === host) this.#close(link);
  }

  /** Starts a host again with its records and its book. The other ends of its old connections get a reset. */
  restart(host: Host): void {
    this.stop(host);
    host.node = createClusterNode({
      ...this.#options,
      crypto: host.crypto,
      identity: host.identity,
      bootId: `boot ${host.index} at ${this.now}`,
      stored: { records: [...host.node.registry.all()], book: [...host.book.values()], flags: {} },
      startedAt: { wall: Math.floor(this.now), monotonic: this.now },
    });
    host.isUp = true;
    host.wakePlannedAt = Number.POSITIVE_INFINITY;
    this.feed(host, { type: "wake" });
  }

  hostAt(address: string): Host | undefined {
    return this.#hostByAddress.get(address);
  }

  feed(host: Host, input: Input): ReturnType<ClusterNode["handle"]> | undefined {
    if (!host.isUp) return undefined;
    const step = host.node.handle(input, { wall: Math.floor(this.now), monotonic: this.now });
    this.onStep(host, step.effects);
    for (const effect of step.effects) this.#perform(host, effect);
    this.#planWake(host);
    return step;
  }

  #perform(host: Host, effect: Effect): void {
    if (effect.type === "send") this.#send(effect.link, effect.text);
    else if (effect.type === "dial") this.#dial(host, effect.dial, effect.address);
    else if (effect.type === "close") this.#close(effect.link);
    else if (effect.type === "persist") for (const entry of effect.book) host.book.set(entry.peer, entry);
  }

  #planWake(host: Host): void {
    const at = Math.max(host.node.wakeAt, this.now);
    if (at >= host.wakePlannedAt || !Number.isFinite(at)) return;
    host.wakePlannedAt = at;
    this.schedule.at(at, () => {
      if (host.wakePlannedAt !== at) return;
      host.wakePlannedAt = Number.POSITIVE_INFINITY;
      if (host.node.wakeAt <= this.now) this.feed(host, { type: "wake" });
      else this.#planWake(host);
    });
  }

  #dial(from: Host, dial: string, address: string): void {
    const to = this.#hostByAddress.get(address);
    this.schedule.at(Math.max(this.now, this.wire.busyUntil) + 2 * this.#delayMs(), () => {
      if (to === undefined || !to.isUp || to.isBehindNat) {
        // A dead host does not refuse connections, so the dial times out.
        this.schedule.at(this.now + 3000, () => this.feed(from, { type: "dial_failed", dial, reason: "no answer" }));
        return;
      }
      this.#links += 1;
      const binding = new Uint8Array(32);
      new DataView(binding.buffer).setUint32(0, this.#links);
      const out = { host: from, link: `${this.#links}o`, isDialler: true, arrivedAt: 0 };
      const inn = { host: to, link: `${this.#links}i`, isDialler: false, arrivedAt: 0 };
      this.#endByLink.set(out.link, [out, inn]);
      this.#endByLink.set(inn.link, [inn, out]);
      this.feed(to, { type: "opened", link: inn.link, direction: "in", binding, remoteHost: "10.0.0.1" });
      this.feed(from, { type: "opened", link: out.link, direction: "out", binding, dial, address });
    });
  }

  #send(link: string, text: string): void {
    const ends = this.#endByLink.get(link);
    if (ends === undefined) return;
    const [own, other] = ends;
    this.onSend(own.host, text);
    const bytes = text.length + webSocketBytes(text.length, own.isDialler) + TLS_BYTES + SEGMENT_BYTES;
    this.wire.busyUntil = Math.max(this.now, this.wire.busyUntil) + bytes / this.wire.bytesPerMs;
    other.arrivedAt = Math.max(this.wire.busyUntil + this.#delayMs(), other.arrivedAt);
    this.schedule.at(other.arrivedAt, () => {
      if (!this.#endByLink.has(other.link)) return;
      this.feed(other.host, { type: "received", link: other.link, text });
    });
  }

  #close(link: string): void {
    const ends = this.#endByLink.get(link);
    if (ends === undefined) return;
    for (const end of ends) this.#endByLink.delete(end.link);
    const [, other] = ends;
    this.schedule.at(Math.max(this.now + this.#delayMs(), other.arrivedAt), () =>
      this.feed(other.host, { type: "closed", link: other.link }),
    );
  }

  #delayMs(): number {
    return this.random.between(10, 50);
  }
}

/** RFC 6455 section 5.2: two bytes, more for longer frames, and a mask from the client. */
function webSocketBytes(length: number, isMasked: boolean): number {
  return (length < 126 ? 2 : length < 65_536 ? 4 : 10) + (isMasked ? 4 : 0);
}

function addressOf(index: number): string {
  return `host-${index}.example:8080`;
}

/** The founder's decisions that form a cluster of all peers, and each peer's own record. */
function clusterOf(crypto: Crypto, identities: readonly Identity[], license: License) {
  const now = START_AT - 3_600_000;
  const customerId = license.customer_id;
  const decider = { crypto, operator: operatorKeyFrom(crypto, "the crowd's operator", { now }), customerId, now };
  const [first, ...others] = identities.map(({ peerId }) => peerId);
  if (first === undefined) throw new Error("a cluster needs peers");
  const { clusterId, records: founding } = foundCluster(decider, first);
  const own = identities.map((identity, index) => {
    const body = {
      name: `host-${index}`,
      description: "",
      addresses: [addressOf(index)],
      api_access: "full",
      cluster_id: clusterId,
      tls_fingerprint: "0".repeat(64),
      agent_version: "0.0.0",
      created_at: rfc3339FromMs(START_AT),
    };
    return issueRecord(
      crypto,
      identity,
      { kind: "peer", id: identity.peerId, version: now * 1024, customerId },
      { body },
    );
  });
  return { cluster: clusterId, records: [...founding, ...others.map((peer) => admitPeer(decider, peer)), ...own] };
}
