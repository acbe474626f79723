import { mkdtempSync, openSync, rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { AGENT_PORT, builtFileIn, type Cluster, startCluster } from "@arctic/testkit/cluster/cluster.ts";
import { makeHosts, type World } from "@arctic/testkit/hosts/world.ts";
import { enterNamespace, openOwnNamespace } from "../../packages/dataplane/src/base/linux/namespace.ts";
import { programEnvironment } from "../agent/program.ts";
import { namespaceNamed, pidsOf } from "../dataplane/load.ts";
import { makeMemoryGroup } from "../dataplane/memory-group.ts";
import { NODE } from "../dataplane/testbeds.ts";
import type { StartAgents, StartedBranch } from "./branch-agents.ts";
import type { Command } from "./branches.ts";
import { type Ask, commandsTo } from "./commands.ts";
import { bootstrap, type Host, joinAll, type Member } from "./joins.ts";
import { costsOfShop, openTillConnection } from "./shop.ts";
import { addressOfProcess, BRANCHES_PER_PROCESS, HUB, lanOf, SHOP } from "./site-plan.ts";

/**
 * A real hub with its agent in a control group, a server in its LAN, one whole gateway in a shop, and processes that run
 * the other branches. A router connects them, and lets nobody dial a branch.
 */

export interface BranchProcess {
  readonly ask: Ask<Command>;
  readonly askAgents: Ask<StartAgents>;
  /** Makes the router silently drop all packets of this process, or forward them again. */
  setCut(isCut: boolean): Promise<unknown>;
}

export type Star = Awaited<ReturnType<typeof openStar>>;

const ISP_RESOLVER = "10.70.0.1";
const script = (name: string): string => fileURLToPath(new URL(`./${name}.ts`, import.meta.url));

/**
 * @param count the number of branches beside the shop.
 * @param checkout the built checkout whose programs run.
 */
export async function openStar(count: number, limitMb: number, checkout: string) {
  // An even number of processes, so that half of the branches can vanish.
  const processes = 2 * Math.ceil(count / BRANCHES_PER_PROCESS / 2);
  const sites = Array.from({ length: processes }, (_, at) => `sites${at}`);
  const world = await makeHosts(["router", "hub", "server", "shop", "till", ...sites]);
  const group = makeMemoryGroup(world.name("hub"), limitMb);
  const authority = createAuthority("bench-root", { isLimited: true });
  const { rootsPath } = authority;
  // The branches' disks are not measured.
  const folder = mkdtempSync("/dev/shm/arctic-branches-");
  const outside = openOwnNamespace();
  const hubPids = () => pidsOf(namespaceNamed(world.name("hub")), /./);

  const settings = { ...programEnvironment(), ARCTIC_LICENSE_ROOTS: rootsPath, ARCTIC_OPEN_BOOTSTRAP: "on" };
  const ofDataplane = { flags: ["--workers", "1"], settings: { ARCTIC_DNS_UPSTREAMS: ISP_RESOLVER } };
  const startGateway = (host: "hub" | "shop", prepare: string): Promise<Cluster<string>> => {
    // A real gateway does not share its CPUs with other sites, so give it the highest priority.
    const wrapper = ["sh", "-c", `${prepare}; exec nice -n -15 "$@"`, "sh"];
    const programs = {
      "arctic-dataplane": { wrapper, file: builtFileIn(checkout, "arctic-dataplane"), ...ofDataplane },
      "arctic-agent": { wrapper, file: builtFileIn(checkout, "arctic-agent"), settings },
    };
    return startCluster<string>({ world, gateways: { [host]: programs } });
  };
  let hub: Cluster<string>;
  let shop: Cluster<string>;
  let hubMember: Member;
  let shopClient: Member["client"];
  const startHub = async (): Promise<void> => {
    hub = await startGateway("hub", `echo $$ > ${group.processesFile}`);
  };

  return {
    hubPids,
    startHub,
    peakMb: group.peakMb,
    shopCosts: () => costsOfShop(world, shop),
    openTillConnection: () => openTillConnection(world),
    /** The names of the sites that a gateway reports as down. */
    async sitesDownAt(host: "hub" | "shop"): Promise<string[]> {
      const peers = await (host === "hub" ? hubMember.client : shopClient).allPeers();
      return peers.flatMap(({ name, is_down }) => (is_down === true ? name : []));
    },
    /** Counts the SYNs that the hub has sent to branches so far. */
    async futileDials(): Promise<number> {
      return Number(/packets (\d+)/.exec(await world.inside("router", "nft", "list counter ip isp futile"))?.[1]);
    },
    /** Replaces the hub's data plane, as an upgrade does. */
    async restartDataplane(): Promise<void> {
      await hub.process("hub", "arctic-dataplane").end("SIGTERM", 30_000);
      await hub.start("hub", "arctic-dataplane");
    },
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
      for (const host of ["server", "router"])
        world.start(host, "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--local=/#/");
      const license = authority.issue({ max_nodes: count + 2 });
      await startHub();
      hubMember = await bootstrap(await hostIn(hub, "hub", HUB), license);
      shop = await startGateway("shop", "true");
      const all = sites.map((site, at) => branchProcess(world, site, at, folder));
      const started = all.map(async (one, at) => {
        const numbers = Array.from({ length: count }, (_, number) => number).filter((n) => n % processes === at);
        await one.ask({ type: "start", numbers, folder });
        return one.askAgents<StartedBranch[]>({ numbers, address: addressOfProcess(at), folder, rootsPath, checkout });
      });
      const branches = (await Promise.all(started))
        .flat()
        .map(({ number, ...agent }) => ({ ...agent, name: `branch${number}`, lan: `${lanOf(number)}.0/24` }));
      const shopHost = await hostIn(shop, "shop", SHOP);
      await joinAll(hubMember, [...branches, shopHost], license);
      shopClient = hubMember.clientOf(shopHost);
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
      for (const client of [hubMember?.client, shopClient]) client?.close();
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
  await cable("router", "shop", "wan0", SHOP.address);
  await cable("shop", "till", "eth0", SHOP.till);
  const router = `
    table ip isp {
      counter futile {}
      chain forward {
        type filter hook forward priority 0
        ip saddr ${HUB.address} tcp flags syn / syn,ack counter name futile
        oifname != hub ct state new drop
      }
      chain nat {
        type nat hook postrouting priority 100
        ip saddr ${SHOP.address} masquerade
      }
      chain input {
        type filter hook input priority 0
        udp dport 53 accept
        iifname != lo ct state new drop
      }
    }`;
  await world.inside("router", "nft", router);
  for (const [at, site] of sites.entries()) {
    const address = addressOfProcess(at);
    await cable("router", site, "wan0", address);
    // The branches in one process must not reach each other either.
    const chain = `type filter hook input priority 0; ip saddr ${address} ip daddr ${address} drop;`;
    await world.inside(site, "nft", `add table ip nat; add chain ip nat input { ${chain} }`);
  }
  enterNamespace(openSync(`/run/netns/${world.name("router")}`, "r"));
}

async function hostIn(cluster: Cluster<string>, name: string, site: { address: string; lan: string }): Promise<Host> {
  const line = await cluster.process(name, "arctic-agent").waitFor(/^.*"agent\.listening".*}$/m);
  return {
    name,
    address: `${site.address}:${AGENT_PORT}`,
    lan: site.lan,
    fingerprint: JSON.parse(line).tls_fingerprint,
  };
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
