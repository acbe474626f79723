/** Measures what idle TCP connections cost the two gateways of a testbed. */
import { readdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { loadNow, namespaceNamed, pidsOf, residentMb, secondsBetween, watchLoad } from "../dataplane/load.ts";
import { SERVER } from "../dataplane/tcp-contenders.ts";
import { ECHO_PORT, NODE, namespacesOf, program, type Testbed } from "../dataplane/testbeds.ts";

export interface IdleCost {
  /** Derived from the growth of one worker's resident memory. */
  readonly flowsPerMb: number;
  /** The CPU use of all processes on both gateways, in percent of one CPU. */
  readonly cpuPercent: number;
  /** The CPU use of the whole machine, including the kernel's timers and other programs. */
  readonly machineCpuPercent: number;
}

/** Throws unless Pegasus holds every flow, and every flow still answers afterwards. */
export async function measureIdleFlows(testbed: Testbed, flows: number, seconds: number): Promise<IdleCost> {
  const { world } = testbed;
  const settle = (): Promise<void> => sleep((seconds / 10) * 1000);
  const workers = testbed.relays();
  await settle();
  const emptyMb = residentMb(workers);
  const holder = world.start("client", ...NODE, program("traffic"), "idle", SERVER, `${ECHO_PORT}`, `${flows}`);
  await holder.waitFor(/held/);
  await settle();

  const namespaces = new Set(namespacesOf(testbed));
  const processes = (["a", "b"] as const).flatMap((host) => pidsOf(namespaceNamed(world.name(host)), /./));
  const before = loadNow(namespaces);
  const busyCpus = watchLoad();
  await sleep(seconds * 1000);
  const after = loadNow(namespaces);
  const elapsedMs = after.atMs - before.atMs;
  const cost = {
    flowsPerMb: flows / ((residentMb(workers) - emptyMb) / workers.length),
    cpuPercent: (100 * secondsBetween(before, after, processes)) / (elapsedMs / 1000),
    machineCpuPercent: 100 * busyCpus(),
  };

  const descriptors = Math.min(...workers.map((pid) => readdirSync(`/proc/${pid}/fd`).length));
  if (descriptors < flows) throw new Error(`a worker has only ${descriptors} descriptors for ${flows} flows`);
  holder.process.stdin?.write("\n");
  const answered = Number.parseInt((await holder.waitFor(/(?<=answered )\d+\n/)).trim(), 10);
  if (answered < flows) throw new Error(`only ${answered} of ${flows} idle flows answer`);
  return cost;
}
