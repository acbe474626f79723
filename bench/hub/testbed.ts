import { mkdtempSync, openSync, rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { License, PeerId } from "@arctic/core";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { startCluster } from "@arctic/testkit/cluster/cluster.ts";
import { makeHosts, type World } from "@arctic/testkit/hosts/world.ts";
import { ApiError, type Client, createClient } from "../../packages/agent/src/api/client/index.ts";
import { enterNamespace, openOwnNamespace } from "../../packages/dataplane/src/base/linux/namespace.ts";
import { MAIN, programEnvironment } from "../agent/program.ts";
import { namespaceNamed, pidsOf } from "../dataplane/load.ts";
import { makeMemoryGroup } from "../dataplane/memory-group.ts";
import { BUILT, NODE } from "../dataplane/testbeds.ts";
import type { StartAgents, StartedBranch } from "./branch-agents.ts";
import type { Command } from "./branches.ts";
import { type Ask, commandsTo } from "./commands.ts";
import { addressOfProcess, BRANCHES_PER_PROCESS, HUB, lanOf } from "./site-plan.ts";

/**
 * A real hub with its agent in a control group, a server in its LAN, and processes that run the branches. A router
 * connects them.
 */

export interface BranchProcess {
  readonly ask: Ask<Command>;
  readonly askAgents: Ask<StartAgents>;
  /** Makes the router silently drop all packets of this process, or forward them again. */
  setCut(isCut: boolean): Promise<unknown>;
}

export type Star = Awaited<ReturnType<typeof openStar>>;

const ADDS_AT_ONCE = 8;
const script = (name: string): string => fileURLToPath(new URL(`./${name}.ts`, import.meta.url));

/** @param dataplane the built program of the hub. */
export async function openStar(count: number, limitMb: number, dataplane = BUILT) {
  // An even number of processes, so that half of the branches can vanish.
  const processes = 2 * Math.ceil(count / BRANCHES_PER_PROCESS / 2);
  const sites = Array.from({ length: processes }, (_, at) => `sites${at}`);
  const world = await makeHosts(["router", "hub", "server", ...sites]);
  const group = makeMemoryGroup(world.name("hub"), limitMb);
  const authority = createAuthority("bench-root", { isLimited: true });
  const { rootsPath } = authority;
  // The branches' disks are not measured.
  const folder = mkdtempSync("/dev/shm/arctic-branches-");
  const outside = openOwnNamespace();
  const hubPids = () => pidsOf(namespaceNamed(world.name("hub")), /./);

  const startHub = async (): Promise<string> => {
    // A real hub does not share its CPUs with its branches, so give the hub the highest priority.
    const wrapper = ["sh", "-c", `echo $$ > ${group.processesFile}; exec nice -n -15 "$@"`, "sh"];
    const settings = { ...programEnvironment(), ARCTIC_LICENSE_ROOTS: rootsPath };
    const hub = {
      "arctic-dataplane": { wrapper, file: dataplane, flags: ["--workers", "1"] },
      "arctic-agent": { wrapper, file: MAIN, settings },
    };
    const agent = (await startCluster({ world, gateways: { hub } })).process("hub", "arctic-agent");
    return JSON.parse(await agent.waitFor(/^.*"agent\.listening".*}$/m)).tls_fingerprint;
  };

  return {
    hubPids,
    startHub,
    peakMb: group.peakMb,
    /** Counts the datagrams that the host's kernel has dropped so far because a socket's receive buffer was full. */
    async udpOverflowsAt(host: "hub" | "server"): Promise<number> {
      const counters = await world.inside(
        host,
        "nstat",
        "--json",
        "--ignore",
        "--noupdate",
        "--zeros",
        "UdpRcvbufErrors",
      );
      return JSON.parse(counters).kernel.UdpRcvbufErrors;
    },
    namespaces: new Set([namespaceNamed(world.name("hub"))]),
    /** Starts everything, and joins the branches to the hub by a rule in each direction. */
    async start(): Promise<BranchProcess[]> {
      await wire(world, sites);
      // A real server has its own CPUs, so it must not wait for the branches.
      await world.start("server", "nice", "-n", "-15", ...NODE, script("echo")).waitFor(/listening/);
      const license = authority.issue({ max_nodes: count + 1 });
      const { client, hubId } = await bootstrapHub(await startHub(), license);
      const all = sites.map((site, at) => branchProcess(world, site, at, folder));
      const started = all.map(async (one, at) => {
        const numbers = Array.from({ length: count }, (_, number) => number).filter((n) => n % processes === at);
        await one.ask({ type: "start", numbers, folder });
        return one.askAgents<StartedBranch[]>({ numbers, address: addressOfProcess(at), folder, rootsPath, license });
      });
      await join(client, hubId, (await Promise.all(started)).flat());
      client.close();
      return all;
    },
    /** Simulates a power cut: no process shuts down cleanly, and the data plane's namespace is lost. */
    async killHub(): Promise<void> {
      for (let pids = hubPids(); pids.length > 0; pids = hubPids()) {
        for (const pid of pids) kill(pid);
        await sleep(100);
      }
    },
    async destroy(): Promise<void> {
      // The world terminates every process in its namespaces.
      enterNamespace(outside);
      await world.destroy();
      await sleep(1000);
      authority.remove();
      rmSync(folder, { recursive: true, force: true });
      group.remove();
    },
  };
}

