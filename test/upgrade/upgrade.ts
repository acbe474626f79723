import { join } from "node:path";
import { fileURLToPath } from "node:url";
import {
  type Arctic,
  arcticIn,
  type HostSpec,
  hostDirectory,
  startAgent,
  startDataplane,
  waitUntilAlive,
  within,
} from "../../examples/quickstart/cluster.ts";
import { run as command } from "../../examples/quickstart/host/command.ts";
import { addresses, buildWorld, hosts, type World } from "../../examples/quickstart/host/world.ts";
import { checkout, type Run } from "../../examples/quickstart/run.ts";
import { poll, servicesAt, waitUntilActive, waitUntilConverged } from "../../examples/quickstart/state.ts";
import { makeCluster, specsIn } from "../../examples/quickstart/steps.ts";
import { download, downloadTransparently, echo, startServer } from "../../examples/quickstart/traffic.ts";
import type { Checks } from "../../examples/quickstart/view/result.ts";
import { type Child, startChild } from "../../packages/dataplane/test/system/support/world.ts";

/** Forms a cluster with a release's programs, and replaces them host by host, as a package upgrade does. */

const FLOWS = fileURLToPath(new URL("../chaos/steady-flows.ts", import.meta.url));
const PORT = "9700";
const FLOWS_EACH = "10";
const GATEWAYS = ["alpha", "gamma"] as const;
const LIMIT_MS = 60_000;

/** All that a data plane writes into the host's namespace, without the numbers that differ between two starts. */
const KERNEL_STATE = `nft -s -t list ruleset; ip xfrm policy; ip -brief link | cut -d' ' -f1 | cut -d@ -f1
for family in -4 -6; do ip $family rule; ip $family route show table all | grep -v fe80::.*proto.kernel; done
cd /proc/sys/net; grep -rs . ipv4/conf ipv6/conf ipv4/tcp_migrate_req ipv4/tcp_mtu_probing; true`;

interface Cluster {
  readonly run: Run;
  readonly world: World;
  readonly arctic: Arctic;
}

export async function upgradeCluster(run: Run, checks: Checks, release: string, first: string): Promise<void> {
  const world = await buildWorld(run.inventory, run.id);
  // The quickstart's firewall is written for the veth, which 0.2 does not have.
  for (const host of GATEWAYS) await command(within(world.namespaceByPlace[host], ["nft", "flush", "ruleset"]));
  await startServer(run, world);
  const specs = specsIn(world).sort((a, b) => Number(b.name === first) - Number(a.name === first));
  const arctic = arcticIn(run, world.namespaceByPlace.backbone, release);
  const cluster = { run, world, arctic };
  const released = specs.map((spec) => ({ ...spec, programs: release }));
  await makeCluster(run, checks, released, arctic);
  await inPlace(world, "server", "serve", PORT).waitFor(/listening/);
  const holders: Child[] = [];
  for (const spec of specs) {
    for (const server of [addresses.server, addresses.serverSecond])
      holders.push(inPlace(world, "client", "hold", server, PORT, FLOWS_EACH));
    await Promise.all(holders.map((holder) => holder.waitFor(/holding/)));
    await checks.need(`${spec.name} is upgraded, and the cluster carries traffic and takes changes`, [], async () => {
      await stop(run, spec);
      await start(cluster, spec);
      await expectWorking(cluster, spec);
      return undefined;
    });
  }
  await checks.need("the connections that were open during the upgrades lost no byte", [], () => expectWhole(holders));
  for (const spec of specs.filter(({ name }) => name !== "beta"))
    await checks.need(`the kernel of ${spec.name} is as after a first start`, [], () => expectFresh(cluster, spec));
}

function inPlace(world: World, place: "client" | "server", ...args: string[]): Child {
  const [program = "", ...rest] = within(world.namespaceByPlace[place], [process.execPath, FLOWS, ...args]);
  return startChild(program, rest);
}

async function stop(run: Run, { name }: HostSpec): Promise<void> {
  for (const running of run.processes.filter((one) => one.name.startsWith(`${name}-`))) await running.stop(20_000);
}

async function start({ run, arctic }: Cluster, spec: HostSpec): Promise<void> {
  startDataplane(run, spec);
  await waitUntilAlive(run, spec, startAgent(run, spec));
  await waitUntilConverged(arctic, hosts, LIMIT_MS);
  await waitUntilActive(arctic, ["server-lan", "own-address"], GATEWAYS, LIMIT_MS);
}

/** New traffic of each kind passes, and a record of this host reaches all others. The release's command asks. */
async function expectWorking({ run, world, arctic }: Cluster, { name }: HostSpec): Promise<void> {
  for (const server of [addresses.server, addresses.serverV6]) {
    await download(run, world, server, 1_000_000);
    await poll(LIMIT_MS, () => echo(run, world, server, 3).then(() => undefined, String));
  }
  await downloadTransparently(run, world, addresses.serverSecond, 1_000_000);
  const ends = ["--source-peer", name, "--target-peer", name === "beta" ? "gamma" : "beta"];
  await arctic.text("services", "create", "--name", `by-${name}`, ...ends, "--dest-cidr", "10.99.0.0/24");
  for (const host of hosts)
    await poll(LIMIT_MS, async () =>
      (await servicesAt(arctic, host)).some((one) => one.name === `by-${name}`)
        ? undefined
        : `${host} lacks by-${name}`,
    );
  await arctic.text("services", "delete", `by-${name}`, "--yes");
}

async function expectWhole(holders: readonly Child[]): Promise<string> {
  for (const holder of holders) holder.process.stdin?.write("\n");
  const totals = await Promise.all(holders.map((holder) => holder.waitFor(/totals .*\n/, 2 * LIMIT_MS)));
  if (totals.some((text) => /[1-9]/.test(text))) throw new Error(totals.join(""));
  return `${holders.length * Number(FLOWS_EACH)} connections`;
}

/** Compares the upgraded host with the same host after a cleanup and a new start. */
async function expectFresh(cluster: Cluster, spec: HostSpec): Promise<undefined> {
  const read = async () => new Set((await command(within(spec.namespace, ["sh", "-c", KERNEL_STATE]))).split("\n"));
  await poll(LIMIT_MS, async () =>
    [...(await read())].some((line) => line.includes("former_workers")) ? "former workers still run" : undefined,
  );
  const upgraded = await read();
  await stop(cluster.run, spec);
  const folder = hostDirectory(cluster.run, spec.name);
  const flags = ["--state-dir", join(folder, "dataplane"), "--control-socket", join(folder, "dataplane.sock")];
  const program = join(checkout, "packages/dataplane/dist/main.js");
  await command(within(spec.namespace, [process.execPath, program, "--cleanup", ...flags]));
  await start(cluster, spec);
  const fresh = await read();
  const differences = [
    ...[...upgraded].filter((line) => !fresh.has(line)).map((line) => `left over: ${line}`),
    ...[...fresh].filter((line) => !upgraded.has(line)).map((line) => `missing: ${line}`),
  ];
  if (differences.length > 0) throw new Error(differences.join("\n"));
}
