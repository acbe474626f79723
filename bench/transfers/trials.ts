import { setTimeout as sleep } from "node:timers/promises";
import type { Line } from "@arctic/testkit/hosts/emulated-line.ts";
import { median } from "../support/report.ts";
import type { Direction, Testbed } from "./testbed.ts";

/** Times files over one path, as multiples of the physical limit. */

export const CASES = ["new", "files", "stream", "rested", "restarted"] as const;
export type Case = (typeof CASES)[number];

export interface Plan {
  /** For the lines of progress. */
  readonly name: string;
  readonly line: Line;
  readonly cases: readonly Case[];
  readonly megabytes: readonly number[];
  readonly rounds: number;
  /** The pause before each file, and the long pause of the case `rested`. */
  readonly pauseS: number;
  readonly restS: number;
}

/** The figures by the name of their row. A file that was given up counts as infinite. */
export type Figures = Map<string, number>;

export const STREAM_S = 12;
/** The size of the files that are not varied. */
const USUAL_MB = 10;
/** Files from this size on are sent only once. */
const LARGE_MB = 50;
export const GIVE_UP_FACTOR = 6;
/** The payload's share of the path's rate. */
const PAYLOAD_SHARE = 0.95;
/** After a restart, the links are dialled and warmed up within about this many round trips. */
const RESTART_ROUND_TRIPS = 20;

export const ROWS = {
  new: `the first ${USUAL_MB} MB on a new path`,
  file: (direction: Direction, megabytes: number) =>
    `${direction} of ${megabytes < 1 ? `${1000 * megabytes} kB` : `${megabytes} MB`}`,
  stream: `${STREAM_S} s of a download, Mbit/s`,
  rested: `${USUAL_MB} MB after a long pause`,
  restarted: `${USUAL_MB} MB after a restart`,
} as const;

/** Two round trips, plus the file at the path's rate. */
export function limitS({ roundTripMs, downMbit, upMbit }: Line, direction: Direction, megabytes: number): number {
  return (2 * roundTripMs) / 1000 + (8 * megabytes) / (PAYLOAD_SHARE * (direction === "upload" ? upMbit : downMbit));
}

export async function runTrials(testbed: Testbed, plan: Plan): Promise<Figures> {
  const { line, cases, rounds } = plan;
  const samples = new Map<string, number[]>();
  const add = (row: string, value: number): void => {
    samples.set(row, [...(samples.get(row) ?? []), value]);
    process.stderr.write(`${plan.name}: ${row}: ${value.toFixed(2)}\n`);
  };
  const file = async (direction: Direction, megabytes: number, pauseS = plan.pauseS): Promise<number> => {
    await sleep(pauseS * 1000);
    const limit = limitS(line, direction, megabytes);
    const { seconds, isComplete } = await testbed.transfer(direction, megabytes * 1e6, GIVE_UP_FACTOR * limit);
    return isComplete ? seconds / limit : Number.POSITIVE_INFINITY;
  };
  if (cases.includes("new")) {
    add(ROWS.new, await file("download", USUAL_MB));
    if (cases.includes("files")) await file("upload", USUAL_MB);
  }
  for (let round = 0; round < rounds && cases.includes("files"); round += 1)
    for (const megabytes of plan.megabytes.filter((size) => round === 0 || size < LARGE_MB))
      for (const direction of ["download", "upload"] as const)
        add(ROWS.file(direction, megabytes), await file(direction, megabytes));
  if (cases.includes("rested")) add(ROWS.rested, await file("download", USUAL_MB, plan.restS));
  for (let round = 0; round < rounds && cases.includes("restarted"); round += 1) {
    await testbed.restart();
    add(
      ROWS.restarted,
      await file("download", USUAL_MB, plan.pauseS + (RESTART_ROUND_TRIPS * line.roundTripMs) / 1000),
    );
  }
  for (let round = 0; round < rounds && cases.includes("stream"); round += 1) {
    await sleep(plan.pauseS * 1000);
    const { received, seconds } = await testbed.transfer("download", 2 ** 47, STREAM_S);
    add(ROWS.stream, (8 * received) / seconds / 1e6);
  }
  return new Map([...samples].map(([row, values]) => [row, median(values)]));
}