function kill(pid: number): void {
  try {
    process.kill(pid, "SIGKILL");
  } catch {
    // The process has already exited with its parent.
  }
}

/** Also moves this thread into the router's namespace, from which it calls the hub's API. */
async function wire(world: World<string>, sites: readonly string[]): Promise<void> {
  const cable = async (from: string, to: string, link: string, address: string) => {
    const gateway = address.replace(/2$/, "1");
    const near = `ip link add ${to} up type veth peer name ${link} netns ${world.name(to)}`;
    await world.inside(from, "sh", "-c", `${near} && ip address add ${gateway}/24 dev ${to}`);
    const far = `ip link set lo up && ip link set ${link} up && ip address add ${address}/24 dev ${link}`;
    await world.inside(to, "sh", "-c", `${far} && ip route add default via ${gateway}`);
  };
  await world.inside("router", "sysctl", "-qw", "net.ipv4.ip_forward=1");
  await cable("router", "hub", "wan0", HUB.address);
  await cable("hub", "server", "eth0", HUB.server);
  for (const [at, site] of sites.entries()) await cable("router", site, "wan0", addressOfProcess(at));
  enterNamespace(openSync(`/run/netns/${world.name("router")}`, "r"));
}

async function bootstrapHub(fingerprint: string, license: License): Promise<{ client: Client; hubId: PeerId }> {
  const address = `${HUB.address}:8080`;
  const trust = { type: "fingerprints", sha256: [fingerprint] } as const;
  const options = { endpoints: [`https://${address}`], trust, timeoutMs: 120_000 };
  const stranger = createClient(options);
  const made = await stranger.bootstrap({ license, name: "hub", addresses: [address] });
  stranger.close();
  const auth = { type: "credentials", clientId: made.client_id, clientSecret: made.client_secret } as const;
  return { client: createClient({ ...options, auth }), hubId: made.peer_id };
}

async function join(client: Client, hubId: PeerId, branches: readonly StartedBranch[]): Promise<void> {
  const forEach = (step: (branch: StartedBranch) => Promise<unknown>) => {
    const waiting = [...branches];
    const lane = async () => {
      for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) await withRetries(next, step);
    };
    return Promise.all(Array.from({ length: ADDS_AT_ONCE }, lane));
  };
  await forEach(({ address }) => client.addPeer({ address }));
  await client.putNetwork("hub", { cidr: HUB.lan, peer_ids: [hubId] });
  await forEach(({ number, peerId }) =>
    client.putNetwork(`branch${number}`, { cidr: `${lanOf(number)}.0/24`, peer_ids: [peerId], groups: ["branches"] }),
  );
  await client.putRule("in", { from: ["branches"], to: ["hub"] });
  await client.putRule("out", { from: ["hub"], to: ["branches"], ports: ["tcp/22"] });
}

/** A branch may answer late, because it shares its process with other branches. */
async function withRetries(branch: StartedBranch, step: (branch: StartedBranch) => Promise<unknown>): Promise<void> {
  for (let left = 20; ; left -= 1) {
    try {
      return void (await step(branch));
    } catch (error) {
      if (error instanceof ApiError && error.code === "ALREADY_EXISTS") return;
      if (left === 0) throw error;
      await sleep(500);
    }
  }
}

function branchProcess(world: World<string>, site: string, at: number, folder: string): BranchProcess {
  const start = (...argv: string[]) => world.start(site, "env", `TMPDIR=${folder}`, ...argv);
  return {
    ask: commandsTo(start(...NODE, script("branches"))),
    // A real branch has its own CPUs, so its agent must not delay the hub or another branch's traffic.
    askAgents: commandsTo(start("nice", "-n", "19", ...NODE, script("branch-agents"))),
    setCut: (isCut) => {
      const rule = (side: string) => `ip rule ${isCut ? "add" : "delete"} ${side} ${addressOfProcess(at)} blackhole`;
      return world.inside("router", "sh", "-c", `${rule("from")} && ${rule("to")}`);
    },
  };
}
