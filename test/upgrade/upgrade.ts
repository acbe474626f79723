import assert from "node:assert/strict";
import { join } from "node:path";
import { poll } from "@arctic/testkit/base/poll.ts";
import { programArguments } from "@arctic/testkit/base/programs.ts";
import { PROGRAMS, type Program, type Cluster as Programs } from "@arctic/testkit/cluster/cluster.ts";
import { type Arctic, arcticOn, servicesAt } from "@arctic/testkit/cluster/operator.ts";
import { ADDRESSES, GATEWAYS, type Gateway } from "@arctic/testkit/hosts/backbone.ts";
import type { World } from "@arctic/testkit/hosts/world.ts";
import { type Download, serveDownloads } from "@arctic/testkit/traffic/seeded-downloads.ts";
import { KEPT_STAGES, STAGES } from "../../packages/dataplane/src/plan/gateway/ruleset/stages.ts";
import type { Checks } from "./checks.ts";
import { connectPhone, expectDeletionsBesideRelease, expectDeviceBesideRelease, expectPhoneWorking } from "./device.ts";
import { HeldConnections } from "./held-connections.ts";
import { Laptop } from "./laptop.ts";
import { Networks } from "./networks.ts";
import { enrolAtRelease } from "./people.ts";
import { formCluster, HOSTS, type Host, waitUntilSettled } from "./released-cluster.ts";

/** Forms a cluster with a release's programs, and replaces them host by host, as a package upgrade does. */

const HELD_EACH = 10;
const STOP_MS = 20_000;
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

interface Cluster {
  readonly world: World<string>;
  readonly processes: Programs<Gateway>;
  readonly download: Download;
  /** The release's CLI. */
  readonly arctic: Arctic;
  readonly held: HeldConnections;
  readonly networks: Networks;
  /** A device that stays connected throughout. */
  readonly phone: Laptop;
}

/** One step of the upgrade replaces these programs of a host. */
interface Step {
  readonly spec: Host;
  readonly programs: readonly Program[];
  /** The state after the step. */
  readonly name: string;
}

export async function upgradeCluster(
  world: World<string>,
  processes: Programs<Gateway>,
  checks: Checks,
  release: string,
  first: Gateway,
): Promise<void> {
  const download = await serveDownloads(world);
  const specs = HOSTS.toSorted((a, b) => Number(b.name === first) - Number(a.name === first));
  const arctic = arcticOn(world, "backbone", release);
  const held = new HeldConnections(world);
  const networks = new Networks(world);
  const phone = await Laptop.plugIn(world, "phone", first, 76);
  const cluster = { world, processes, arctic, download, held, networks, phone };
  await networks.build();
  await checks.need("the release forms a cluster with two services", () =>
    formCluster(world, processes, release, arctic),
  );
  await held.serve("server");
  await checks.need("its networks carry traffic", () => networks.start(arctic, held));
  await checks.need(`a device at ${first} reaches the networks`, () => connectPhone(phone, arctic, specs[0] as Host));

  const expectEnrolled = await enrolAtRelease(world, arctic, specs[0] as Host);

  const withOldAgent = new Set<Host>(specs);
  for (const step of specs.flatMap(programByProgram)) {
    await checks.need(`${step.name}: the cluster carries traffic and takes changes`, () => upgrade(cluster, step));
    if (step.programs.includes("arctic-agent")) withOldAgent.delete(step.spec);
    const old = [...withOldAgent].at(-1);
    const upgraded = specs.findLast((spec) => !withOldAgent.has(spec));
    if (old === undefined) continue;
    await changeRule(cluster, checks, old, upgraded);
    if (step.spec === specs[0] && step.programs.includes("arctic-agent"))
      await changeDevices(cluster, checks, old, step.spec);
  }
  await phone.disconnect();
  await checks.need("a person's file and lease from the release still work", expectEnrolled);

  await checks.need("the connections that were open during the upgrades lost no byte", () => held.expectWhole());
  await checks.need("UDP and ping went on, the closed port stayed closed, and nothing was in the clear", () =>
    networks.end(),
  );
  for (const spec of specs)
    await checks.need(`the kernel of ${spec.name} has no old chain, and is as after a first start`, () =>
      expectFresh(cluster, spec),
    );
}

/** The first host begins with its data plane, as the package does. The others begin with their agents. */
function programByProgram(spec: Host, at: number): Step[] {
  const [early, late] =
    at === 0 ? (["arctic-dataplane", "arctic-agent"] as const) : (["arctic-agent", "arctic-dataplane"] as const);
  const mixed = early === "arctic-agent" ? "a new agent and the old data plane" : "a new data plane and the old agent";
  return [
    { spec, programs: [early], name: `${spec.name} has ${mixed}` },
    { spec, programs: [late], name: `${spec.name} is upgraded` },
  ];
}

