import { readFileSync } from "node:fs";
import { NODE, type Open, program } from "../dataplane/testbeds.ts";
import { attempt } from "../support/side-by-side.ts";
import { plainTestbed, SERVERS, type WanTestbed, wanTestbed } from "../wan/testbed.ts";
import { type Batch, type Stage, testbedsOf } from "./batches.ts";
import { type Case, isPlain, type Trial, testbedName, type Way } from "./trials.ts";

/** Opens testbeds before the batches that use them, because starting a testbed would disturb running trials. */

export interface OfficeTestbed extends WanTestbed {
  /** The bytes that have crossed the path, including headers. */
  crossed(): { readonly down: number; readonly up: number };
}

/** Opens a testbed for a contender. On failure, reports the error and returns undefined. */
export type Opener = (wanted: Pick<Case, "line" | "way">) => Promise<OfficeTestbed | undefined>;

export const OFFICE = [...NODE, program("office")];
export const OFFICE_PORT = "9700";

export const serverOf = (way: Way): string => SERVERS[isPlain(way) ? way : "arctic"];

/** @param release the main file of the data plane for the contender `release`. */
export function openerOf(open: Open, release?: string): Opener {
  const start = ({ line, way }: Pick<Case, "line" | "way">): Promise<WanTestbed> => {
    if (isPlain(way)) return plainTestbed(line);
    if (way === "lossless") return wanTestbed({ ...line, lossPercent: 0 });
    return wanTestbed(line, way === "release" ? release : undefined);
  };
  return (wanted) => attempt(testbedName(wanted), async () => forOffice(await open(start(wanted))));
}

/** Starts the request server and the byte counters. */
export async function forOffice(testbed: WanTestbed): Promise<OfficeTestbed> {
  const { world } = testbed;
  // /proc shows the counters of a process's namespace, so reading them during a trial needs no new process.
  const counter = async (gateway: "a" | "b") => {
    const idle = world.start(gateway, "sh", "-c", "echo ready; exec cat");
    await idle.waitFor(/ready/);
    return () => Number(/wan0:\s*(\d+)/.exec(readFileSync(`/proc/${idle.process.pid}/net/dev`, "utf8"))?.[1]);
  };
  const server = world.start("server", ...OFFICE, "serve", OFFICE_PORT);
  const [down, up] = await Promise.all([counter("a"), counter("b"), server.waitFor(/listening/)]);
  return { ...testbed, crossed: () => ({ down: down(), up: up() }) };
}

/** Opening more testbeds at once only slows each of them down. */
const OPENED_AT_ONCE = 6;

export class TestbedPool {
  readonly #open: Opener;
  readonly #testbedsByName = new Map<string, (OfficeTestbed | undefined)[]>();

  constructor(open: Opener) {
    this.#open = open;
  }

  /** Closes the testbeds that the stage does not need, and opens the missing testbeds. */
  async prepare(stage: Stage): Promise<void> {
    const needed = testbedsOf(stage);
    const spare = [...this.#testbedsByName].flatMap(([name, testbeds]) =>
      testbeds.splice(needed.get(name)?.length ?? 0),
    );
    await Promise.all(spare.map((testbed) => testbed?.destroy()));
    const missing = [...needed].flatMap(([name, trials]) => trials.slice(this.#named(name).length));
    const openSome = async () => {
      for (let trial = missing.pop(); trial !== undefined; trial = missing.pop()) {
        const testbed = await this.#open(trial);
        this.#testbedsByName.set(testbedName(trial), [...this.#named(testbedName(trial)), testbed]);
      }
    };
    await Promise.all(Array.from({ length: OPENED_AT_ONCE }, openSome));
  }

  /** The testbed of a trial in a batch of the prepared stage, or undefined if it has failed to start. */
  testbedOf(trial: Trial, { trials }: Batch): OfficeTestbed | undefined {
    const name = testbedName(trial);
    return this.#named(name)[trials.filter((one) => testbedName(one) === name).indexOf(trial)];
  }

  #named(name: string): (OfficeTestbed | undefined)[] {
    return this.#testbedsByName.get(name) ?? [];
  }
}
