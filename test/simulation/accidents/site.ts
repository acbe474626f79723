/** A simulated cluster with its operators. The model records each write that a host acknowledges. */
import {
  createClient,
  type Decider,
  type Input,
  type KindDefinition,
  type OperatorKey,
  operatorKeyFrom,
  revoke,
  type SignedRecord,
} from "@arctic/core";
import { serviceBody } from "@arctic/testkit/core/fixtures.ts";
import { differences, formCluster, isConverged, type RunResult, type Violation } from "../checkers.ts";
import type { SimPeer } from "../sim-peer.ts";
import { World } from "../world.ts";
import { Model } from "./model.ts";

export const DAY_MS = 86_400_000;

/** An application-defined durable kind. Hosts with older options do not know this kind. */
export const NOTE: KindDefinition = {
  name: "app.note!",
  group: "others",
  retention: "durable",
  isDeletable: true,
  limitPerOwner: 100,
  checkId: () => undefined,
  checkBody: () => undefined,
};

/** Long enough for a host to connect, and to compare, renew and expire records. */
const SETTLE_MS = 35_000;
const CONVERGENCE_LIMIT_MS = 2 * 3_600_000;

export class Site {
  readonly world: World;
  readonly model = new Model();
  /** The hosts, without clones. */
  readonly hosts: readonly SimPeer[];
  readonly violations: Violation[] = [];
  readonly #reportsDuplicate = new Set<SimPeer>();
  readonly #cloned = new Set<SimPeer>();
  readonly #revokedAdmins = new Set<string>();
  #writes = 0;

  constructor(seed: number, hosts: number) {
    this.world = new World(seed);
    formCluster(this.world, hosts);
    this.hosts = [...this.world.peers];
    this.world.watch((peer, _, effects) => {
      for (const effect of effects) {
        if (effect.type === "persist") for (const record of effect.records) this.model.storedAt(peer, record);
        if (effect.type === "notify" && effect.notice.type === "duplicate_identity") this.#reportsDuplicate.add(peer);
      }
    });
  }

  /** Writes new content to a service or a note. */
  write(host: SimPeer, kind: string, id: string): void {
    this.#writes += 1;
    const name = `write ${this.#writes}`;
    const body = kind === "service" ? serviceBody(host.identity.peerId, { name }) : { name };
    this.#perform(host, { type: "write", kind, id, body }, kind, host.identity.peerId, id);
  }

  delete(host: SimPeer, kind: string, id: string): void {
    this.#perform(host, { type: "delete", kind, id }, kind, host.identity.peerId, id);
  }

  /** The founder creates an admin. */
  createAdmin(at: SimPeer): OperatorKey {
    const by = this.#decider(at, this.world.founderOf(at));
    const key = operatorKeyFrom(by.crypto, at.newServiceId(this.world.now), { now: this.world.now });
    this.#decide(at, createClient(by, key, ["admin"]));
    return key;
  }

  revokeHost(at: SimPeer, operator: OperatorKey, host: SimPeer): void {
    // Agents refuse requests from a revoked admin. The membership simulation covers attackers who bypass that check.
    if (this.#revokedAdmins.has(operator.clientId)) return;
    if (this.#decide(at, revoke(this.#decider(at, operator), host.identity.peerId, "gone"))) this.world.ended.add(host);
  }

  revokeAdmin(at: SimPeer, { clientId }: OperatorKey): void {
    const after = at.node.cluster.decidedUntil(clientId);
    const record = revoke({ ...this.#decider(at, this.world.founderOf(at)), after }, clientId, "gone");
    if (this.#decide(at, record)) this.#revokedAdmins.add(clientId);
  }

  /** Stops the host and replaces its disk with its last backup, if it has a backup. */
  restore(host: SimPeer): boolean {
    const before = new Map(host.stored);
    this.world.stop(host);
    if (!host.restoreBackup()) return false;
    this.model.diskReplaced(
      host,
      before,
      this.hosts.filter((one) => !this.world.ended.has(one)),
    );
    return true;
  }

  /** Simulates weeks of uptime. The running hosts wake only briefly each week. */
  passWeeks(weeks: number): void {
    for (let week = 0; week < weeks; week += 1) {
      this.world.schedule.skip(7 * DAY_MS);
      this.world.runFor(12_000);
    }
  }

  /** Lets the running hosts find each other, as an operator's `sync` does. */
  settle(): void {
    for (const host of this.hosts) this.world.feed(host, { type: "sync" });
    this.world.runFor(SETTLE_MS);
  }

  /** Runs a clone from a copy of the host's disk, until both the host and the clone report the duplicate. */
  clone(host: SimPeer): void {
    const clone = this.world.addClone(host);
    this.#cloned.add(host).add(clone);
    const haveReported = () => this.#reportsDuplicate.has(host) && this.#reportsDuplicate.has(clone);
    if (this.world.runUntil(haveReported, 180_000) === undefined)
      this.violations.push(`peer ${host.index} and its clone did not both report the duplicate`);
    this.world.stop(clone);
    this.world.ended.add(clone);
  }

  /** Ends all faults without a restart, and compares each member with the model. */
  finish(): RunResult {
    const { world } = this;
    for (const host of this.hosts) {
      host.isDiskFull = false;
      world.setClock(host, 0);
      world.start(host);
    }
    world.runFor(SETTLE_MS);
    const ended = new Set<string>(
      this.hosts.filter((host) => world.ended.has(host)).map(({ identity }) => identity.peerId),
    );
    const faults = () => world.members().flatMap((member) => this.model.violationsAt(member, ended));
    const convergedAfterMs = world.runUntil(() => isConverged(world), CONVERGENCE_LIMIT_MS);
    if (faults().length > 0) world.runFor(SETTLE_MS);
    for (const host of this.#reportsDuplicate)
      if (!this.#cloned.has(host)) this.violations.push(`peer ${host.index} reported a duplicate that does not exist`);
    const [first, ...others] = world.members();
    const differing =
      first === undefined || convergedAfterMs !== undefined
        ? []
        : others.map((one) => `peer ${one.index} differs: ${differences(one, first)}`);
    return { violations: [...this.violations, ...faults(), ...differing], counts: world.counts, convergedAfterMs };
  }

  /** The CLI takes the time from the agent that it calls. */
  #decider(at: SimPeer, operator: OperatorKey): Decider {
    return { ...this.world.decider(operator), now: this.world.now + at.skewMs };
  }

  #decide(at: SimPeer, record: SignedRecord): boolean {
    return this.#perform(at, { type: "decide", records: [record] }, record.kind, record.owner, record.id);
  }

  /** A write is acknowledged if the host has stored it. */
  #perform(host: SimPeer, input: Input, ...key: readonly string[]): boolean {
    const before = host.stored.get(key.join("|"));
    this.world.feed(host, input);
    const record = host.stored.get(key.join("|"));
    if (record === undefined || record === before) return false;
    this.model.acknowledged(record);
    return true;
  }
}
