/**
 * Replaces the replicas of a fleet in virtual time, with the real `@arctic/host`. The model is simple: the members are
 * the replicas that run, and each has one record.
 */
import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { createRandom, type Random } from "@arctic/testkit/base/random.ts";
import { clock } from "../../../packages/host/src/base/clock.ts";
import { openNodeOn } from "../../../packages/host/src/node/open-node.ts";
import { Process, World } from "../team/world.ts";
import { kinds, type Replica } from "./replica.ts";

const FORGOTTEN_AFTER_MS = 15_000;
/** A dead replica is forgotten after a third more than its time, and the sides of a partition dial within a minute. */
const SETTLES_WITHIN_MS = 90_000;
/** The news of a crash crosses three hops within this time. */
const NOTICED_WITHIN_MS = 3_000;
const CHECKED_EVERY = 25;
/** The founder's credential; a lease, a peer record and a service for each replica; and what an invite leaves. */
const RECORDS = { fixed: 1, perReplica: 3, perInvite: 5 } as const;

export class Churn {
  /** How often each event has happened. */
  readonly counts = new Map<string, number>();
  readonly #replicas: number;
  readonly #random: Random;
  readonly #world: World;
  readonly #running: Replica[] = [];
  /** What new replicas join with: the fleet's secret at first, and later the latest invite. */
  #credential: { readonly secret: string } | { readonly invite: string };
  #started = 0;

  constructor(seed: number, replicas: number) {
    this.#replicas = replicas;
    this.#random = createRandom(seed);
    this.#world = new World({ clock }, this.#random.fork());
    this.#credential = { secret: createHash("sha256").update(`${seed}`).digest("hex") };
  }

  /** Rejects at the first difference from the model. */
  async run(replacements: number): Promise<void> {
    while (this.#running.length < this.#replicas) await this.#add(0);
    for (let step = 1; this.#started < this.#replicas + replacements; step += 1) {
      const draw = this.#random.next();
      if (draw < 0.06) await this.#partition();
      else if (draw < 0.08) await this.#replaceInvite();
      else await this.#replace(this.#pick(this.#running));
      if (step % CHECKED_EVERY === 0) await this.#expectModel();
    }
    await this.#expectModel();
    await this.#expectJobLeavesWithoutDials();
    await this.#expectCrashNoticed();
  }

  /** In a quiet fleet, the linked members confirm a job's last write for the others. */
  async #expectJobLeavesWithoutDials(): Promise<void> {
    await this.#world.pass(FORGOTTEN_AFTER_MS);
    const { name, node, process } = await this.#open(0, this.#running.slice(0, 1));
    const links = () => node.core.node.peers.list().filter(({ link }) => link !== undefined).length;
    await this.#world.call(process, () => node.services.put(name, 1).then(() => node.synced()));
    const before = links();
    let most = before;
    const left = this.#world.start(process, () => node.leave());
    while (links() > 0) {
      most = Math.max(most, links());
      await this.#world.pass(10);
    }
    await this.#world.finish(left);
    this.#world.kill(process);
    if (before < most && most === this.#replicas) throw new Error(`${name} has dialled all members in order to leave`);
    await this.#expectModel();
  }

  async #expectCrashNoticed(): Promise<void> {
    const crashed = this.#running.pop() as Replica;
    this.#world.kill(crashed.process);
    await this.#world.pass(NOTICED_WITHIN_MS);
    for (const { name, node } of this.#running) {
      const dead = node.peers().flatMap((peer) => (peer.isAlive ? [] : [peer.name]));
      if (!isDeepStrictEqual(dead, [crashed.name]))
        throw new Error(`${name} lists [${dead}] as dead, not ${crashed.name}`);
    }
  }

  async #open(side: number, seeds = this.#running): Promise<Replica> {
    const name = `10.0.${this.#started >> 8}.${this.#started & 255}`;
    this.#started += 1;
    const process = new Process({
      name,
      clockOffsetMs: Math.round(this.#random.between(-2_000, 2_000)),
      disk: new Map(),
      isDiskFull: false,
    });
    process.side = side;
    const platform = { ...this.#world.platformOf(process), lookUp: async () => seeds.map((one) => one.name) };
    const options = {
      ...this.#credential,
      seeds: "fleet.example:1",
      ephemeral: { afterMs: FORGOTTEN_AFTER_MS },
      onWarning() {},
    };
    const node = await this.#world.call(process, () => openNodeOn(platform, { ...options, name, kinds, listen: true }));
    return { name, process, node };
  }

  async #add(side: number): Promise<void> {
    const replica = await this.#open(side);
    await this.#world.call(replica.process, () => replica.node.services.put(replica.name, 1));
    this.#running.push(replica);
  }

