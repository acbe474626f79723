import { availableParallelism } from "node:os";
import { Chaos, type FaultCounts } from "./chaos.ts";
import { pause } from "./clock.ts";
import { type Fleet, startFleet } from "./fleet.ts";
import { type Complaint, History } from "./history.ts";
import { Random } from "./random.ts";
import { servicesAt, Writer } from "./writer.ts";

export interface SoakReport {
  readonly agents: number;
  readonly faults: FaultCounts;
  readonly acknowledged: number;
  readonly refused: number;
  readonly unanswered: number;
  /** The number of services at the end. */
  readonly things: number;
  readonly complaints: readonly Complaint[];
  /** The time from the last fault until all agents agreed; absent if they never did. */
  readonly calmMs: number | undefined;
  /** Log events that are defects, with their counts. */
  readonly alarms: Readonly<Record<string, number>>;
  readonly latenciesMs: readonly number[];
}

const CALM_LIMIT_MS = 180_000;
const TELL_EVERY_MS = 10_000;
/** Log events that are defects under any fault. */
const ALARMS = ["registry.equivocation", "identity.duplicate", "driver.input_failed", "api.failed", "storage.failed"];

export interface SoakPlan {
  readonly minutes: number;
  readonly agents: number;
  readonly seed: number;
}

export async function runSoak(plan: SoakPlan, tell: (line: string) => void): Promise<SoakReport> {
  const { minutes, agents, seed } = plan;
  const random = new Random(seed);
  const fleet = await startFleet(agents, tell);
  let keeps: "logs" | "nothing" = "logs";
  try {
    const history = new History();
    const latenciesMs: number[] = [];
    const chaos = new Chaos(fleet, random, tell);
    const load = new Load(fleet, random, history, latenciesMs);
    load.start();
    chaos.start();
    const endAt = Date.now() + minutes * 60_000;
    for (let at = Date.now(); at < endAt; at = Date.now()) {
      await pause(Math.min(15_000, endAt - at));
      tell(`${history.acknowledged} writes acknowledged, ${history.refused} refused, ${history.unanswered} unanswered`);
    }
    await chaos.stop();
    await load.stop();
    tell("calm");
    const calmFrom = Date.now();
    const hashes = await calm(fleet, tell);
    const calmMs = hashes === undefined ? undefined : Date.now() - calmFrom;
    const complaints: Complaint[] = [];
    let things = 0;
    for (const { index, client } of fleet.members) {
      const found = await servicesAt(client);
      things = found.size;
      complaints.push(...history.check(`agent ${index}`, found));
    }
    const { acknowledged, refused, unanswered } = history;
    const alarms = Object.fromEntries(
      ALARMS.map((event) => [event, fleet.members.reduce((sum, member) => sum + member.count(event), 0)]),
    );
    const { counts: faults } = chaos;
    const isSound = complaints.length === 0 && Object.values(alarms).every((count) => count === 0);
    if (isSound && calmMs !== undefined) keeps = "nothing";
    return { agents, faults, acknowledged, refused, unanswered, things, complaints, calmMs, alarms, latenciesMs };
  } finally {
    await fleet.remove(keeps);
  }
}

/** Clients that write to all agents: mostly to the service's owner, sometimes through another agent. */
class Load {
  readonly #writers: Writer[];
  #isStopped = false;
  #running: Promise<void>[] = [];

  constructor(fleet: Fleet, random: Random, history: History, latenciesMs: number[]) {
    const { members } = fleet;
    const up = () => members.filter((member) => member.isUp());
    this.#writers = Array.from({ length: Math.max(4, 3 * availableParallelism()) }, (_, at) => {
      return new Writer({
        name: `w${at}`,
        history,
        random,
        desk: () => (up().length === 0 ? undefined : random.pick(up())),
        source: (desk) => (random.next() < 0.7 ? desk.peerId : random.pick(members).peerId),
        target: (source) => random.pick(members.filter(({ peerId }) => peerId !== source)).peerId,
        onLatency: (ms) => latenciesMs.push(ms),
      });
    });
  }

  start(): void {
    this.#running = this.#writers.map(async (writer) => {
      while (!this.#isStopped) await pause((await writer.write()) ? 20 : 100);
    });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
  }
}

/** Waits until all agents report the same hashes twice in a row. Returns `undefined` if they never do. */
async function calm(fleet: Fleet, tell: (line: string) => void): Promise<string | undefined> {
  const endAt = Date.now() + CALM_LIMIT_MS;
  let before: string | undefined;
  let toldAt = Date.now();
  while (Date.now() < endAt) {
    const hashes = await hashesOf(fleet);
    const present = new Set(hashes).size === 1 && hashes[0]?.startsWith("{") ? hashes[0] : undefined;
    if (present === undefined && Date.now() - toldAt > TELL_EVERY_MS) {
      toldAt = Date.now();
      tell(`not the same yet: ${[...new Set(hashes)].join(" ")}`);
    }
    if (present !== undefined && present === before) return present;
    before = present;
    await pause(500);
  }
  return undefined;
}

/** The hashes that each agent reports, or its error. */
function hashesOf({ members }: Fleet): Promise<string[]> {
  return Promise.all(
    members.map(async ({ index, client }) => {
      try {
        return JSON.stringify((await client.getStatus()).hashes);
      } catch (error) {
        return `agent ${index}: ${error instanceof Error ? error.message : String(error)}`;
      }
    }),
  );
}
