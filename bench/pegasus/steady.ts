import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseFlags } from "@arctic/testkit/base/flags.ts";
import { namespaceNamed, pidsOf, residentMb } from "../dataplane/load.ts";
import { arcticTestbed, ECHO_PORT, NODE, program, type Testbed, withTestbeds } from "../dataplane/testbeds.ts";
import { limited, median, type Row, report, row } from "../support/report.ts";

/**
 * Checks that the data plane's memory does not grow during minutes of mixed load: bulk, new and idle connections, and
 * UDP.
 */

const { values } = parseFlags({ options: { minutes: { type: "string", default: "10" }, json: { type: "boolean" } } });
const SERVER = "10.71.3.2";
const STREAM = fileURLToPath(new URL("../../testkit/src/traffic/stream.ts", import.meta.url));
const EVERY_MS = 5_000;
/**
 * The allowed ratio of the median in the last third of the run to the median in the second third. A heap varies by
 * this much without a leak.
 */
const GROWTH_AT_MOST = 1.05;

/** Memory by type of process. A page that several processes share counts once for each process. */
const PROCESSES = {
  "two Pegasus workers": /pegasus-worker/,
  "data planes": /dataplane\/dist\/main/,
  "wireguard-go": /^wireguard-go/,
} as const;
type Process = keyof typeof PROCESSES;
const NAMES = Object.keys(PROCESSES) as Process[];

await withTestbeds(async (open) => {
  const { world } = await open(arcticTestbed(1));
  const endsAt = performance.now() + Number(values.minutes) * 60_000;
  const samples: Record<Process, number>[] = [];
  await world.start("server", ...NODE, STREAM, "serve").waitFor(/listening/);
  world.start("client", ...NODE, program("traffic"), "idle", SERVER, String(ECHO_PORT), "500");
  const client = (...argv: string[]) => world.inside("client", ...argv);
  const traffic = (role: string, amount: string) =>
    client(...NODE, program("traffic"), role, SERVER, String(ECHO_PORT), amount);
  const rounds = [
    () => client("iperf3", "-c", SERVER, "-t", "5", "-J"),
    () => client("iperf3", "-c", SERVER, "-t", "5", "-R", "-P", "4", "-J"),
    () => traffic("connections", "5"),
    () => client(...NODE, STREAM, "measure", SERVER, "up", "5", "2", "40"),
    () => traffic("latency", "3000"),
  ];
  let failed = 0;
  const load = (async () => {
    for (let at = 0; performance.now() < endsAt; at += 1)
      await rounds[at % rounds.length]?.().catch((error: unknown) => {
        failed += 1;
        process.stderr.write(`${String(error).slice(0, 300)}\n`);
      });
  })();
  while (performance.now() < endsAt) {
    await sleep(EVERY_MS);
    samples.push(memoryOf(world));
    process.stderr.write(`${JSON.stringify(samples.at(-1))}\n`);
  }
  await load;
  const growths = NAMES.map((name) => growth(name, samples));
  report([...growths, limited("failed rounds", "", failed, 0)]);
});

function memoryOf(world: Testbed["world"]): Record<Process, number> {
  const pids = (pattern: RegExp) =>
    (["a", "b"] as const).flatMap((host) => pidsOf(namespaceNamed(world.name(host)), pattern));
  const of = (name: Process): number => Math.round(residentMb(pids(PROCESSES[name])));
  return {
    "two Pegasus workers": of("two Pegasus workers"),
    "data planes": of("data planes"),
    "wireguard-go": of("wireguard-go"),
  };
}

function growth(name: Process, samples: readonly Record<Process, number>[]): Row {
  const third = Math.floor(samples.length / 3);
  const middle = (from: number, to: number): number => median(samples.slice(from, to).map((one) => one[name]));
  const before = middle(third, 2 * third);
  const last = middle(2 * third, samples.length);
  return row(name, "MB", last, "second third", before, { atMost: GROWTH_AT_MOST });
}
