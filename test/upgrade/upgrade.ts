import { readFileSync } from "node:fs";
import { join } from "node:path";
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
import { checkout, logPath, type Run } from "../../examples/quickstart/run.ts";
import { poll, servicesAt } from "../../examples/quickstart/state.ts";
import { specsIn } from "../../examples/quickstart/steps.ts";
import { download, downloadTransparently, echo, startServer } from "../../examples/quickstart/traffic.ts";
import type { Checks } from "../../examples/quickstart/view/result.ts";
import { STAGES } from "../../packages/dataplane/src/gateway/ruleset/stages.ts";
import { connectPhone, expectDeletionsBesideRelease, expectDeviceBesideRelease, expectPhoneWorking } from "./device.ts";
import { expectFieldsBesideRelease } from "./fields.ts";
import { HeldConnections } from "./held-connections.ts";
import { Laptop } from "./laptop.ts";
import { expectMonitoringBesideRelease } from "./monitoring.ts";
import { Networks } from "./networks.ts";
import { expectEnrolmentBesideRelease, SIGN_IN_SETTINGS } from "./people.ts";
import { formCluster, licenseRootsOf, waitUntilSettled } from "./released-cluster.ts";

/** Forms a cluster with a release's programs, and replaces them host by host, as a package upgrade does. */

const HELD_EACH = 10;
const GATEWAYS = ["alpha", "gamma"] as const;
const LIMIT_MS = 60_000;

/**
 * Prints everything that a data plane writes into the host's namespace, without the numbers that differ between two
 * starts, and the chains of the inner namespace `$1`. Each line of the ruleset names its table and chain, so that
 * identical rules in different chains can be told apart.
 */
const KERNEL_STATE = `nft -s -t list ruleset | awk '/^table / { table = $3; chain = "" } /^\\tchain / { chain = $2 } NF > 1 { print table, chain ":", $0 }'
nsenter --net="$1" nft list chains | sed -n 's/^\\tchain /inner chain /p'
ip xfrm policy; ip -brief link | cut -d' ' -f1 | cut -d@ -f1
for family in -4 -6; do ip $family rule; ip $family route show table all | grep -v fe80::.*proto.kernel; done
cd /proc/sys/net; grep -rs . ipv4/conf ipv6/conf ipv4/tcp_migrate_req ipv4/tcp_mtu_probing ipv4/ip_local_reserved_ports; true`;

type Program = "dataplane" | "agent";
const BOTH: readonly Program[] = ["dataplane", "agent"];

interface Cluster {
  readonly run: Run;
  readonly world: World;
  /** The release's CLI. */
  readonly arctic: Arctic;
  readonly held: HeldConnections;
  /** Absent if the release has no networks. */
  readonly networks: Networks | undefined;
  /** A device that stays connected throughout. Absent if the release has no devices. */
  readonly phone: Laptop | undefined;
}

/** One step of the upgrade replaces these programs of a host. */
interface Step {
  readonly spec: HostSpec;
  readonly programs: readonly Program[];
  /** The state after the step. */
  readonly name: string;
}

