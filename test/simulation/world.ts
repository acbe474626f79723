import { createHash } from "node:crypto";
import {
  admitPeer,
  base64urlFromBytes,
  type Crypto,
  createId,
  createIdentity,
  type Decider,
  type Effect,
  founderOf,
  type Input,
  issueLicense,
  type License,
  type LicenseTerms,
  msFromRfc3339,
  type OperatorKey,
  type PeerId,
  rfc3339FromMs,
} from "@arctic/core";
import { createRandom, type Random } from "@arctic/testkit/base/random.ts";
import { createFakeCrypto } from "./fake-crypto.ts";
import { arrivalsOf, type FaultCounts, type FaultPlan, NO_FAULTS, noFaults } from "./faults.ts";
import { Schedule } from "./schedule.ts";
import { type Authority, SimPeer } from "./sim-peer.ts";

interface Wire {
  readonly ends: readonly [End, End];
  isOpen: boolean;
}
interface End {
  readonly peer: SimPeer;
  readonly boot: number;
  readonly link: string;
  /** When the last frame arrives. Frames stay in order unless a fault delays them. */
  arrivedAt: number;
  /** Extra delay of frames to this end, in ms. */
  lagMs: number;
}

export type Watch = (peer: SimPeer, input: Input, effects: readonly Effect[], now: number) => void;

const START_AT = Date.UTC(2026, 0, 1);

/**
 * The simulated network: peers, their connections and the clock. It runs the same core as the agent, without threads,
 * sockets or disks.
 */
export class World {
  readonly schedule = new Schedule(START_AT);
  readonly peers: SimPeer[] = [];
  readonly counts: FaultCounts = noFaults();
  readonly random: Random;
  plan: FaultPlan = NO_FAULTS;
  /** Partitioned pairs of peers, as "a-b" by index. */
  readonly cuts = new Set<string>();
  /** One-way partitions, as "a>b" by index: frames from a to b are lost. */
  readonly oneWayCuts = new Set<string>();
  /** Members that attack the others. */
  readonly hostile = new Set<SimPeer>();
  /** Revoked peers. The checks skip these peers, which may not have learned of their revocation. */
  readonly ended = new Set<SimPeer>();
  readonly authority: Authority;
  /** The customer's newest license. */
  license: License;
  readonly #crypto: Crypto;
  readonly #wireByLink = new Map<string, Wire>();
  readonly #wakes = new Map<SimPeer, number>();
  readonly #watches: Watch[] = [];
  #linkCount = 0;

  constructor(seed: number) {
    this.random = createRandom(seed);
    this.#crypto = createFakeCrypto(this.random.fork());
    this.authority = createAuthority(this.#crypto);
    this.license = this.authority.license;
  }

  get now(): number {
    return this.schedule.now;
  }

  /** Running peers that neither left nor were revoked. */
  members(): SimPeer[] {
    return this.peers.filter((peer) => peer.isUp && !this.ended.has(peer) && peer.node.cluster.standing !== "left");
  }

  watch(watch: Watch): void {
    this.#watches.push(watch);
  }

  /** Adds a bootstrapped standalone peer. */
  addPeer(heartbeatEveryMs?: number): SimPeer {
    const peer = new SimPeer(
      this.peers.length,
      createFakeCrypto(this.random.fork()),
      this.authority,
      this.now,
      heartbeatEveryMs,
    );
    this.peers.push(peer);
    this.feed(peer, peer.bootstrapInput(this.now));
    return peer;
  }

  /** Starts a copy of a peer's disk at another address. */
  addClone(original: SimPeer): SimPeer {
    const crypto = createFakeCrypto(this.random.fork());
    const clone = new SimPeer(this.peers.length, crypto, this.authority, this.now, undefined, original);
    this.peers.push(clone);
    this.feed(clone, { type: "wake" });
    return clone;
  }

  /** Issues the customer's next license. Omitted terms stay unchanged. */
  renewLicense(terms: Partial<LicenseTerms>): License {
    const { key_id: _, signature: __, ...before } = this.license;
    const issuedAt = Math.max(this.now, (msFromRfc3339(this.license.issued_at) ?? 0) + 1);
    this.license = issueLicense(this.#crypto, this.authority.root, {
      ...before,
      ...terms,
      issued_at: rfc3339FromMs(issuedAt),
    });
    return this.license;
  }

