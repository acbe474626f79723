import { setTimeout as sleep } from "node:timers/promises";
import { createRandom } from "@arctic/testkit/base/random.ts";
import { type CallQuality, qualityOf } from "../../examples/quickstart/lines/call.ts";
import { call, download, mbitOf, PORT, requestMs } from "../dataplane/traffic.ts";
import { startKcptun } from "../scorecard/kcptun.ts";
import { attempt } from "../support/side-by-side.ts";
import { hasDeepQueue, nameOf, suitsNeighbour, type WanLine } from "./lines.ts";
import { medianResult } from "./medians.ts";
import { GATEWAYS, SERVERS, setBuffers, type WanTestbed } from "./testbed.ts";

/** The contenders that load a path, and the measurements taken meanwhile. */

export interface Measured {
  readonly mbit?: number;
  readonly call?: CallQuality;
  /** The median time of a small request. */
  readonly requestMs?: number;
  /** The rate of a competing CUBIC download. */
  readonly neighbourMbit?: number;
}

export type Way = keyof typeof WAYS;

export interface LineResult {
  readonly line: WanLine;
  /** The bandwidth that the calls take from a download with plain routing. */
  readonly callsMbit: number;
  /** A contender that failed has no figures. A contender that did not run is absent. */
  readonly byWay: Partial<Record<Way, Measured>>;
}

export interface Sizes {
  /** The minimum duration of each download. */
  readonly seconds: number;
  /** The minimum number of packets that the calls send during a download. */
  readonly packets: number;
}

interface Trial {
  readonly testbed: WanTestbed;
  readonly line: WanLine;
  readonly seconds: number;
  readonly calls: number;
}

/** The calls begin when the download has reached its steady rate. */
export const CALL_AFTER_S = 2;
const CALL_PACKETS_PER_S = 50;
/** Includes the headers of UDP, IPv4 and Ethernet. */
const CALL_FRAME_BYTES = 214;
/** The payload's share of a full-size TCP frame. */
const TCP_EFFICIENCY = 1_448 / 1_514;
/** Calls take about 1 % of the link rate, and at least one call runs. */
const LINE_MBIT_PER_CALL = 10;
const MOST_CALLS = 5;
const IDLE_S = 3;
const VARY_EVERY_MS = 200;
const REQUEST_BYTES = 1_000;
/**
 * In a deep queue, a share depends on which download loses packets first. Single trials of either contender deviate by
 * a seventh, so fewer trials would often break the limit by chance.
 */
const DEEP_QUEUE_TRIALS = 9;

export const WAYS = {
  idle: async ({ testbed, calls }) => ({ call: qualityOf(await call(testbed.world, SERVERS.arctic, IDLE_S, calls)) }),
  arctic: (trial) => besideCall(trial, SERVERS.arctic, SERVERS.arctic),
  cubic: (trial) => besideCall(trial, SERVERS.cubic, SERVERS.cubic),
  bbr: tunedBbr,
  kcptun,
  "arctic-alone": async (trial) => {
    const [mbit] = await Promise.all([rateOf(trial, SERVERS.arctic), varyPath(trial)]);
    return { mbit };
  },
  "arctic-20": async (trial) => {
    const asked = sleep(CALL_AFTER_S * 1000).then(() =>
      requestMs(trial.testbed.world, SERVERS.arctic, trial.seconds - CALL_AFTER_S, REQUEST_BYTES),
    );
    const [measured, ms] = await Promise.all([besideCall(trial, SERVERS.arctic, SERVERS.arctic, 20), asked]);
    return { ...measured, requestMs: ms };
  },
  "neighbour-bbr": (trial) => besideNeighbour(trial, SERVERS.bbr),
  "neighbour-arctic": (trial) => besideNeighbour(trial, SERVERS.arctic),
} satisfies Record<string, (trial: Trial) => Promise<Measured>>;

