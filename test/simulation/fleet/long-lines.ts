/** Replaces the replicas of a fleet on long lines, where a message can take longer than the rest of a lease. */
import { createHash } from "node:crypto";
import { createRandom } from "@arctic/testkit/base/random.ts";
import { clock } from "../../../packages/host/src/base/clock.ts";
import { openNodeOn } from "../../../packages/host/src/node/open-node.ts";
import { Process, World } from "../team/world.ts";
import { kinds, type Replica } from "./replica.ts";

const SETTLES_WITHIN_MS = 10_000;
/** For one replacement. */
const MOST_MESSAGES_PER_PAIR = 100;

export class LongLines {
  readonly counts = new Map<string, number>();
  readonly #replicas: number;
  readonly #world: World;
  readonly #secret: string;
  readonly #running: Replica[] = [];
  #started = 0;

  constructor(seed: number, replicas: number) {
    this.#replicas = replicas;
    this.#world = new World({ clock }, createRandom(seed));
    this.#world.longestDelayMs = 300;
    this.#secret = createHash("sha256").update(`${seed}`).digest("hex");
  }

  /** Rejects if a replica that has left is not forgotten. */
  async run(replacements: number): Promise<void> {
    const world = this.#world;
    while (this.#running.length < this.#replicas) await this.#add();
    await world.pass(SETTLES_WITHIN_MS);
    for (let step = 0; step < replacements; step += 1) {
      world.messagesLeft = MOST_MESSAGES_PER_PAIR * this.#replicas ** 2;
      const { node, process } = this.#running.shift() as Replica;
      await world.call(process, () => node.leave());
      world.kill(process);
      this.counts.set("leave", step + 1);
      // The pauses vary, so that some newcomers join just as a last lease lapses.
      await world.pass((step % 10) * 200);
      await this.#add();
    }
    await world.pass(SETTLES_WITHIN_MS);
    for (const { name, node } of this.#running) {
      const leases = node.core.node.registry.live("lease").length;
      if (leases !== this.#replicas) throw new Error(`${name} holds ${leases} leases, not ${this.#replicas}`);
    }
  }

  async #add(): Promise<void> {
    this.#started += 1;
    const name = `10.0.${this.#started >> 8}.${this.#started & 255}`;
    const process = new Process({ name, clockOffsetMs: 0, disk: new Map(), isDiskFull: false });
    const platform = { ...this.#world.platformOf(process), lookUp: async () => this.#running.map((one) => one.name) };
    const options = { secret: this.#secret, seeds: "fleet.example:1", name, onWarning() {} };
    const node = await this.#world.call(process, () => openNodeOn(platform, { ...options, kinds, listen: true }));
    this.#running.push({ name, process, node });
  }
}
