import { checkRecordProof, type Effect, isId, isTombstone, recordKey, type SignedRecord } from "@arctic/core";
import { createRandom } from "@arctic/testkit/base/random.ts";
import { createFakeCrypto } from "./fake-crypto.ts";
import type { FaultCounts } from "./faults.ts";
import type { SimPeer } from "./sim-peer.ts";
import type { World } from "./world.ts";

/** Describes a broken invariant. */
export type Violation = string;

export interface RunResult {
  readonly violations: readonly Violation[];
  readonly counts: FaultCounts;
  /** Virtual time from the end of the faults until the peers converged, in ms. Undefined if they never converged. */
  readonly convergedAfterMs: number | undefined;
}

/** Checks core's invariants after every step of a run. No network fault may break them. */
export class Checkers {
  readonly violations: Violation[] = [];
  /** The newest acknowledged write of each record. */
  readonly #acknowledged = new Map<string, SignedRecord>();
  readonly #verified = new Set<string>();
  readonly #crypto = createFakeCrypto(createRandom(0));
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
    world.watch((peer, _, effects) => {
      for (const effect of effects) this.checkEffect(peer, effect);
    });
  }

  acknowledged(record: SignedRecord): void {
    this.#acknowledged.set(recordKey(record), record);
  }

  /**
   * Reports honest members whose records or cluster ids differ, and acknowledged writes of current members that were
   * lost. Call this method after all faults have ended.
   */
  checkConverged(): void {
    const members = this.#world.members();
    const first = members.find((one) => !this.#world.hostile.has(one));
    if (first === undefined) return;
    for (const peer of members.filter((one) => !this.#world.hostile.has(one))) {
      const own = JSON.stringify(peer.node.registry.hashes);
      const others = JSON.stringify(first.node.registry.hashes);
      if (own !== others)
        this.#report(peer, `holds other records than peer ${first.index}: ${differences(peer, first)}`);
      if (peer.node.cluster.id !== first.node.cluster.id)
        this.#report(peer, `is in cluster ${peer.node.cluster.id}, peer ${first.index} in ${first.node.cluster.id}`);
      this.#checkDisk(peer);
    }
    for (const [key, record] of this.#acknowledged) {
      if (!isId("peer", record.owner)) continue;
      if (first.identity.peerId !== record.owner && !first.node.peers.isMember(record.owner)) continue;
      const held = first.node.registry.get(record.kind, record.owner, record.id);
      if (held === undefined || held.version < record.version)
        this.#report(first, `lost the acknowledged write ${key}`);
    }
  }

  checkEffect(peer: SimPeer, effect: Effect): void {
    if (effect.type === "close" && effect.rejection.code === "link_failures") this.#checkCharge(peer, effect.link);
    if (effect.type !== "persist") return;
    for (const record of effect.records) {
      const text = JSON.stringify(record);
      if (!this.#verified.has(text)) {
        if (!checkRecordProof(this.#crypto, record).ok)
          this.#report(peer, `stored ${recordKey(record)} without its owner's signature`);
        this.#verified.add(text);
      }
      this.#checkOrder(peer, record);
    }
  }

  /** Reports a link between honest peers that was closed because of refused records. */
  #checkCharge(peer: SimPeer, link: string): void {
    const ends = this.#world.endsOf(link);
    if (ends.length === 2 && !ends.some((end) => this.#world.hostile.has(end)))
      this.#report(peer, `closed a link to an honest peer for refused records`);
  }

  /**
   * The last stored version of each record on each disk. `peer.stored` already holds the new version during the check.
   */
  readonly #highest = new Map<string, SignedRecord>();

  #checkOrder(peer: SimPeer, record: SignedRecord): void {
    const key = `${peer.index} ${peer.disks} ${recordKey(record)}`;
    const before = this.#highest.get(key);
    this.#highest.set(key, record);
    if (before === undefined) return;
    if (isTombstone(before) && !isTombstone(record))
      this.#report(peer, `${recordKey(record)} came back after its deletion`);
    else if (isTombstone(before) === isTombstone(record) && record.version < before.version)
      this.#report(peer, `${recordKey(record)} went back to an older version`);
  }

  /** Reports differences between the records in memory and on disk. */
  #checkDisk(peer: SimPeer): void {
    const held = new Map([...peer.node.registry.all()].map((record) => [recordKey(record), record.signature]));
    if (held.size !== peer.stored.size) this.#report(peer, `holds ${held.size} records, its disk ${peer.stored.size}`);
    for (const [key, record] of peer.stored)
      if (held.get(key) !== record.signature) this.#report(peer, `stores another ${key} than it holds in memory`);
  }

  #report(peer: SimPeer, text: string): void {
    if (this.violations.length < 20) this.violations.push(`peer ${peer.index} ${text}`);
  }
}

/**
 * Makes the first peer add all the others. Returns when the peers have converged, or after one minute of virtual time.
 */
export function formCluster(world: World, peers: number): void {
  for (let index = 0; index < peers; index += 1) world.addPeer();
  const [first, ...rest] = world.peers;
  if (first === undefined) return;
  for (const [index, peer] of rest.entries()) world.schedule.at(world.now + 50 * index, () => world.join(first, peer));
  world.runUntil(() => isConverged(world), 60_000);
}

export function isConverged(world: World): boolean {
  const members = world.members();
  const honest = members.filter((peer) => !world.hostile.has(peer));
  const [first] = honest;
  if (first === undefined) return true;
  const { peers, services, others } = first.node.registry.hashes;
  const areEqual = honest.every(({ node: { registry } }) => {
    const { hashes } = registry;
    return hashes.peers === peers && hashes.services === services && hashes.others === others;
  });
  // If there are no hostile members, each member must also recognise all the others as members.
  if (!areEqual || world.hostile.size > 0) return areEqual;
  return members.every((peer) =>
    members.every((other) => other === peer || peer.node.peers.isMember(other.identity.peerId)),
  );
}

export function differences(a: SimPeer, b: SimPeer): string {
  const keys = (peer: SimPeer) =>
    new Map([...peer.node.registry.all()].map((record) => [recordKey(record), record.version]));
  const left = keys(a);
  const right = keys(b);
  const rows = [...left].flatMap(([key, version]) =>
    right.get(key) === version ? [] : [`${key} ${version}/${right.get(key) ?? "none"}`],
  );
  const missing = [...right].flatMap(([key, version]) => (left.has(key) ? [] : [`${key} none/${version}`]));
  return [...rows, ...missing].slice(0, 4).join(", ");
}
