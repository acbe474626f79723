/**
 * Makes the calls of a simulated fleet, and checks each result against what all replicas really hold. A call that
 * rejects fails the history, unless the manual gives its reason.
 */
import { isDeepStrictEqual } from "node:util";
import type { Random } from "@arctic/testkit/base/random.ts";
import * as z from "zod";
import { clock } from "../../../packages/host/src/base/clock.ts";
import type { HostWarning } from "../../../packages/host/src/device/contract.ts";
import type { HostNode } from "../../../packages/host/src/node/contract.ts";
import { openNodeOn } from "../../../packages/host/src/node/open-node.ts";
import { type Computer, Process, World } from "../team/world.ts";
import { kinds } from "./replica.ts";

const shared = { flags: z.number() };
const MACHINES = [0, 1, 2, 3, 4, 5];
/** A slow seed may use up the time for its answer, and again for its first link. */
const OPENS_WITHIN_MS = 3_100;
const SETTLES_WITHIN_MS = 120_000;

export interface Member {
  readonly name: string;
  readonly machine: number;
  readonly hasStore: boolean;
  readonly process: Process;
  readonly node: HostNode<typeof kinds, typeof shared>;
  readonly warnings: readonly string[];
  /** The shared values, as the subscriber and the listener for changes have been told them. */
  readonly told: { listed: Values; changed: Record<string, number> };
  /** The ids of the records that `onChange` has reported. */
  readonly heardOf: ReadonlySet<string>;
}

export interface Start {
  readonly secret: readonly string[];
  readonly hasStore: boolean;
  readonly clockOffsetMs: number;
  readonly delayMs: number;
}

type Values = Readonly<Record<string, number>>;

/** The latest write of an id. A deletion has no value. */
interface Write {
  readonly value: number | undefined;
  readonly by: Member;
  /** True once a call has said that a member has the write, or all replicas were seen to have it. */
  isConfirmed: boolean;
}

const addressOf = (machine: number): string => `10.0.0.${machine + 1}`;
const clusterOf = ({ node }: Member): string => node.core.node.cluster.id;
const valuesIn = (list: readonly { id: string; value: number }[]): Values =>
  Object.fromEntries(list.map(({ id, value }) => [id, value]));

export class Witness {
  readonly world: World;
  readonly running: Member[] = [];
  started = 0;
  readonly #writeById = new Map<string, Write>();
  /** The replicas that ran when the fleet last agreed, or that have opened before all other replicas that run. */
  readonly #sources = new Set<Member>();
  readonly #disk: Computer["disk"] = new Map();
  /** The values on the disk of a replica that has stopped. */
  #stored: Values = {};
  #storedSecret = "";
  #storedCluster = "";
  #opening = 0;
  #count = 0;

  constructor(random: Random) {
    this.world = new World({ clock }, random);
  }

  freeMachines(): number[] {
    return MACHINES.filter((machine) => !this.running.some((member) => member.machine === machine));
  }

  newId(): string {
    this.#count += 1;
    return `id ${this.#count}`;
  }

  call<T>({ process }: Member, code: () => Promise<T>): Promise<T> {
    return this.world.call(process, code);
  }

