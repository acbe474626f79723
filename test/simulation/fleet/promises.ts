/** Draws histories of a fleet's life, in which `Witness` checks each call against the README's table of guarantees. */
import { createHash } from "node:crypto";
import { createRandom, type Random } from "@arctic/testkit/base/random.ts";
import { isDeletion } from "../../../packages/host/src/collections/item-record.ts";
import { isPageOf, PACKED, unpacked } from "../../../packages/host/src/collections/packed-deletions.ts";
import { KEPT } from "../../../packages/host/src/node/deletions.ts";
import { type Member, Witness } from "./witness.ts";

/** One history in this many has the real limits, and packs deletions once. The others cross small limits often. */
const UNSCALED_EVERY = 100;
const REAL_LIMITS = { ...KEPT, ...PACKED };
const SMALL_LIMITS = { deletions: 40, ranges: 1, from: 4 };
/** More deletions would take minutes. Only the small limits let pages expire. */
const LONGEST_FLOOD = 13_000;
const CLOCK_ERRORS_MS = [0, 0, 0, 2_000, -2_000, 3_600_000, -3_600_000];

export class Promises {
  readonly counts = new Map<string, number>();
  readonly #seed: number;
  readonly #random: Random;
  readonly #fleet: Witness;
  /** The machine 0 has a disk in two of three fleets. */
  readonly #hasStore: boolean;
  #secrets: string[];

  constructor(seed: number) {
    this.#seed = seed;
    this.#random = createRandom(seed);
    this.#fleet = new Witness(this.#random.fork());
    this.#hasStore = seed % 3 !== 0;
    this.#secrets = [this.#newSecret()];
  }

  /** Rejects at the first broken promise. */
  async run(starts: number): Promise<void> {
    const fleet = this.#fleet;
    const isUnscaled = this.#seed % UNSCALED_EVERY === 0;
    const { from, ...kept } = isUnscaled ? REAL_LIMITS : SMALL_LIMITS;
    Object.assign(KEPT, kept);
    PACKED.from = from;
    await this.#startTogether(this.#pick([[0], [0, 1], [0, 1, 2]]));
    await fleet.settle();
    const events = {
      deploy: () => this.#deploy(),
      job: () => this.#job(),
      partition: () => this.#writeInPartition(),
      race: () => this.#race(),
      rotation: () => this.#rotate(),
      restart: () => this.#restart(),
      visit: () => this.#visit(),
      "return after a deploy": () => this.#returnAfterDeploy(),
      "dead machine": () => this.#restartBesideDeadMachine(),
      ...(!isUnscaled && { absence: () => this.#stayAway() }),
    };
    while (fleet.started < starts) {
      const [name, play] = this.#pick(Object.entries(events));
      await this.#play(name, play);
    }
    if (isUnscaled) await this.#play("absence", () => this.#stayAway());
  }

  async #play(name: string, event: () => Promise<void>): Promise<void> {
    const fleet = this.#fleet;
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
    try {
      const writer = this.#pick(fleet.running);
      await fleet.call(writer, () => fleet.write(writer, fleet.newId(), "put"));
      await fleet.settle();
      await event();
      await fleet.settle();
    } catch (error) {
      throw new Error(`in a ${name}, ${(error as Error).message}`, { cause: error });
    }
  }

  /** Each replica opens, and awaits `synced`. */
  async #startTogether(machines: readonly number[], withinMs = 0): Promise<boolean> {
    const fleet = this.#fleet;
    const starts = machines.map(async (machine) => {
      const member = await fleet.open(machine, {
        secret: this.#secrets,
        hasStore: machine === 0 && this.#hasStore,
        clockOffsetMs: this.#pick(CLOCK_ERRORS_MS),
        delayMs: Math.round(this.#random.between(0, withinMs)),
      });
      return fleet.synced(member);
    });
    return (await fleet.world.finish(Promise.all(starts))).every(Boolean);
  }

  /** New replicas start together while the old ones are hard to reach. If all are synced, the old ones end. */
  async #deploy(): Promise<void> {
    const fleet = this.#fleet;
    const old = [...fleet.running];
    const trouble = this.#pick(["none", "slow", "slow", "paused", "silent"]);
    const pausedUntilMs = fleet.world.elapsedMs + this.#pick([3_000, 12_000, 40_000]);
    for (const { process } of old) {
      if (trouble === "slow") process.acceptDelayMs = this.#pick([1_000, 3_000, 6_000]);
      if (trouble === "paused") process.pausedUntilMs = pausedUntilMs;
      if (trouble === "silent") process.side = 1;
    }
    // A store that has missed a change of the secret cannot open without a seed's answer.
    const machines = fleet
      .freeMachines()
      .filter((one) => one > 0 || trouble === "none" || !this.counts.has("rotation"));
    const areSynced = await this.#startTogether(machines.slice(0, this.#pick([1, 2, 3])), 200);
    // With a wrong clock, a store holds the leases of former members until they lapse a second time.
    const mayDiffer = fleet.running.some(
      ({ hasStore, process }) => hasStore && process.computer.clockOffsetMs < -2_000,
    );
    if (trouble === "none" && !areSynced && !mayDiffer) throw new Error("synced() is false in a healthy fleet");
    if (!areSynced) await fleet.settle();
    for (const member of old) await this.#end(member, this.#pick(["leave", "close", "kill"]));
  }

