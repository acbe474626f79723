import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { startCluster } from "@arctic/testkit/cluster/cluster.ts";
import { type Child, makeHosts, type World } from "@arctic/testkit/hosts/world.ts";
import { probe, serve } from "@arctic/testkit/probes/probes.ts";
import { BUILT } from "../dataplane/testbeds.ts";
import { limited, median, type Row } from "../support/report.ts";

/**
 * Runs real sites, each with an agent, a data plane and a machine in its LAN. One compose file joins them in a mesh.
 */

const AGENT = fileURLToPath(new URL("../../packages/agent/dist/main.js", import.meta.url));
const ARCTIC = fileURLToPath(new URL("../../packages/cli/bin/arctic.js", import.meta.url));
const PORTS = [7000, 7001];
const CHANGES = 5;

export async function meshRows(count: number): Promise<Row[]> {
  const numbers = Array.from({ length: count }, (_, at) => at + 1);
  const world = await makeHosts(["wan", ...numbers.flatMap((number) => [`site${number}`, `lan${number}`])]);
  const authority = createAuthority("bench-root", { isLimited: true });
  try {
    await world.inside("wan", "sh", "-c", "ip link add br0 up type bridge && ip address add 10.70.0.254/24 dev br0");
    const sites: Site[] = [];
    for (const number of numbers) sites.push(await startSite(world, number, authority.rootsPath));
    const lines = composeLines(numbers);
    const license = await world.file("license.json", JSON.stringify(authority.issue({ max_nodes: count })));
    const arctic = async (...argv: string[]) => {
      const child = world.start(
        "wan",
        process.execPath,
        ARCTIC,
        ...argv,
        "--yes",
        "--config",
        `${world.folder}/config.yaml`,
      );
      await child.ended;
      if (child.process.exitCode !== 0) throw new Error(`arctic ${argv.join(" ")} failed:\n${child.output()}`);
    };
    await arctic(
      "compose",
      "apply",
      await world.file("mesh.yaml", lines.join("\n")),
      "--license-file",
      license,
      "--save-config",
    );
    let silent = await wrongDirections(world, numbers, 7000);
    for (let tries = 0; silent > 0 && tries < 10; tries += 1) silent = await wrongDirections(world, numbers, 7000);
    const changedMs: number[] = [];
    for (let change = 1; change <= CHANGES; change += 1) {
      const port = 7000 + (change % 2);
      const command = () => arctic("access", "update", "mesh", "--ports", `tcp/${port},udp/${port}`);
      changedMs.push((await Promise.all([untilInForce(sites), command()]))[0]);
    }
    silent += await wrongDirections(world, numbers, 7000 + (CHANGES % 2));
    return [
      limited(`the compose file for a mesh of ${count} sites`, "lines", lines.length, 59),
      limited(`directions that do not behave as the rule says, out of ${count * (count - 1)}`, "", silent, 0),
      limited("a changed rule is in force everywhere", "ms", median(changedMs), 2000),
    ];
  } finally {
    authority.remove();
    await world.destroy();
  }
}

interface Site {
  readonly agent: Child;
  readonly dataplane: Child;
}

async function startSite(world: World<string>, number: number, rootsPath: string): Promise<Site> {
  const site = `site${number}`;
  const lan = `lan${number}`;
  const shell = (host: string, ...commands: string[]) => world.inside(host, "sh", "-c", commands.join(" && "));
  const up = (link: string, cidr: string) => `ip link set ${link} up && ip address add ${cidr} dev ${link}`;
  await shell("wan", `ip link add ${site} up master br0 type veth peer name wan0 netns ${world.name(site)}`);
  const cable = `ip link add lan0 type veth peer name eth0 netns ${world.name(lan)}`;
  await shell(site, cable, "ip link set lo up", up("wan0", `10.70.0.${number}/24`), up("lan0", `10.71.${number}.1/24`));
  await shell(lan, up("eth0", `10.71.${number}.2/24`), `ip route add default via 10.71.${number}.1`);
  await serve(world, lan, [`10.71.${number}.2`], PORTS);
  const programs = {
    "arctic-dataplane": { file: BUILT, flags: ["--workers", "1"] },
    "arctic-agent": { file: AGENT, settings: { ARCTIC_LICENSE_ROOTS: rootsPath } },
  };
  const cluster = await startCluster({ world, gateways: { [site]: programs } });
  return { agent: cluster.process(site, "arctic-agent"), dataplane: cluster.process(site, "arctic-dataplane") };
}

function composeLines(numbers: readonly number[]): string[] {
  return [
    "version: v1",
    "peers:",
    ...numbers.map((number) => `  - { name: site${number}, address: 10.70.0.${number} }`),
    "networks:",
    ...numbers.map((number) => `  - { name: lan${number}, cidr: 10.71.${number}.0/24, peer: site${number} }`),
    "access:",
    "  - { name: mesh, from: all, to: all, ports: [tcp/7000, udp/7000] }",
  ];
}

/** Finds the directions in which TCP or UDP fails to reach the allowed port, or reaches a different port. */
async function wrongDirections(world: World<string>, numbers: readonly number[], open: number): Promise<number> {
  let wrong = 0;
  for (const from of numbers) {
    const directions = numbers.filter((to) => to !== from).map((to) => `10.71.${from}.2 10.71.${to}.2`);
    const tried = (ends: string, ports: readonly number[]) =>
      ports.flatMap((port) => [`${ends} tcp/${port}`, `${ends} udp/${port}`]);
    const [all, expected] = [PORTS, [open]].map((ports) => directions.flatMap((ends) => tried(ends, ports)));
    const seen = await probe(world, `lan${from}`, all ?? [], expected ?? []);
    wrong += directions.filter(
      (ends) =>
        tried(ends, PORTS)
          .filter((one) => one in seen)
          .join() !== tried(ends, [open]).join(),
    ).length;
  }
  return wrong;
}

/** The time from the moment an agent has stored the next rule until every data plane has applied a new plan. */
async function untilInForce(sites: readonly Site[]): Promise<number> {
  const marks = sites.map(({ agent }) => ({ agent, from: agent.output().length }));
  const hasLogged =
    (event: string) =>
    ({ agent, from }: (typeof marks)[number]) =>
      agent.output().includes(event, from);
  const until = async (isDone: () => boolean): Promise<number> => {
    for (const endsAt = performance.now() + 60_000; !isDone(); await sleep(10))
      if (performance.now() > endsAt) throw new Error("the changed rule did not arrive within a minute");
    return performance.now();
  };
  const storedAt = await until(() => marks.some(hasLogged("audit.put_rule")));
  return (await until(() => marks.every(hasLogged("dataplane.plan_applied")))) - storedAt;
}