export async function upgradeCluster(run: Run, checks: Checks, release: string, first: string): Promise<void> {
  const world = await buildWorld(run.inventory, run.id);
  // The quickstart's firewall is written for the veth, which 0.2 does not have.
  for (const host of GATEWAYS) await command(within(world.namespaceByPlace[host], ["nft", "flush", "ruleset"]));
  await startServer(run, world);
  const specs = specsIn(world)
    .map((spec) => ({ ...spec, licenseRoots: licenseRootsOf(run), settings: SIGN_IN_SETTINGS }))
    .sort((a, b) => Number(b.name === first) - Number(a.name === first));
  const arctic = arcticIn(run, world.namespaceByPlace.backbone, release);
  const held = new HeldConnections();
  const networks = isAtLeast(release, "0.3") ? new Networks(run, world) : undefined;
  const phone = isAtLeast(release, "0.4") ? await Laptop.plugIn(run, world, "phone", first, 76) : undefined;
  const cluster = { run, world, arctic, held, networks, phone };
  await networks?.build();
  const released = specs.map((spec) => ({ ...spec, programs: release }));
  await formCluster(run, checks, released, arctic);
  await held.serve(world.namespaceByPlace.server);
  if (networks !== undefined) await checks.need("its networks carry traffic", [], () => networks.start(arctic, held));
  if (phone !== undefined)
    await checks.need(`a device at ${first} reaches the networks`, [], () =>
      connectPhone(phone, arctic, specs[0] as HostSpec),
    );

  const withOldAgent = new Set<HostSpec>(specs);
  for (const step of networks === undefined ? specs.map(wholeHost) : specs.flatMap(programByProgram)) {
    const logs = BOTH.map((program) => `${step.spec.name}-${program}`);
    await checks.need(`${step.name}: the cluster carries traffic and takes changes`, logs, () =>
      upgrade(cluster, step),
    );
    if (step.programs.includes("agent")) withOldAgent.delete(step.spec);
    const old = [...withOldAgent].at(-1);
    const upgraded = specs.findLast((spec) => !withOldAgent.has(spec));
    if (networks !== undefined && old !== undefined) await changeRule(cluster, checks, networks, old, upgraded);
    const isOnlyFirstUpgraded = step.spec === specs[0] && step.programs.includes("agent");
    if (networks !== undefined && old !== undefined && isOnlyFirstUpgraded) {
      await changeDevices(cluster, checks, old, step.spec);
      if (!isAtLeast(release, "0.5"))
        await checks.need(`the monitoring commands work, and say that ${old.name} is too old to answer`, logs, () =>
          expectMonitoringBesideRelease({ ...cluster, old, upgraded: step.spec }),
        );
      if (!isAtLeast(release, "0.6"))
        await checks.need(`old ${old.name} gets a change set, and ignores descriptions and expiring rules`, logs, () =>
          expectFieldsBesideRelease({ ...cluster, old, upgraded: step.spec }),
        );
    }
  }
  await phone?.disconnect();

  await checks.need("the connections that were open during the upgrades lost no byte", [], () => held.expectWhole());
  if (networks !== undefined)
    await checks.need("UDP and ping went on, the closed port stayed closed, and nothing was in the clear", [], () =>
      networks.end(),
    );
  for (const spec of specs.filter(({ name }) => name !== "beta" || networks !== undefined))
    await checks.need(`the kernel of ${spec.name} has no old chain, and is as after a first start`, [], () =>
      expectFresh(cluster, spec),
    );
}

function isAtLeast(release: string, wanted: string): boolean {
  const { version } = JSON.parse(readFileSync(join(release, "packages/agent/package.json"), "utf8"));
  return version.localeCompare(wanted, "en", { numeric: true }) >= 0;
}

function wholeHost(spec: HostSpec): Step {
  return { spec, programs: BOTH, name: `${spec.name} is upgraded` };
}

/** The first host begins with its data plane, as the package does. The others begin with their agents. */
function programByProgram(spec: HostSpec, at: number): Step[] {
  const [early, late] = at === 0 ? (["dataplane", "agent"] as const) : (["agent", "dataplane"] as const);
  const mixed = early === "agent" ? "a new agent and the old data plane" : "a new data plane and the old agent";
  return [
    { spec, programs: [early], name: `${spec.name} has ${mixed}` },
    { ...wholeHost(spec), programs: [late] },
  ];
}

/** Opens more long-lived connections, replaces the programs, and checks all traffic. */
async function upgrade(cluster: Cluster, { spec, programs, name }: Step): Promise<undefined> {
  const { run, world, held, networks, phone } = cluster;
  const when = `opened before "${name}"`;
  for (const server of [addresses.server, addresses.serverSecond])
    await held.open(`client to ${server}, ${when}`, world.namespaceByPlace.client, server, HELD_EACH);
  await networks?.hold(held, when);
  await stop(run, spec, programs);
  await start(cluster, spec, programs);
  await networks?.expectWorking();
  if (phone !== undefined) await expectPhoneWorking(phone);
  await expectWorking(cluster, spec);
  held.expectOpen();
}

