import type { Target } from "../support/report.ts";
import { loadNow, secondsBetween } from "./load.ts";
import { type Contender, medianRow, type Round } from "./rounds.ts";
import { ECHO_PORT, NODE, namespacesOf, program, type Testbed } from "./testbeds.ts";

/** Measures TCP from a testbed's client to its server, and builds the rows that compare two testbeds. */

export const SERVER = "10.71.3.2";

interface Bulk {
  readonly gbps: number;
  readonly cpuPerGb: number;
}

/** Runs one stream for two seconds. The relay's counters must show at least the bytes that arrived. */
export function bulkContender(testbed: Testbed): Contender<Bulk> {
  return {
    name: testbed.name,
    measure: async () => {
      const namespaces = new Set(namespacesOf(testbed));
      const relays = testbed.relays();
      if (relays.length === 0 && testbed.name !== "direct") throw new Error(`${testbed.name} has no running relay`);
      const carried = await testbed.carried();
      const before = loadNow(namespaces);
      const { bytes, gbps } = await iperf(testbed);
      const cpu = secondsBetween(before, loadNow(namespaces), relays);
      const now = await testbed.carried();
      if (carried !== undefined && now !== undefined && now - carried < bytes)
        throw new Error(`${bytes} bytes arrived, but ${testbed.name} carried ${now - carried}`);
      return { gbps, cpuPerGb: cpu / (bytes / 1e9) };
    },
  };
}

async function iperf({ world }: Testbed): Promise<{ bytes: number; gbps: number }> {
  const { end } = JSON.parse(await world.inside("client", "iperf3", "-c", SERVER, "-t", "2", "-J"));
  return { bytes: end.sum_received.bytes, gbps: end.sum_received.bits_per_second / 1e9 };
}

interface ConnectionRate {
  readonly perSecond: number;
  /** The share of the bytes that the relay has counted, or NaN if it has no counters. */
  readonly carriedPercent: number;
}

/** Opens connections for two seconds, to a server that has been idle. */
export function connectionContender(testbed: Testbed): Contender<ConnectionRate> {
  return contenderOf(testbed, "connections");
}

/** Opens connections for three seconds, and measures the last two. */
export function busyServerContender(testbed: Testbed): Contender<ConnectionRate> {
  return contenderOf(testbed, "busy-connections");
}

function contenderOf(testbed: Testbed, role: string): Contender<ConnectionRate> {
  return {
    name: testbed.name,
    measure: async () => {
      const before = (await testbed.carried()) ?? Number.NaN;
      const result = JSON.parse(await traffic(testbed, role, "2"));
      if (result.failed > result.perSecond / 100)
        throw new Error(`${result.failed} connections through ${testbed.name} failed`);
      const carried = ((await testbed.carried()) ?? Number.NaN) - before;
      return { perSecond: result.perSecond, carriedPercent: (100 * carried) / result.bytes };
    },
  };
}

export interface Requests {
  readonly perSecond: number;
  /** The relays' CPU time for each request. */
  readonly cpuMicroseconds: number;
}

/** Counts answered requests for a few seconds. programs/traffic.ts describes the roles. */
export const requestContender =
  (role: "requests" | "sparse" | "datagrams") =>
  (testbed: Testbed): Contender<Requests> => ({
    name: testbed.name,
    measure: async () => {
      const seconds = role === "sparse" ? 4 : 2;
      const namespaces = new Set(namespacesOf(testbed));
      const relays = testbed.relays();
      const before = loadNow(namespaces);
      const { answered } = JSON.parse(await traffic(testbed, role, String(seconds)));
      const cpu = secondsBetween(before, loadNow(namespaces), relays);
      return { perSecond: answered / seconds, cpuMicroseconds: (cpu * 1e6) / answered };
    },
  });

/** Runs each contender without counting the result, so that its code is compiled and its pools are filled. */
export async function warmed<T>(contenders: readonly Contender<T>[]): Promise<readonly Contender<T>[]> {
  for (const contender of [...contenders, ...contenders]) await contender.measure();
  return contenders;
}

export const traffic = ({ world }: Testbed, role: string, amount: string): Promise<string> =>
  world.inside("client", ...NODE, program("traffic"), role, SERVER, String(ECHO_PORT), amount);

export const bulkRow = (name: string, rounds: readonly Round<Bulk>[], ours: Testbed, rival: Testbed, target: Target) =>
  medianRow({ name, unit: "Gbit/s", rounds, ours: ours.name, rival: rival.name, of: ({ gbps }) => gbps, target });
/** This row has no target. The CPU time per byte explains the throughput. */
export const cpuRow = (name: string, rounds: readonly Round<Bulk>[], ours: Testbed, rival: Testbed) =>
  medianRow({
    name,
    unit: "CPU-s/GB",
    rounds,
    ours: ours.name,
    rival: rival.name,
    of: ({ cpuPerGb }) => cpuPerGb,
    target: { atLeast: 0 },
  });
export const connectionRow = (
  name: string,
  rounds: readonly Round<{ perSecond: number }>[],
  ours: Testbed,
  rival: Testbed,
  atLeast: number,
  limit = atLeast,
) =>
  medianRow({
    name,
    unit: "conn/s",
    rounds,
    ours: ours.name,
    rival: rival.name,
    of: ({ perSecond }) => perSecond,
    target: { atLeast, limit },
  });