  /** A job writes and ends, perhaps beside a second job, while the fleet may not hear it. */
  async #job(): Promise<void> {
    const fleet = this.#fleet;
    const others = [...fleet.running];
    const machines = fleet.freeMachines().filter((machine) => machine > 0);
    await this.#startTogether(machines.slice(0, this.#pick([1, 2])));
    await fleet.settle();
    const jobs = fleet.running.filter((member) => !others.includes(member));
    const trouble = this.#pick(["none", "paused", "silent"]);
    for (const { process } of others) {
      if (trouble === "paused") process.pausedUntilMs = fleet.world.elapsedMs + this.#pick([500, 8_000]);
      if (trouble === "silent") process.side = 1;
    }
    const how = this.#pick(["leave", "close"] as const);
    const ends = jobs.map(async (job) => {
      await fleet.world.start(job.process, () => fleet.write(job, fleet.newId(), "put"));
      const isDelivered = await fleet.end(job, how, this.#pick([0, 0, 5_500]));
      if (trouble === "none" && !isDelivered) throw new Error(`${how}() reports a loss in a healthy fleet`);
    });
    await fleet.world.finish(Promise.all(ends));
  }

  /** A job publishes a record and leaves, while a replica is busy. That replica still hears of the record. */
  async #visit(): Promise<void> {
    const fleet = this.#fleet;
    const others = [...fleet.running];
    const busy = this.#pick(others).process;
    if (others.length > 1) busy.acceptDelayMs = 3_000;
    await this.#startTogether(fleet.freeMachines().slice(-1));
    const job = fleet.running.find((member) => !others.includes(member));
    if (job === undefined || others.some(({ node }) => node.core.node.cluster.id !== job.node.core.node.cluster.id))
      return;
    busy.pausedUntilMs = fleet.world.elapsedMs + this.#pick([0, 300, 2_000]);
    const id = fleet.newId();
    await fleet.call(job, () => job.node.services.put(id, 1));
    const isSynced = await fleet.world.finish(fleet.synced(job));
    const hasLeft = await fleet.world.finish(fleet.end(job, "leave"));
    await fleet.settle();
    const deaf = others.find(({ heardOf }) => !heardOf.has(id));
    if (isSynced && hasLeft && deaf) throw new Error(`${deaf.name} has never heard of the job's last record`);
  }

  /** Both sides write the same few ids, seconds apart. The ids may be new, so that a deletion can precede its value. */
  async #writeInPartition(): Promise<void> {
    const fleet = this.#fleet;
    const ids = [fleet.newId(), fleet.newId()];
    // Between replicas that have not seen each other's writes, their clocks decide.
    const writers = fleet.running.filter(({ process }) => Math.abs(process.computer.clockOffsetMs) <= 2_000);
    for (const { process } of fleet.running) process.side = this.#pick([0, 1]);
    for (let left = writers.length > 0 ? 4 : 0; left > 0; left -= 1) {
      const writer = this.#pick(writers);
      await fleet.call(writer, () => fleet.write(writer, this.#pick(ids), this.#pick(["put", "delete"] as const)));
      await fleet.world.pass(this.#pick([5_000, 30_000]));
    }
  }

  /** All replicas write one id at once. Afterwards, each write that follows a `synced` wins, whatever the clocks say. */
  async #race(): Promise<void> {
    const fleet = this.#fleet;
    const id = fleet.newId();
    const writes = [...fleet.running, ...fleet.running, ...fleet.running].map((member) =>
      fleet.world.start(member.process, () => fleet.write(member, id, "put"), this.#random.between(0, 40)),
    );
    await fleet.world.finish(Promise.all(writes));
    for (const type of ["put", "delete", "put"] as const) {
      const writer = this.#pick(fleet.running);
      await fleet.world.finish(fleet.synced(writer));
      await fleet.call(writer, () => fleet.write(writer, id, type));
      await fleet.world.finish(fleet.synced(writer));
    }
  }

  /** Changes the secret in the manual's two steps. */
  async #rotate(): Promise<void> {
    const fleet = this.#fleet;
    const next = this.#newSecret();
    if (fleet.running.length === 1) await this.#startTogether(fleet.freeMachines().slice(0, 1));
    for (const secrets of [[next, ...this.#secrets], [next]]) {
      this.#secrets = secrets;
      for (const member of [...fleet.running]) {
        await this.#end(member, "leave");
        await this.#startTogether([member.machine]);
        await fleet.settle();
      }
    }
  }

  /** The power fails. The machines return in any order, and some write before the others are back. */
  async #restart(): Promise<void> {
    const fleet = this.#fleet;
    const machines = fleet.running.map(({ machine }) => machine);
    for (const member of [...fleet.running]) fleet.kill(member);
    await fleet.world.pass(this.#pick([1_000, 100_000]));
    const early = machines.filter(() => this.#random.next() < 0.6);
    await this.#startTogether(early, this.#pick([0, 3_000]));
    for (const member of fleet.running) await fleet.call(member, () => fleet.write(member, fleet.newId(), "put"));
    const inviter = fleet.running.find(({ process }) => process.computer.clockOffsetMs === 0);
    if (inviter !== undefined) await fleet.settle();
    const guest = inviter && this.#random.next() < 0.5 ? await fleet.invite(inviter) : undefined;
    await this.#startTogether(
      machines.filter((machine) => !early.includes(machine)),
      this.#pick([0, 3_000]),
    );
    if (guest === undefined) return;
    await fleet.settle();
    const id = fleet.newId();
    await fleet.world.call(guest.process, () => guest.node.services.put(id, 1));
    await fleet.world.pass(30_000);
    const isWarned = fleet.running.some(({ warnings }) => warnings.includes("other_cluster"));
    if (!isWarned && fleet.running.some(({ heardOf }) => !heardOf.has(id)))
      throw new Error("an invited node is stranded");
    await fleet.world.call(guest.process, () => guest.node.leave());
    fleet.world.kill(guest.process);
  }

  /** The replica with the store is down while all others are replaced. It still holds their leases when it returns. */
  async #returnAfterDeploy(): Promise<void> {
    const fleet = this.#fleet;
    const stored = fleet.running.find(({ hasStore }) => hasStore);
    const old = fleet.running.filter(({ hasStore }) => !hasStore);
    if (stored === undefined || old.length === 0) return;
    fleet.kill(stored);
    await this.#startTogether(fleet.freeMachines().slice(-1));
    for (const member of old) await this.#end(member, "leave");
    await fleet.world.pass(5_000);
    if (!(await this.#startTogether([stored.machine])))
      throw new Error("synced() waits for the replicas that have left");
  }

  /** The power fails, and only the machine with the store returns. */
  async #restartBesideDeadMachine(): Promise<void> {
    const fleet = this.#fleet;
    const stored = fleet.running.find(({ hasStore }) => hasStore);
    if (stored === undefined || !(await fleet.world.finish(fleet.synced(stored)))) return;
    await fleet.world.pass(1_000);
    const all = [...fleet.running];
    for (const member of all) fleet.kill(member);
    for (const { process } of all) process.isUnplugged = true;
    if (!(await this.#startTogether([stored.machine]))) throw new Error("the replica with the data cannot start");
    for (const { process } of all) process.isUnplugged = false;
  }

  /** One replica is away while the others delete more values than a collection remembers. Both sides change old values. */
  async #stayAway(): Promise<void> {
    const fleet = this.#fleet;
    if (fleet.running.length === 1) await this.#startTogether(fleet.freeMachines().slice(-1));
    await fleet.settle();
    const absent = this.#pick(fleet.running);
    const others = fleet.running.filter((member) => member !== absent);
    const ids = Array.from({ length: 6 }, () => fleet.newId());
    const change = (by: Member, id: string, type: "put" | "delete") => fleet.call(by, () => fleet.write(by, id, type));
    for (const id of [...ids, ...ids, ...ids]) {
      await change(this.#pick(fleet.running), id, "put");
      await fleet.settle();
    }
    absent.process.side = 1;
    for (const id of ids)
      await change(this.#pick([absent, this.#pick(others)]), id, this.#pick(["put", "delete"] as const));
    await change(absent, fleet.newId(), "put");
    const flood = Math.min(LONGEST_FLOOD, this.#pick([0.3, 1.5]) * KEPT.deletions);
    // Both sides write one id, in either order. The later write wins while the pages reach back to the deletion.
    const [contested = ""] = ids;
    if (
      flood < KEPT.deletions &&
      fleet.running.every(({ process }) => Math.abs(process.computer.clockOffsetMs) <= 2_000)
    ) {
      const steps = [() => change(absent, contested, "put"), () => change(this.#pick(others), contested, "delete")];
      for (const step of this.#pick([steps, steps.toReversed()])) await fleet.world.pass(10_000).then(step);
    }
    await fleet.world.pass(this.#pick([0, 100_000]));
    for (const writer of [this.#pick(others), ...(this.#random.next() < 0.3 ? [absent] : [])])
      await fleet.call(writer, async () => {
        for (let left = flood; left > 0; left -= 1) {
          await writer.node.flags.put(`brief ${writer.name} ${left}`, left);
          await writer.node.flags.delete(`brief ${writer.name} ${left}`);
        }
      });
    await fleet.world.pass(this.#pick([2_000, 100_000]));
    await fleet.settle();
    await fleet.world.pass(10_000);
    for (const { name, node } of fleet.running) {
      const held = [...node.core.node.registry.all()].filter((record) => "body" in record);
      const deletions = held.filter((record) => record.kind === "app.flags!" && isDeletion(record)).length;
      if (deletions > 2 * PACKED.from) throw new Error(`${name} keeps ${deletions} deletions as records`);
      const packed = held.filter((record) => isPageOf("app.flags!", record)).flatMap(unpacked).length;
      if (packed > 10 * KEPT.deletions) throw new Error(`${name} keeps ${packed} packed deletions`);
    }
  }

  /** The replica with a store closes in place of leaving, so that it stays a member. */
  async #end(member: Member, how: string): Promise<void> {
    const fleet = this.#fleet;
    if (how === "kill") fleet.kill(member);
    else await fleet.world.finish(fleet.end(member, how === "leave" && !member.hasStore ? "leave" : "close"));
  }

  #newSecret(): string {
    return createHash("sha256").update(this.#random.bytes(16)).digest("hex");
  }

  #pick<T>(items: readonly T[]): T {
    return this.#random.pick(items) as T;
  }
}
