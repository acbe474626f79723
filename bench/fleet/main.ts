/** `npm run bench -- fleet [--replacements N] [--shared-only]`: ten processes of @arctic/host, beside serf, hypercore and the last release. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createSecret } from "@arctic/host";
import { parseFlags } from "@arctic/testkit/base/flags.ts";
import { BENCHMARKS } from "@arctic/testkit/commands/benchmarks.ts";
import { limited, median, report, row } from "../support/report.ts";
import { call, cpuMsOf, type Member, nextEvent, spreadMs, startMember } from "./members.ts";
import { measureSerf } from "./serf.ts";
import { sharedRows } from "./shared-rows.ts";

const SIZE = 10;
const ROUNDS = 3;
const SINGLE_WRITES = 11;
const BURST = 1_000;
/** A call to a member has a time limit. */
const CHURN_STEP = 20_000;
/** The medians of this many replacements stand for the tenth and for the last. */
const WINDOW = 15;
/** The limit leaves room for the noise between two runs. */
const AS_RELEASED = { atMost: 1, limit: 1.2 };
const RIVALS = join(import.meta.dirname, "../../build/rivals");
const HYPERCORE = "hypercore@11.39.5";

const { values } = parseFlags(BENCHMARKS.fleet);

/** Runs a job on members that have all met. `settingsOf` gets the first member, once there is one. */
async function withMembers<T>(
  settingsOf: (at: number, first: Member | undefined) => object,
  job: (members: readonly Member[]) => Promise<T>,
): Promise<T> {
  const members: Member[] = [];
  try {
    while (members.length < SIZE) members.push(await startMember(settingsOf(members.length, members[0])));
    while ((await call<number>(members[0] as Member, "links")) < SIZE - 1) await sleep(100);
    await sleep(5_000);
    return await job(members);
  } finally {
    for (const member of members) member.process.kill("SIGKILL");
  }
}

function withArctic<T>(job: (members: readonly Member[]) => Promise<T>, checkout?: string): Promise<T> {
  const settings = { system: "arctic", checkout, secret: createSecret(), victim: `n${SIZE - 1}` };
  return withMembers((at, first) => ({ ...settings, name: `n${at}`, seed: first?.address }), job);
}

async function repeated(times: number, job: () => Promise<number>): Promise<number[]> {
  const results: number[] = [];
  while (results.length < times) results.push(await job());
  return results;
}

/** The CPU time for each write and member, in microseconds. */
async function burstCost(members: readonly Member[], method: string): Promise<number> {
  const times = await repeated(ROUNDS, () => cpuMsOf(members, () => spreadMs(members, method, BURST)));
  return (1_000 * median(times)) / BURST / SIZE;
}

const startCost = (members: readonly Member[]): number => median(members.map(({ startCpuMs }) => startCpuMs));

async function measureArctic(members: readonly Member[]) {
  const spreads = await repeated(SINGLE_WRITES, () => sleep(500).then(() => spreadMs(members, "write", 1)));
  const readers = members.slice(1);
  const before = await bytesReadBy(readers);
  const burstUs = await burstCost(members, "write");
  await sleep(3_000);
  const readBytes = ((await bytesReadBy(readers)) - before) / (ROUNDS * BURST * readers.length);
  const recordBytes = await call<number>(members[0] as Member, "recordBytes");
  const batchUs = await burstCost(members, "batch");
  const notices = Promise.all(members.slice(0, -1).map((member) => nextEvent(member.process, "noticed")));
  const killedAt = performance.now();
  members.at(-1)?.process.kill("SIGKILL");
  await notices;
  const noticeMs = performance.now() - killedAt;
  return { spreadMs: median(spreads), noticeMs, readBytes, recordBytes, burstUs, batchUs, startMs: startCost(members) };
}

async function bytesReadBy(members: readonly Member[]): Promise<number> {
  const counts = await Promise.all(members.map((member) => call<number>(member, "bytesRead")));
  return counts.reduce((sum, bytes) => sum + bytes);
}

/** The kilobytes in both directions for a first copy of 10,000 records, and for 500 changes that a node has missed. */
async function measureCatchingUp() {
  const settings = { system: "arctic", secret: createSecret() };
  const writer = await startMember(settings);
  await call(writer, "batch", 10_000);
  const reader = await startMember({ ...settings, seed: writer.address });
  const settledKb = async (writes: number) => {
    while ((await call<number>(reader, "received")) < writes) await sleep(100);
    await sleep(3_000);
    return (await bytesReadBy([writer, reader])) / 1_000;
  };
  try {
    const fullKb = await settledKb(10_000);
    await call(reader, "disconnect");
    await call(writer, "change", 500);
    await call(reader, "reconnect");
    return { fullKb, changesKb: (await settledKb(10_500)) - fullKb };
  } finally {
    for (const member of [writer, reader]) member.process.kill("SIGKILL");
  }
}