  async #replace(old: Replica): Promise<void> {
    await this.#add(old.process.side);
    await this.#world.pass(Math.round(this.#random.between(500, 3_000)));
    const successor = this.#running.at(-1) as Replica;
    const knowsIt = successor.node.peers().some(({ id }) => id === old.node.id);
    const how = this.#pick(["leave", "leave", "crash", ...(knowsIt ? ["removal"] : [])]);
    this.#count(how);
    this.#running.splice(this.#running.indexOf(old), 1);
    if (how === "leave") await this.#world.call(old.process, () => old.node.leave());
    if (how === "removal") await this.#world.call(successor.process, () => successor.node.remove(old.node.id));
    this.#world.kill(old.process);
    const isListed = successor.node.peers().some(({ id }) => id === old.node.id);
    if (how === "removal" && isListed) throw new Error(`${successor.name} lists ${old.name}, which it has removed`);
  }

  /** Splits the fleet for less or for more than its time, and goes on replacing replicas on both sides. */
  async #partition(): Promise<void> {
    this.#count("partition");
    for (const { process } of this.#running.slice(this.#pick([1, 2, 3, 4]))) process.side = 1;
    for (let left = this.#pick([0, 1, 3, 8]); left > 0; left -= 1) await this.#replace(this.#pick(this.#running));
    await this.#world.pass(this.#pick([3_000, 15_000, 40_000, 300_000]));
    for (const { process } of this.#running) process.side = 0;
    await this.#expectModel();
  }

  /** Deploys a new invite, and withdraws what the replicas have joined with. They must stay, and newcomers must not join. */
  async #replaceInvite(): Promise<void> {
    this.#count("withdrawal");
    await this.#expectModel();
    const old = this.#credential;
    const { node, process } = this.#running.at(-1) as Replica;
    const invite = await this.#world.call(process, () => node.invite({ as: "admin", uses: Number.POSITIVE_INFINITY }));
    await this.#world.call(process, () => node.remove("secret" in old ? old.secret : old.invite));
    await this.#world.pass(1_000);
    const outcome = await this.#open(0).then(
      () => "joined",
      (error) => error.reason ?? error.message,
    );
    if (outcome !== "withdrawn") throw new Error(`a newcomer with a withdrawn invite: ${outcome}`);
    this.#credential = { invite };
    await this.#replace(this.#pick(this.#running));
  }

  async #expectModel(): Promise<void> {
    const until = this.#world.elapsedMs + SETTLES_WITHIN_MS;
    for (let difference = this.#difference(); difference !== undefined; difference = this.#difference()) {
      if (this.#world.elapsedMs > until) throw new Error(`after ${this.#started} starts, ${difference}`);
      await this.#world.pass(1_000);
    }
  }

  #difference(): string | undefined {
    const names = this.#running.map(({ name }) => name).sort();
    const most =
      RECORDS.fixed + RECORDS.perReplica * this.#replicas + RECORDS.perInvite * (this.counts.get("withdrawal") ?? 0);
    for (const { name, node } of this.#running) {
      const peers = node.peers().map((peer) => (peer.isAlive ? peer.name : `${peer.name} (dead)`));
      const services = node.services.list().map(({ id }) => id);
      const { registry } = node.core.node;
      const lists = registry.live("forgotten!").length;
      if (lists > 3 * (1 + (this.counts.get("withdrawal") ?? 0)))
        return `${name} holds ${lists} lists of removed nodes`;
      const size = registry.size - lists;
      if (!isDeepStrictEqual(peers.sort(), names)) return `${name} lists the nodes ${peers}, not ${names}`;
      if (!isDeepStrictEqual(services.sort(), names)) return `${name} lists the records ${services}, not ${names}`;
      if (size > most) return `${name} holds ${size} records, not at most ${most}`;
    }
    return undefined;
  }

  #pick<T>(items: readonly T[]): T {
    return this.#random.pick(items) as T;
  }

  #count(event: string): void {
    this.counts.set(event, (this.counts.get(event) ?? 0) + 1);
  }
}