  /** `openNode` returns promptly, whatever the seeds do. */
  open(machine: number, { secret, hasStore, clockOffsetMs, delayMs }: Start): Promise<Member> {
    this.started += 1;
    const name = `replica ${this.started}`;
    const disk = hasStore ? this.#disk : new Map();
    const process = new Process({ name: addressOf(machine), clockOffsetMs, disk, isDiskFull: false });
    const warnings: string[] = [];
    const open = async () => {
      const startedAt = this.world.elapsedMs;
      const isFirst = this.running.length + this.#opening === 0;
      const started = this.started;
      this.#opening += 1;
      const options = {
        name,
        kinds,
        shared,
        secret,
        seeds: MACHINES.map((one) => `${addressOf(one)}:1`),
        listen: true,
        store: hasStore ? "disk" : undefined,
        onWarning: ({ code }: HostWarning) => void warnings.push(code),
      } as const;
      const platform = this.world.platformOf(process);
      const node = await openNodeOn(platform, options).catch((error: unknown) => {
        // The manual's reason: the store has missed a change of the secret, and no member of its cluster runs.
        const isOrphan =
          !secret.includes(this.#storedSecret) && !this.running.some((one) => clusterOf(one) === this.#storedCluster);
        if (!hasStore || !isOrphan) throw error;
        disk.clear();
        this.#stored = {};
        return openNodeOn(platform, options);
      });
      if (hasStore) this.#storedSecret = secret[0] ?? "";
      this.#opening -= 1;
      const tookMs = this.world.elapsedMs - startedAt;
      // A store that lacks the present secret opens only once a seed has answered.
      if (tookMs > OPENS_WITHIN_MS && !hasStore) throw new Error(`openNode took ${tookMs} ms`);
      const told = { listed: {}, changed: { ...valuesIn(node.flags.list()) } };
      node.flags.subscribe((all) => {
        told.listed = valuesIn(all ?? []);
      });
      node.flags.onChange?.((change) => {
        if (change.type === "put") told.changed[change.id] = change.value;
        else delete told.changed[change.id];
      });
      const heardOf = new Set<string>();
      node.services.onChange(({ id }) => void heardOf.add(id));
      const member = { name, machine, hasStore, process, node, warnings, told, heardOf };
      if (isFirst && this.#opening === 0 && started === this.started) this.#sources.add(member);
      this.running.push(member);
      await node.services.put(name, 1);
      return member;
    };
    return this.world.start(process, open, delayMs);
  }

  /** Opens a node that holds no secret, and so cannot follow the replicas into another cluster. */
  async invite(inviter: Member): Promise<Pick<Member, "process" | "node">> {
    const invite = await this.call(inviter, async () => inviter.node.invite());
    const process = new Process({ name: "guest", clockOffsetMs: 0, disk: new Map(), isDiskFull: false });
    const options = { name: "guest", kinds, shared, invite, onWarning: () => undefined };
    return { process, node: await this.world.call(process, () => openNodeOn(this.world.platformOf(process), options)) };
  }

  async write(member: Member, id: string, type: "put" | "delete"): Promise<void> {
    this.#count += 1;
    const value = type === "put" ? this.#count : undefined;
    this.#writeById.set(id, { value, by: member, isConfirmed: false });
    await (value === undefined ? member.node.flags.delete(id) : member.node.flags.put(id, value));
  }

  /**
   * After `synced`, a node has each confirmed write that a replica at its seeds has had all along. A replica with a store
   * does not wait for a seed that times out.
   */
  synced(member: Member): Promise<boolean> {
    return this.world.start(member.process, async () => {
      const answers = ({ process }: Member) =>
        process.side === member.process.side &&
        process.acceptDelayMs === 0 &&
        process.pausedUntilMs <= this.world.elapsedMs;
      const sources = [...this.#sources].filter((one) => !member.hasStore || answers(one));
      const owed = [...this.#writeById].filter(
        ([id, { value, isConfirmed }]) => isConfirmed && sources.some((one) => one.node.flags.get(id) === value),
      );
      const own = this.#writesBy(member);
      if (!(await member.node.synced())) return false;
      const [missing] = owed.find(([id, { value }]) => member.node.flags.get(id) !== value) ?? [];
      if (missing !== undefined) throw new Error(`synced() is true, but ${member.name} lacks the write of ${missing}`);
      for (const [, write] of own) write.isConfirmed = true;
      return true;
    });
  }

  /** If `leave` is true, or `close` resolves, another replica has the node's writes. With a store, `close` only warns. */
  end(member: Member, how: "leave" | "close", delayMs = 0): Promise<boolean> {
    const end = async () => {
      const others = this.running.filter((other) => other !== member);
      const result = await member.node[how]().catch((error) => {
        if (error.code !== "not_delivered") throw error;
        return false;
      });
      await Promise.resolve();
      const isDelivered = result !== false && !(member.hasStore && member.warnings.includes("not_delivered"));
      // A replica that leaves at the same time does not count, because the write would end with it.
      const heirs = how === "leave" ? others.filter((other) => this.running.includes(other)) : others;
      for (const [id, { value, isConfirmed }] of isDelivered ? this.#writesBy(member) : [])
        if (!isConfirmed && !heirs.some(({ node }) => node.flags.get(id) === value))
          throw new Error(`${how}() reports success, but no other replica has the write of ${id}`);
      this.kill(member);
      return isDelivered;
    };
    return this.world.start(member.process, end, delayMs);
  }

  kill(member: Member): void {
    if (member.hasStore) {
      this.#stored = valuesIn(member.node.flags.list());
      this.#storedCluster = clusterOf(member);
    }
    this.world.kill(member.process);
    this.running.splice(this.running.indexOf(member), 1);
    this.#sources.delete(member);
    const isKept = (id: string, value: number) =>
      this.#stored[id] === value || this.running.some(({ node }) => node.flags.get(id) === value);
    // The fleet may lose a write with its last holder. Whatever remains of that id is then right.
    for (const [id, { value }] of this.#writeById)
      if (value === undefined ? this.running.length === 0 : !isKept(id, value)) this.#writeById.delete(id);
  }

  /** Ends all faults. The replicas must then form one cluster, in which the latest write of each id holds. */
  async settle(): Promise<void> {
    for (const { process } of this.running) Object.assign(process, { side: 0, acceptDelayMs: 0 });
    const until = this.world.elapsedMs + SETTLES_WITHIN_MS;
    for (let difference = this.#difference(); difference !== undefined; difference = this.#difference()) {
      if (this.world.elapsedMs > until) throw new Error(difference);
      await this.world.pass(500);
    }
    const [first] = this.running;
    for (const [id, write] of this.#writeById) write.isConfirmed = first?.node.flags.get(id) === write.value;
    for (const member of this.running) this.#sources.add(member);
  }

  #difference(): string | undefined {
    const names = this.running.map(({ name }) => name).sort();
    const hasStore = this.running.some((member) => member.hasStore);
    const agreed = valuesIn(this.running[0]?.node.flags.list() ?? []);
    for (const { name, node, told, process } of this.running) {
      const alive = node.peers().flatMap((peer) => (peer.isAlive && peer.name !== "guest" ? peer.name : []));
      const values = valuesIn(node.flags.list());
      if (process.pausedUntilMs > this.world.elapsedMs) return `${name} is paused`;
      if (!isDeepStrictEqual(alive.sort(), names)) return `${name} is in a cluster with ${alive}, not ${names}`;
      const absent = names.find((one) => !node.services.list().some(({ id }) => id === one));
      if (absent !== undefined) return `${name} lacks the record of ${absent}`;
      if (!isDeepStrictEqual(values, agreed)) return `${name} has other values than the first replica`;
      const brief = Object.keys(values).find((id) => id.startsWith("brief"));
      if (brief !== undefined) return `${name} has the deleted value ${brief}`;
      for (const [id, { value }] of this.#writeById) {
        const isOnlyOnDisk = !hasStore && values[id] === undefined && this.#stored[id] === value;
        if (values[id] !== value && !isOnlyOnDisk)
          return `${name} has ${values[id]} under ${id}, not the latest write ${value}`;
      }
      if (!isDeepStrictEqual(told.listed, values)) return `the subscriber of ${name} has an outdated list`;
      if (!isDeepStrictEqual(told.changed, values)) return `onChange of ${name} has missed a change`;
    }
    return undefined;
  }

  #writesBy(member: Member): [string, Write][] {
    return [...this.#writeById].filter(([, { by }]) => by === member);
  }
}