/** Opens more long-lived connections, replaces the programs, and checks all traffic. */
async function upgrade(cluster: Cluster, { spec, programs, name }: Step): Promise<undefined> {
  const { held, networks, phone } = cluster;
  const when = `opened before "${name}"`;
  for (const server of [ADDRESSES.server, ADDRESSES.serverSecond])
    await held.open(`client to ${server}, ${when}`, "client", server, HELD_EACH);
  await networks.hold(held, when);
  await stop(cluster, spec, programs);
  await start(cluster, spec, programs);
  await networks.expectWorking();
  await expectPhoneWorking(phone);
  await expectWorking(cluster, spec);
  held.expectOpen();
}

/** Opens a port through an old agent with the old CLI. Closes it with the new CLI through a new agent, if there is one. */
function changeRule({ world, arctic, held, networks }: Cluster, checks: Checks, old: Host, upgraded?: Host) {
  const closer = upgraded === undefined ? `old ${old.name}` : `new ${upgraded.name}`;
  return checks.need(`a rule opens a port at old ${old.name}, and closes it at ${closer}`, async () => {
    await networks.switchPort(arctic, old.address, "open");
    await networks.switchPort(upgraded ? arcticOn(world, "backbone") : arctic, (upgraded ?? old).address, "closed");
    await networks.expectWorking();
    held.expectOpen();
    return undefined;
  });
}

async function changeDevices(cluster: Cluster, checks: Checks, old: Host, upgraded: Host): Promise<void> {
  const mixed = { ...cluster, old, upgraded };
  await checks.need(`a device at ${upgraded.name} reaches old ${old.name} as its rule allows`, () =>
    expectDeviceBesideRelease(mixed),
  );
  const title = `old ${old.name} enforces deletions at ${upgraded.name}, and the old CLI creates a device and a rule again`;
  await checks.need(title, () => expectDeletionsBesideRelease(mixed));
}

async function stop({ processes }: Cluster, { name }: Host, programs = PROGRAMS): Promise<void> {
  for (const program of programs) await processes.process(name, program).end("SIGTERM", STOP_MS);
}

async function start({ processes, arctic }: Cluster, { name }: Host, programs = PROGRAMS): Promise<void> {
  for (const program of programs) await processes.start(name, program);
  await waitUntilSettled(arctic);
}

/**
 * Checks, using the release's CLI, that new traffic of each kind passes and that a record from this host
 * reaches all other hosts.
 */
async function expectWorking({ world, arctic, download }: Cluster, { name }: Host): Promise<void> {
  for (const server of [ADDRESSES.server, ADDRESSES.serverV6]) {
    await download(server, 1_000_000);
    const ping = ["ping", "-n", "-c", "3", "-i", "0.2", "-w", "15", server];
    await poll(LIMIT_MS, () => world.inside("client", ...ping).then(() => undefined, String));
  }
  assert.equal(await download(ADDRESSES.serverSecond, 1_000_000), ADDRESSES.clientSecond);
  const ends = ["--source-peer", name, "--target-peer", name === "beta" ? "gamma" : "beta"];
  await arctic.text("services", "create", "--name", `by-${name}`, ...ends, "--dest-cidr", "10.99.0.0/24");
  for (const host of GATEWAYS)
    await poll(LIMIT_MS, async () =>
      (await servicesAt(arctic, host)).some((one) => one.name === `by-${name}`)
        ? undefined
        : `${host} lacks by-${name}`,
    );
  await arctic.text("services", "delete", `by-${name}`, "--yes");
}

function isBaseChainOutsideStages(line: string): boolean {
  const [, chain] = /^arctic(?:_way_back)? (\w+):\s+type \w+ hook /.exec(line) ?? [];
  return chain !== undefined && ![...STAGES, ...KEPT_STAGES].some(({ name }) => name === chain);
}

/** Compares the upgraded host with the same host after a cleanup and a new start. */
async function expectFresh(cluster: Cluster, spec: Host): Promise<undefined> {
  const { world } = cluster;
  const folder = join(world.folder, spec.name);
  const script = ["sh", "-c", KERNEL_STATE, "sh", join(folder, "namespace")];
  const read = async () => new Set((await world.inside(spec.name, ...script)).split("\n"));
  await poll(LIMIT_MS, async () =>
    [...(await read())].some((line) => line.includes("former_workers")) ? "former workers still run" : undefined,
  );
  const upgraded = await read();
  if (![...upgraded].some((line) => line.startsWith("inner chain "))) throw new Error("the inner table was not listed");
  const strays = [...upgraded].filter(isBaseChainOutsideStages);
  if (strays.length > 0) throw new Error(`base chains of the release are left:\n${strays.join("\n")}`);
  await stop(cluster, spec);
  const flags = ["--cleanup", "--state-dir", folder, "--control-socket", `${folder}.sock`];
  await world.inside(spec.name, process.execPath, ...programArguments("arctic-dataplane"), ...flags);
  await start(cluster, spec);
  const fresh = await read();
  const differences = [
    ...[...upgraded].filter((line) => !fresh.has(line)).map((line) => `left over: ${line}`),
    ...[...fresh].filter((line) => !upgraded.has(line)).map((line) => `missing: ${line}`),
  ];
  if (differences.length > 0) throw new Error(differences.join("\n"));
}