  /** The context that an operator needs to sign a decision now. */
  decider(operator: OperatorKey): Decider {
    return { crypto: this.#crypto, operator, customerId: this.authority.license.customer_id, now: this.now };
  }

  peerNamed(peerId: PeerId): SimPeer {
    const peer = this.peers.find(({ identity }) => identity.peerId === peerId);
    if (peer === undefined) throw new Error(`there is no peer ${peerId}`);
    return peer;
  }

  /** Like `arctic peers add` on the peer `at`. The cluster's founder signs unless `operator` is given. */
  join(at: SimPeer, newcomer: SimPeer, operator = this.founderOf(at)): void {
    const admission = admitPeer(this.decider(operator), newcomer.identity.peerId);
    this.feed(at, { type: "join", address: newcomer.address, admission });
  }

  /** The operator who founded the cluster that a peer belongs to. */
  founderOf(peer: SimPeer): OperatorKey {
    const { id } = peer.node.cluster;
    const founder = this.peers.map((one) => one.founder).find(({ clientId }) => clientId === founderOf(id));
    if (founder === undefined) throw new Error(`no simulated operator founded ${id}`);
    return founder;
  }

  feed(peer: SimPeer, input: Input): void {
    if (!peer.isUp) return;
    const effects = peer.handle(input, this.now);
    if (effects === "refused") {
      // The host stops, and restarts from its disk when the disk accepts writes again.
      this.restart(peer, 500);
      return;
    }
    for (const watch of this.#watches) watch(peer, input, effects, this.now);
    for (const effect of effects) this.#perform(peer, effect);
    this.#planWake(peer);
  }

  runFor(durationMs: number, budget = 50_000_000): void {
    const until = this.now + durationMs;
    let steps = 0;
    while (this.schedule.step(until)) {
      steps += 1;
      if (steps > budget) throw new Error(`the run took more than ${budget} events: a flood`);
    }
  }

  /**
   * Runs until the condition holds, checking every 100 ms. Returns the elapsed virtual time in ms, or undefined if
   * `atMostMs` passes first.
   */
  runUntil(condition: () => boolean, atMostMs: number): number | undefined {
    const from = this.now;
    while (!condition()) {
      if (this.now >= from + atMostMs) return undefined;
      this.runFor(100);
    }
    return this.now - from;
  }

  /**
   * Kills a peer and restarts it after `downMs`. Its disk is preserved, and frames already sent still arrive. After a
   * power cut, the other peers do not learn that their connections have ended.
   */
  restart(peer: SimPeer, downMs: number, isPowerCut = false): void {
    if (!peer.isUp) return;
    this.stop(peer, isPowerCut);
    const start = () => {
      if (peer.isDiskFull) {
        this.schedule.at(this.now + 500, start);
        return;
      }
      this.start(peer);
    };
    this.schedule.at(this.now + downMs, start);
  }

  stop(peer: SimPeer, isPowerCut = false): void {
    peer.isUp = false;
    if (!isPowerCut) for (const link of this.#linksOf(peer)) this.#close(link);
  }

  start(peer: SimPeer): void {
    if (peer.isUp) return;
    peer.restart(this.now);
    this.#wakes.delete(peer);
    this.#planWake(peer);
  }

  setClock(peer: SimPeer, skewMs: number): void {
    peer.skewMs = skewMs;
    this.feed(peer, { type: "wake" });
  }

  cutPair(a: SimPeer, b: SimPeer, durationMs: number): void {
    const pair = pairOf(a, b);
    this.cuts.add(pair);
    this.schedule.at(this.now + durationMs, () => this.cuts.delete(pair));
  }

  /** Delays all frames on the peer's open connections by `lagMs`. New connections are not delayed. */
  slowDown(peer: SimPeer, lagMs: number): void {
    for (const link of this.#linksOf(peer)) for (const end of this.#wireByLink.get(link)?.ends ?? []) end.lagMs = lagMs;
  }

  /** Sends a frame as if the node at this end of the link had sent it. */
  inject(link: string, text: string): void {
    this.#send(link, text);
  }

  /** The peers at both ends of a link. Empty if the link is closed. */
  endsOf(link: string): readonly SimPeer[] {
    return this.#wireByLink.get(link)?.ends.map(({ peer }) => peer) ?? [];
  }

  #perform(peer: SimPeer, effect: Effect): void {
    switch (effect.type) {
      case "persist":
      case "notify":
        return;
      case "dial":
        this.#dial(peer, effect);
        return;
      case "send":
        this.#send(effect.link, effect.text);
        return;
      case "close":
        this.#close(effect.link);
        return;
    }
  }

  #dial(from: SimPeer, effect: Extract<Effect, { type: "dial" }>): void {
    const to = this.peers.find((peer) => peer.address === effect.address);
    const { boots } = from;
    this.schedule.at(this.now + 2 * this.#delayMs(), () => {
      if (from.boots !== boots || !from.isUp) return;
      if (to === undefined || !to.isUp || this.cuts.has(pairOf(from, to))) {
        this.schedule.at(this.now + 1000, () => {
          if (from.boots === boots) this.feed(from, { type: "dial_failed", dial: effect.dial, reason: "no answer" });
        });
        return;
      }
      this.#linkCount += 1;
      const ends: [End, End] = [
        { peer: from, boot: from.boots, link: `${this.#linkCount}o`, arrivedAt: this.now, lagMs: 0 },
        { peer: to, boot: to.boots, link: `${this.#linkCount}i`, arrivedAt: this.now, lagMs: 0 },
      ];
      const wire: Wire = { ends, isOpen: true };
      this.#wireByLink.set(ends[0].link, wire);
      this.#wireByLink.set(ends[1].link, wire);
      const binding = new Uint8Array(createHash("sha256").update(`binding ${this.#linkCount}`).digest());
      const { voucher } = effect;
      this.feed(to, {
        type: "opened",
        link: ends[1].link,
        direction: "in",
        binding,
        remoteHost: hostOf(from),
        ...(voucher === undefined ? {} : { voucher }),
      });
      this.feed(from, {
        type: "opened",
        link: ends[0].link,
        direction: "out",
        binding,
        dial: effect.dial,
        address: effect.address,
      });
    });
  }

  #send(link: string, text: string): void {
    const wire = this.#wireByLink.get(link);
    if (wire === undefined || !wire.isOpen) return;
    const to = wire.ends[0].link === link ? wire.ends[1] : wire.ends[0];
    const from = to === wire.ends[0] ? wire.ends[1] : wire.ends[0];
    if (this.cuts.has(pairOf(from.peer, to.peer)) || this.oneWayCuts.has(`${from.peer.index}>${to.peer.index}`)) return;
    for (const plannedMs of arrivalsOf(this.plan, this.random, this.counts)) {
      const delayMs = plannedMs + to.lagMs;
      const isLate = plannedMs > this.plan.delayMs.to;
      const at = isLate ? this.now + delayMs : Math.max(this.now + delayMs, to.arrivedAt);
      if (!isLate) to.arrivedAt = at;
      this.schedule.at(at, () => {
        if (wire.isOpen && to.peer.boots === to.boot) this.feed(to.peer, { type: "received", link: to.link, text });
      });
    }
  }

