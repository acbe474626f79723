/**
 * Replaces a fleet of admins without a pause, so that each node ends before anti-entropy has compared its later links.
 * The model: no removal is lost. The members are the nodes that nobody has removed and that have not left.
 */
import { isDeepStrictEqual } from "node:util";
import { createRandom, type Random } from "@arctic/testkit/base/random.ts";
import { clock } from "../../../packages/host/src/base/clock.ts";
import { openNodeOn } from "../../../packages/host/src/node/open-node.ts";
import { Process, World } from "../team/world.ts";
import { kinds, type Replica } from "./replica.ts";

/** Each admin lengthens the chain of credentials, so a long run consists of many short fleets. */
const GENERATIONS = 9;
const SETTLES_WITHIN_MS = 5_000;
const POLL_MS = 20;
const ENDINGS = ["close and remove", "remove and close", "leave", "script"] as const;
type Ending = (typeof ENDINGS)[number];

export class Succession {
  /** How often each event has happened. */
  readonly counts = new Map<string, number>();
  readonly #replicas: number;
  readonly #random: Random;
  readonly #world: World;
  #running: Replica[] = [];
  /** The names of the scripts. They stay members, because nobody removes them. */
  #scripts: string[] = [];
  #started = 0;

  constructor(seed: number, replicas: number) {
    this.#replicas = replicas;
    this.#random = createRandom(seed);
    this.#world = new World({ clock }, this.#random.fork());
  }

  /** Rejects at the first difference from the model. */
  async run(replacements: number): Promise<void> {
    for (let left = replacements; left > 0; left -= GENERATIONS) {
      while (this.#running.length < this.#replicas) await this.#add();
      // Each fleet has two endings. With all of them, a slow one would soon give anti-entropy time to hide a loss.
      const endings = [this.#pick(ENDINGS), this.#pick(ENDINGS)];
      for (let step = 0; step < Math.min(left, GENERATIONS); step += 1) await this.#replaceOldest(this.#pick(endings));
      await this.#expectModel();
      for (const { process } of this.#running) this.#world.kill(process);
      this.#running = [];
      this.#scripts = [];
    }
  }

  /** Opens a node that the newest node invites, or that founds the cluster. */
  async #open(): Promise<Replica> {
    const inviter = this.#running.at(-1);
    const invite = inviter && (await this.#world.call(inviter.process, () => inviter.node.invite({ as: "admin" })));
    const name = `10.0.${this.#started >> 8}.${this.#started & 255}`;
    this.#started += 1;
    const process = new Process({ name, clockOffsetMs: 0, disk: new Map(), isDiskFull: false });
    const platform = this.#world.platformOf(process);
    const node = await this.#world.call(process, () =>
      openNodeOn(platform, { name, kinds, listen: true, invite, onWarning() {} }),
    );
    return { name, process, node };
  }

  async #add(): Promise<Replica> {
    const replica = await this.#open();
    await this.#world.call(replica.process, () => replica.node.services.put(replica.name, 1));
    this.#running.push(replica);
    return replica;
  }

  async #replaceOldest(ending: Ending): Promise<void> {
    const successor = await this.#add();
    const old = this.#running.shift() as Replica;
    await this.#learnOf(old, successor);
    this.counts.set(ending, (this.counts.get(ending) ?? 0) + 1);
    const close = () => this.#world.call(old.process, () => old.node.close());
    const removeBy = ({ process, node }: Replica) => this.#world.call(process, () => node.remove(old.node.id));
    if (ending === "close and remove") await close().then(() => removeBy(successor));
    else if (ending === "remove and close") {
      // A removed node hands over nothing, so its successor first fetches what it holds.
      await this.#world.call(successor.process, () => successor.node.synced());
      await removeBy(successor).then(close);
    } else if (ending === "leave") {
      const isHeard = await this.#world.call(old.process, () => old.node.leave());
      if (!isHeard) await removeBy(successor);
    } else {
      // A script joins, removes the node, and exits without closing.
      await close();
      const script = await this.#open();
      this.#scripts.push(script.name);
      await this.#learnOf(old, script);
      await removeBy(script);
      this.#world.kill(script.process);
    }
  }

  #learnOf(subject: Replica, { name, node }: Replica): Promise<void> {
    const isKnown = () => node.peers().some(({ id }) => id === subject.node.id);
    return this.#settle(() => (isKnown() ? undefined : `${name} does not list ${subject.name}`));
  }

  #expectModel(): Promise<void> {
    const running = this.#running.map(({ name }) => name).sort();
    const members = [...running, ...this.#scripts].sort();
    return this.#settle(() => {
      for (const { name, node } of this.#running) {
        const peers = node.peers().map((peer) => peer.name);
        const services = node.services.list().map(({ id }) => id);
        if (!isDeepStrictEqual(peers.sort(), members)) return `${name} lists the nodes ${peers}, not ${members}`;
        if (!isDeepStrictEqual(services.sort(), running))
          return `${name} lists the records ${services}, not ${running}`;
      }
      return undefined;
    });
  }

  #pick(endings: readonly Ending[]): Ending {
    return this.#random.pick(endings) as Ending;
  }

  async #settle(differenceOf: () => string | undefined): Promise<void> {
    const until = this.#world.elapsedMs + SETTLES_WITHIN_MS;
    for (let difference = differenceOf(); difference !== undefined; difference = differenceOf()) {
      if (this.#world.elapsedMs > until) throw new Error(`after ${this.#started} starts, ${difference}`);
      await this.#world.pass(POLL_MS);
    }
  }
}