/** The larger heap of a writer and a reader, after 300,000 and after 400,000 shared values that were deleted again. */
async function measureChurn() {
  const settings = { system: "arctic", secret: createSecret() };
  const writer = await startMember(settings);
  const members = [writer, await startMember({ ...settings, seed: writer.address })];
  const heapAfter = async (writes: number) => {
    for (let done = 0; done < writes; done += CHURN_STEP) await call(writer, "churn", CHURN_STEP);
    await sleep(2_000);
    return Math.max(...(await Promise.all(members.map((member) => call<number>(member, "heapMb")))));
  };
  try {
    return { earlyMb: await heapAfter(300_000), lateMb: await heapAfter(100_000) };
  } finally {
    for (const member of members) member.process.kill("SIGKILL");
  }
}

function replacementCosts(times: number, checkout?: string): Promise<number[]> {
  const replace = (members: readonly Member[]) => cpuMsOf(members, () => call(members[1] as Member, "replace"));
  return withArctic((members) => repeated(times, () => replace(members)), checkout);
}

function measureLargeStore() {
  const folder = mkdtempSync("/dev/shm/arctic-bench-fleet-");
  const args = [
    "--expose-gc",
    "--no-warnings",
    join(import.meta.dirname, "large.mjs"),
    join(folder, "store"),
    "100000",
  ];
  try {
    const [, ...runs] = Array.from({ length: 1 + ROUNDS }, () =>
      JSON.parse(execFileSync(process.execPath, args, { encoding: "utf8" })),
    );
    return { heapMb: median(runs.map(({ heapMb }) => heapMb)), stallMs: median(runs.map(({ stallMs }) => stallMs)) };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

async function measureHypercore() {
  if (!existsSync(join(RIVALS, "node_modules/hypercore")))
    execFileSync("npm", ["install", "--prefix", RIVALS, "--ignore-scripts", "--no-audit", HYPERCORE]);
  // Hypercore needs a folder. This file system is in memory, as Arctic's store is.
  const folder = mkdtempSync("/dev/shm/arctic-bench-fleet-");
  const settings = { system: "hypercore", rivals: RIVALS };
  return withMembers(
    (at, first) => ({ ...settings, folder: join(folder, `${at}`), seed: first?.address, key: first?.key }),
    async (members) => ({ burstUs: await burstCost(members, "write"), startMs: startCost(members) }),
  ).finally(() => rmSync(folder, { recursive: true, force: true }));
}

const checkout = process.env.ARCTIC_RELEASE_CHECKOUT;
const shared = await sharedRows(checkout);
if (values["shared-only"]) {
  report(shared);
  process.exit();
}
const ours = await withArctic(measureArctic);
const serf = await measureSerf(SIZE, SINGLE_WRITES);
const hypercore = await measureHypercore();
const released = await withArctic(measureArctic, checkout);
const releasedCosts = await replacementCosts(2 + WINDOW, checkout);
const costs = await replacementCosts(Number(values.replacements));
const churn = await measureChurn();
const { fullKb, changesKb } = await measureCatchingUp();
const large = measureLargeStore();
const early = median(costs.slice(2, 2 + WINDOW));
const late = median(costs.slice(-WINDOW));
report([
  row(`CPU time of replacement ${costs.length.toLocaleString("en-US")}`, "ms", late, "the 10th", early, {
    atMost: 1.5,
  }),
  row("CPU time of the 10th replacement", "ms", early, "the last release", median(releasedCosts.slice(2)), AS_RELEASED),
  row("a write reaches all nodes", "ms", ours.spreadMs, "serf", serf.spreadMs, { atMost: 0.3 }),
  row("all nodes notice a killed node", "ms", ours.noticeMs, "serf", serf.noticeMs, { atMost: 0.5 }),
  row("CPU time per write and node, in a burst", "µs", ours.burstUs, "hypercore", hypercore.burstUs, {
    atMost: 0.8,
    limit: 1.1,
  }),
  row("the same in a batch", "µs", ours.batchUs, "hypercore's burst", hypercore.burstUs, { atMost: 0.8, limit: 1.1 }),
  row("a burst, beside the last release", "µs", ours.burstUs, "the last release", released.burstUs, AS_RELEASED),
  row("a batch, beside the last release", "µs", ours.batchUs, "the last release", released.batchUs, AS_RELEASED),
  row("the heap after 400,000 deleted shared values", "MB", churn.lateMb, "after 300,000", churn.earlyMb, {
    atMost: 1.25,
  }),
  row("what a reader receives for each record", "bytes", ours.readBytes, "the record", ours.recordBytes, {
    atMost: 1.5,
  }),
  row("catching up on 500 of 10,000 records", "kB", changesKb, "a full copy", fullKb, { atMost: 0.15 }),
  limited("the heap with 100,000 records", "MB", large.heapMb, 130),
  limited("the longest stall while that store opens", "ms", large.stallMs, 100),
  row("start-up CPU time", "ms", ours.startMs, "hypercore", hypercore.startMs, { atMost: 1.5 }),
  ...shared,
]);
