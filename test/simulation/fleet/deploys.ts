/**
 * Deploys and restarts a fleet without disks, beside devices with stores whose invites have expired. In the model, the
 * latest shared value holds, members stay, and a removed node reads nothing that was written after its return.
 */
import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { Random } from "@arctic/testkit/base/random.ts";
import { createRandom } from "@arctic/testkit/base/random.ts";
import * as z from "zod";
import { clock } from "../../../packages/host/src/base/clock.ts";
import type { HostNode } from "../../../packages/host/src/node/contract.ts";
import { openNodeOn } from "../../../packages/host/src/node/open-node.ts";
import { Process, World } from "../team/world.ts";
import { kinds } from "./replica.ts";

const shared = { flags: z.number() };
const LEASE = { ephemeral: { afterMs: 15_000 } };
const SETTLES_WITHIN_MS = 120_000;
const CLOCK_ERRORS_MS = [0, 0, 120_000, -120_000, 3_600_000, -3_600_000];
/** The removed nodes that keep trying to return. */
const MOST_OUTCASTS = 3;

interface Member {
  readonly name: string;
  readonly process: Process;
  readonly node: HostNode<typeof kinds, typeof shared>;
  readonly machine: { clockOffsetMs: number };
}

export class Deploys {
  readonly counts = new Map<string, number>();
  readonly #size: number;
  readonly #random: Random;
  readonly #world: World;
  readonly #secret: string;
  readonly #replicas: Member[] = [];
  readonly #devices: Member[] = [];
  readonly #outcasts: Member[] = [];
  #started = 0;
  #value = 0;

  constructor(seed: number, replicas: number) {
    this.#size = replicas;
    this.#random = createRandom(seed);
    this.#world = new World({ clock }, this.#random.fork());
    this.#secret = createHash("sha256").update(`${seed}`).digest("hex");
  }

  /** Rejects at the first difference from the model. */
  async run(replacements: number): Promise<void> {
    await this.#fill();
    for (const _ of [1, 2]) this.#devices.push(await this.#invite({ store: "disk" }, 30_000));
    await this.#write();
    await this.#world.pass(60_000);
    const events = {
      deploy: () => this.#deploy(),
      restart: () => this.#restart(),
      "removal in a partition": () => this.#removeInPartition(),
      "wrong clock": () => this.#setClock(),
    };
    while (this.#started < replacements) {
      const [name, play] = this.#pick(Object.entries(events));
      this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
      await play();
      await this.#expectModel(name);
      await this.#write();
    }
  }

  async #open(options: object): Promise<Member> {
    const name = `10.0.${this.#started >> 8}.${this.#started & 255}`;
    this.#started += 1;
    const machine = { name, clockOffsetMs: 0, disk: new Map(), isDiskFull: false };
    const process = new Process(machine);
    const platform = { ...this.#world.platformOf(process), lookUp: async () => this.#replicas.map((one) => one.name) };
    const all = { name, kinds, shared, seeds: "fleet.example:1", onWarning() {}, ...options };
    return { name, process, machine, node: await this.#world.call(process, () => openNodeOn(platform, all)) };
  }

  async #fill(size = this.#size): Promise<void> {
    while (this.#replicas.length < size)
      this.#replicas.push(await this.#open({ secret: this.#secret, listen: true, ...LEASE }));
  }

  async #invite(options: object, expiresInMs?: number): Promise<Member> {
    const { node, process } = this.#pick(this.#replicas);
    return this.#open({
      ...options,
      invite: await this.#world.call(process, () => node.invite({ uses: 9, expiresInMs })),
    });
  }

  async #write(): Promise<void> {
    const { node, process } = this.#pick(this.#replicas);
    this.#value += 1;
    await this.#world.call(process, () => node.flags.put("switch", this.#value));
    await this.#expectModel("a write");
    const reader = this.#outcasts.find((one) => one.node.flags.get("switch") === this.#value);
    if (reader !== undefined) throw new Error(`the removed node ${reader.name} reads new data`);
  }

  async #deploy(): Promise<void> {
    for (const old of [...this.#replicas]) {
      await this.#fill(this.#size + 1);
      const fresh = this.#replicas.at(-1) as Member;
      if (!(await this.#world.call(fresh.process, () => fresh.node.synced())))
        throw new Error(`${fresh.name} does not sync`);
      if (this.#random.next() < 0.7) await this.#world.call(old.process, () => old.node.leave());
      this.#world.kill(old.process);
      this.#replicas.shift();
    }
  }

  async #restart(): Promise<void> {
    for (const { process } of this.#replicas.splice(0)) this.#world.kill(process);
    await this.#world.pass(this.#pick([1_000, 60_000]));
    await this.#fill();
  }

  /** The removed node keeps one replica on its side, which does not hear of the removal. */
  async #removeInPartition(): Promise<void> {
    const victim = await this.#invite(this.#pick([LEASE, { store: "disk" }]));
    this.#devices.push(victim);
    await this.#expectModel("a join");
    const [admin, companion] = this.#replicas as [Member, Member];
    for (const { process } of [victim, companion]) process.side = 1;
    await this.#world.pass(this.#pick([0, 40_000]));
    await this.#world.call(admin.process, () => admin.node.remove(victim.node.id));
    await this.#world.pass(this.#pick([1_000, 40_000]));
    for (const { process } of [victim, companion]) process.side = 0;
    this.#outcasts.push(this.#devices.pop() as Member);
    for (const { process } of this.#outcasts.splice(0, this.#outcasts.length - MOST_OUTCASTS))
      this.#world.kill(process);
  }

  /** No member may drop out meanwhile. */
  async #setClock(): Promise<void> {
    this.#pick([...this.#replicas, ...this.#devices]).machine.clockOffsetMs = this.#pick(CLOCK_ERRORS_MS);
    for (let seconds = 0; seconds < 40; seconds += 1) {
      await this.#world.pass(1_000);
      const difference = this.#difference();
      if (difference !== undefined) throw new Error(`with a wrong clock, ${difference}`);
    }
  }

  async #expectModel(event: string): Promise<void> {
    const until = this.#world.elapsedMs + SETTLES_WITHIN_MS;
    for (let difference = this.#difference(); difference !== undefined; difference = this.#difference()) {
      if (this.#world.elapsedMs > until) throw new Error(`after ${this.#started} starts and ${event}, ${difference}`);
      await this.#world.pass(1_000);
    }
  }

  #difference(): string | undefined {
    const members = [...this.#replicas, ...this.#devices];
    const names = members.map(({ name }) => name).sort();
    for (const { name, node } of members) {
      const peers = node
        .peers()
        .map((peer) => peer.name)
        .sort();
      if (!isDeepStrictEqual(peers, names)) return `${name} lists the nodes ${peers}, not ${names}`;
      if (node.flags.get("switch") !== this.#value)
        return `${name} has the value ${node.flags.get("switch")}, not ${this.#value}`;
    }
    return undefined;
  }

  #pick<T>(items: readonly T[]): T {
    return this.#random.pick(items) as T;
  }
}