/**
 * Opens a port through an old agent with the old CLI. Closes the port with the new CLI, through a new
 * agent if there is one.
 */
function changeRule(cluster: Cluster, checks: Checks, networks: Networks, old: HostSpec, upgraded?: HostSpec) {
  const { run, world, arctic, held } = cluster;
  const closer = upgraded === undefined ? `old ${old.name}` : `new ${upgraded.name}`;
  return checks.need(`a rule opens a port at old ${old.name}, and closes it at ${closer}`, [], async () => {
    await networks.switchPort(arctic, old.address, "open");
    await networks.switchPort(arcticIn(run, world.namespaceByPlace.backbone), (upgraded ?? old).address, "closed");
    await networks.expectWorking();
    held.expectOpen();
    return undefined;
  });
}

async function changeDevices(cluster: Cluster, checks: Checks, old: HostSpec, upgraded: HostSpec): Promise<void> {
  const mixed = { ...cluster, old, upgraded };
  const logs = [old, upgraded].flatMap(({ name }) => BOTH.map((program) => `${name}-${program}`));
  await checks.need(`a device at ${upgraded.name} reaches old ${old.name} as its rule allows`, logs, () =>
    expectDeviceBesideRelease(mixed),
  );
  await checks.need(`old ${old.name} refuses an enrolled device, and the status names it`, logs, () =>
    expectEnrolmentBesideRelease(mixed),
  );
  if (cluster.phone === undefined) return;
  const title = `old ${old.name} enforces deletions at ${upgraded.name}, and the old CLI creates a device and a rule again`;
  await checks.need(title, logs, () => expectDeletionsBesideRelease(mixed));
}

async function stop(run: Run, { name }: HostSpec, programs = BOTH): Promise<void> {
  for (const program of programs)
    for (const running of run.processes.filter((one) => one.name === `${name}-${program}`)) await running.stop(20_000);
}

async function start({ run, arctic }: Cluster, spec: HostSpec, programs = BOTH): Promise<void> {
  if (programs.includes("dataplane")) {
    const starts = (log: string) => readFileSync(log, "utf8").split("dataplane_started").length;
    const log = logPath(run, `${spec.name}-dataplane`);
    const before = starts(log);
    startDataplane(run, spec);
    await poll(LIMIT_MS, async () => (starts(log) > before ? undefined : "the data plane has not started"));
  }
  if (programs.includes("agent")) await waitUntilAlive(run, spec, startAgent(run, spec));
  await waitUntilSettled(arctic);
}

/**
 * Checks, using the release's CLI, that new traffic of each kind passes and that a record from this host
 * reaches all other hosts.
 */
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

function isBaseChainOutsideStages(line: string): boolean {
  const [, chain] = /^arctic(?:_way_back)? (\w+):\s+type \w+ hook /.exec(line) ?? [];
  return chain !== undefined && !STAGES.some(({ name }) => name === chain);
}

/** Compares the upgraded host with the same host after a cleanup and a new start. */
async function expectFresh(cluster: Cluster, spec: HostSpec): Promise<undefined> {
  const folder = hostDirectory(cluster.run, spec.name);
  const script = ["sh", "-c", KERNEL_STATE, "sh", join(folder, "dataplane/namespace")];
  const read = async () => new Set((await command(within(spec.namespace, script))).split("\n"));
  await poll(LIMIT_MS, async () =>
    [...(await read())].some((line) => line.includes("former_workers")) ? "former workers still run" : undefined,
  );
  const upgraded = await read();
  if (![...upgraded].some((line) => line.startsWith("inner chain "))) throw new Error("the inner table was not listed");
  const strays = [...upgraded].filter(isBaseChainOutsideStages);
  if (strays.length > 0) throw new Error(`base chains of the release are left:\n${strays.join("\n")}`);
  await stop(cluster.run, spec);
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
