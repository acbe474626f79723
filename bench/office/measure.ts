import { setTimeout as sleep } from "node:timers/promises";
import { call, download, mbitOf, reportOf } from "../dataplane/traffic.ts";
import { watchLoad } from "./load.ts";
import { OFFICE, OFFICE_PORT, type OfficeTestbed, serverOf } from "./testbeds.ts";
import { isPlain, type Trial, worksOf } from "./trials.ts";
import { WORKS, type Work } from "./works.ts";

/** Runs one trial on its testbed. */

/** One workload's figures from one trial. */
export interface Measured {
  readonly work: Work;
  readonly seconds: number;
  readonly waitsMs: readonly number[];
  /** The call's packets that got no echo. */
  readonly lost: number;
  /** NaN without a download. */
  readonly downloadMbit: number;
  /** The traffic that crossed the path, including headers and loss repair. */
  readonly downMbit: number;
  readonly upMbit: number;
  /** The load of the whole machine. */
  readonly processors: number;
  /** The CPU seconds of both data planes. */
  readonly gatewayCpuS: number;
}

export interface Timing {
  readonly warmUpS: number;
  readonly seconds: number;
}

/** The programs do not start at the same instant. The download lasts this much longer to cover the whole workload. */
const SKEW_S = 1;

/** Throws if a connection fails. */
export async function measure(testbed: OfficeTestbed, trial: Trial, timing: Timing): Promise<Measured[]> {
  await untilQuiet(testbed);
  if (isPlain(trial.way)) testbed.change(trial.line);
  const works = Promise.all(worksOf(trial).map((work) => waitsOf(testbed, work, serverOf(trial.way), timing)));
  const parts = [works, downloadMbitOf(testbed, trial, timing), usageOf(testbed, timing)] as const;
  // Even after a failure, the other programs must exit before the next trial uses this path.
  await Promise.allSettled(parts);
  const [waits, downloadMbit, usage] = await Promise.all(parts);
  return waits.map((one) => ({ ...one, ...usage, downloadMbit, seconds: timing.seconds }));
}

const QUIET = { bytes: 10_000, forMs: 300, tries: 50 };

/** Waits until the rest of the last download has crossed the path. */
async function untilQuiet({ crossed }: OfficeTestbed): Promise<void> {
  for (let tries = 0; tries < QUIET.tries; tries += 1) {
    const before = crossed().down;
    await sleep(QUIET.forMs);
    if (crossed().down - before < QUIET.bytes) return;
  }
  throw new Error("the path is still busy with the previous trial");
}

/** Runs one workload. Returns its response times after the warm-up. */
export async function waitsOf({ world }: OfficeTestbed, work: Work, server: string, { warmUpS, seconds }: Timing) {
  if (work !== "call") {
    const argv = [...OFFICE, "ask", server, OFFICE_PORT, `${warmUpS}`, `${seconds}`, JSON.stringify(WORKS[work])];
    const waitsMs: number[] = await reportOf(world, "client", argv);
    return { work, waitsMs, lost: 0 };
  }
  const { packets } = await call(world, server, warmUpS + seconds);
  const counted = packets.slice((warmUpS * 1000) / WORKS.call.everyMs);
  const waitsMs = counted.flatMap(({ round_trip_ms }) => round_trip_ms ?? []);
  return { work, waitsMs, lost: counted.length - waitsMs.length };
}

async function downloadMbitOf({ world }: OfficeTestbed, trial: Trial, { warmUpS, seconds }: Timing): Promise<number> {
  if (trial.beside === "none") return Number.NaN;
  const { step_ms, bytes } = await download(world, "client", serverOf(trial.way), warmUpS + seconds + SKEW_S);
  return mbitOf({ step_ms, bytes: bytes.slice(0, ((warmUpS + seconds) * 1000) / step_ms) }, warmUpS);
}

async function usageOf({ crossed, gatewayCpuS }: OfficeTestbed, { warmUpS, seconds }: Timing) {
  await sleep(warmUpS * 1000);
  const cpuBeforeS = gatewayCpuS();
  const before = crossed();
  const load = watchLoad();
  await sleep(seconds * 1000);
  const mbit = (direction: "down" | "up") => ((crossed()[direction] - before[direction]) * 8) / seconds / 1e6;
  return { downMbit: mbit("down"), upMbit: mbit("up"), processors: load(), gatewayCpuS: gatewayCpuS() - cpuBeforeS };
}
