import { fileURLToPath } from "node:url";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { startCluster } from "@arctic/testkit/cluster/cluster.ts";
import { type Child, makeHosts, type World } from "@arctic/testkit/hosts/world.ts";
import { serve } from "@arctic/testkit/probes/probes.ts";
import { BUILT } from "../dataplane/testbeds.ts";

/** Real sites on one switch, each with an agent, a data plane and a machine in its LAN. */

const AGENT = fileURLToPath(new URL("../../packages/agent/dist/main.js", import.meta.url));
const ARCTIC = fileURLToPath(new URL("../../packages/cli/bin/arctic.js", import.meta.url));
/** The ports on which each LAN's machine answers. */
export const PORTS = [7000, 7001];

export interface Sites {
  readonly world: World<string>;
  readonly sites: readonly Site[];
  /** Runs the CLI. Throws if it fails. */
  arctic(...argv: string[]): Promise<void>;
  /** Founds the cluster from the lines of a compose file. */
  found(lines: readonly string[]): Promise<void>;
}

/** Site N has the addresses 10.70.0.N and 10.71.N.0/24. @param others further hosts, which have no cable yet */
export async function withSites<T>(
  count: number,
  others: readonly string[],
  use: (sites: Sites) => Promise<T>,
): Promise<T> {
  const numbers = Array.from({ length: count }, (_, at) => at + 1);
  const world = await makeHosts(["wan", ...others, ...numbers.flatMap((number) => [`site${number}`, `lan${number}`])]);
  const authority = createAuthority("bench-root", { isLimited: true });
  try {
    await world.inside("wan", "sh", "-c", "ip link add br0 up type bridge && ip address add 10.70.0.254/24 dev br0");
    const sites: Site[] = [];
    for (const number of numbers) sites.push(await startSite(world, number, authority.rootsPath));
    const license = await world.file("license.json", JSON.stringify(authority.issue({ max_nodes: count })));
    const arctic = async (...argv: string[]) => {
      const flags = ["--yes", "--config", `${world.folder}/config.yaml`];
      const child = world.start("wan", process.execPath, ARCTIC, ...argv, ...flags);
      await child.ended;
      if (child.process.exitCode !== 0)
        throw new Error(`arctic ${argv.join(" ")} failed:\n${child.output().slice(-2000)}`);
    };
    const found = async (lines: readonly string[]) => {
      const file = await world.file("cluster.yaml", lines.join("\n"));
      await arctic("compose", "apply", file, "--license-file", license, "--save-config");
    };
    return await use({ world, sites, arctic, found });
  } finally {
    authority.remove();
    await world.destroy();
  }
}

export interface Site {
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
    "arctic-agent": { file: AGENT, settings: { ARCTIC_LICENSE_ROOTS: rootsPath, ARCTIC_OPEN_BOOTSTRAP: "on" } },
  };
  const cluster = await startCluster({ world, gateways: { [site]: programs } });
  return { agent: cluster.process(site, "arctic-agent"), dataplane: cluster.process(site, "arctic-dataplane") };
}