  /** Closes a link from one end. Frames already sent still arrive. */
  #close(link: string): void {
    const wire = this.#wireByLink.get(link);
    if (wire === undefined || !wire.isOpen) return;
    const other = wire.ends[0].link === link ? wire.ends[1] : wire.ends[0];
    this.schedule.at(Math.max(this.now + this.#delayMs(), other.arrivedAt), () => this.#cutWire(wire, other));
  }

  #cutWire(wire: Wire, notified: End): void {
    if (!wire.isOpen) return;
    wire.isOpen = false;
    for (const { link } of wire.ends) this.#wireByLink.delete(link);
    if (this.cuts.has(pairOf(wire.ends[0].peer, wire.ends[1].peer))) return;
    this.schedule.at(this.now + this.#delayMs(), () => {
      if (notified.peer.boots === notified.boot) this.feed(notified.peer, { type: "closed", link: notified.link });
    });
  }

  #linksOf(peer: SimPeer): string[] {
    return [...this.#wireByLink].flatMap(([link, { ends }]) =>
      ends.some((end) => end.peer === peer && end.link === link && end.boot === peer.boots) ? [link] : [],
    );
  }

  #planWake(peer: SimPeer): void {
    const at = peer.wakeAt;
    const { boots } = peer;
    if (!Number.isFinite(at) || (this.#wakes.get(peer) ?? Number.POSITIVE_INFINITY) <= at) return;
    this.#wakes.set(peer, at);
    this.schedule.at(at, () => {
      if (this.#wakes.get(peer) === at) this.#wakes.delete(peer);
      if (peer.boots !== boots || !peer.isUp) return;
      if (peer.wakeAt <= this.now) this.feed(peer, { type: "wake" });
      else this.#planWake(peer);
    });
  }

  #delayMs(): number {
    return this.random.between(this.plan.delayMs.from, this.plan.delayMs.to);
  }
}

function hostOf(peer: SimPeer): string {
  return peer.address.split(":")[0] ?? "";
}

function pairOf(a: SimPeer, b: SimPeer): string {
  return a.index < b.index ? `${a.index}-${b.index}` : `${b.index}-${a.index}`;
}

/** A license root, and a ten-year license with limits that no run reaches. */
export function createAuthority(crypto: Crypto): Authority {
  const { publicKey, secretKey } = createIdentity(crypto, START_AT);
  const root = { keyId: "simulated-root", secretKey };
  const license = issueLicense(crypto, root, {
    customer_id: createId("cust", crypto, START_AT - 1000),
    license_id: createId("lic", crypto, START_AT - 1000),
    replaces: [],
    issued_at: rfc3339FromMs(START_AT - 1000),
    expires_at: rfc3339FromMs(START_AT + 3650 * 86_400_000),
    max_nodes: 100_000,
    max_services: 1_000_000,
    features: [],
  });
  return { license, root, roots: [{ key_id: root.keyId, public_key: base64urlFromBytes(publicKey) }] };
}