/** Runs the contenders one after the other. A slow path has room for fewer calls, so its downloads last longer. */
export async function measureLine(
  testbed: WanTestbed,
  line: WanLine,
  ways: readonly Way[],
  sizes: Sizes,
): Promise<LineResult> {
  const room = Math.floor(Math.min(line.downMbit, line.upMbit) / LINE_MBIT_PER_CALL);
  const calls = Math.min(MOST_CALLS, Math.max(1, room));
  const seconds = Math.max(sizes.seconds, CALL_AFTER_S + Math.ceil(sizes.packets / (calls * CALL_PACKETS_PER_S)));
  const trial = { testbed, line, seconds, calls };
  const byWay: LineResult["byWay"] = {};
  for (const way of ways.filter((name) => suitsNeighbour(line) || !name.startsWith("neighbour"))) {
    await untilQuiet(trial);
    byWay[way] = (await attempt<Measured>(`${nameOf(line)}, ${way}`, () => WAYS[way](trial))) ?? {};
  }
  const callBytes = calls * CALL_PACKETS_PER_S * CALL_FRAME_BYTES * (seconds - CALL_AFTER_S);
  return { line, callsMbit: (callBytes * TCP_EFFICIENCY * 8) / seconds / 1e6, byWay };
}

async function besideCall(trial: Trial, server: string, callee: string, streams = 1): Promise<Measured> {
  const { testbed, seconds, calls } = trial;
  const called = call(testbed.world, callee, seconds - CALL_AFTER_S, calls, CALL_AFTER_S);
  const [mbit, heard] = await Promise.all([rateOf(trial, server, streams), called, varyPath(trial)]);
  return { mbit, call: qualityOf(heard) };
}

async function besideNeighbour(trial: Trial, server: string): Promise<Measured> {
  const shares = [await compete(trial, server)];
  while (hasDeepQueue(trial.line) && shares.length < DEEP_QUEUE_TRIALS) {
    await untilQuiet(trial);
    shares.push(await compete(trial, server));
  }
  return medianResult(shares);
}

async function compete(trial: Trial, server: string): Promise<Measured> {
  const [mbit, neighbourMbit] = await Promise.all([
    rateOf(trial, server),
    rateOf(trial, SERVERS.cubic),
    varyPath(trial),
  ]);
  return { mbit, neighbourMbit };
}

async function rateOf({ testbed, seconds }: Trial, server: string, streams = 1): Promise<number> {
  return mbitOf(await download(testbed.world, "client", server, seconds, streams));
}

/** Changes the path during a download. Each contender meets the same changes. */
async function varyPath({ testbed, line, seconds }: Trial): Promise<void> {
  if (!line.halves && line.jitterMs === 0) return;
  const random = createRandom(1);
  for (let elapsedMs = 0; elapsedMs < seconds * 1000; elapsedMs += VARY_EVERY_MS) {
    const share = line.halves && elapsedMs >= (seconds * 1000) / 3 ? 0.5 : 1;
    testbed.change({
      roundTripMs: line.roundTripMs + random.between(0, line.jitterMs),
      downMbit: share * line.downMbit,
      upMbit: share * line.upMbit,
    });
    await sleep(VARY_EVERY_MS);
  }
}

async function tunedBbr(trial: Trial): Promise<Measured> {
  const set = (kind: "stock" | "tuned") =>
    Promise.all((["client", "server"] as const).map((host) => setBuffers(trial.testbed.world, host, kind)));
  await set("tuned");
  try {
    return await besideCall(trial, SERVERS.bbr, SERVERS.bbr);
  } finally {
    await set("stock");
  }
}

async function kcptun(trial: Trial): Promise<Measured> {
  const entry = "10.72.1.1";
  const ends = await startKcptun(trial.testbed.world, trial.line, {
    entry: { host: "a", listens: `${entry}:${PORT}` },
    exit: { host: "b", address: GATEWAYS.b },
    target: `${SERVERS.cubic}:${PORT}`,
  });
  try {
    return await besideCall(trial, entry, SERVERS.cubic);
  } finally {
    for (const end of ends) await end.end("SIGKILL");
  }
}

const QUIET_BYTES = 10_000;
const QUIET_TRIES = 30;

/** Restores the path's rate, and waits until the rest of the last download has crossed the path. */
async function untilQuiet({ testbed, line }: Trial): Promise<void> {
  testbed.change({});
  const received = async () =>
    Number(await testbed.world.inside("a", "cat", "/sys/class/net/wan0/statistics/rx_bytes"));
  for (let tries = 0; tries < QUIET_TRIES; tries += 1) {
    const before = await received();
    await sleep(line.roundTripMs + 400);
    if ((await received()) - before < QUIET_BYTES) return;
  }
  process.stderr.write(`${nameOf(line)}: the path is still busy, which disturbs the next download\n`);
}
