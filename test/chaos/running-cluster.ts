/** Three gateways with agents, networks, a rule and a service. Alpha and gamma have NAT, and a firewall that drops by default. */
import { fileURLToPath } from "node:url";
import { poll } from "@arctic/testkit/base/poll.ts";
import { AGENT_PORT, type Cluster, startCluster } from "@arctic/testkit/cluster/cluster.ts";
import { type Arctic, arcticOn, waitUntilActive, waitUntilConverged } from "@arctic/testkit/cluster/operator.ts";
import { ADDRESSES, GATEWAYS, type Gateway, makeBackbone } from "@arctic/testkit/hosts/backbone.ts";
import type { World } from "@arctic/testkit/hosts/world.ts";
import { serveDownloads } from "@arctic/testkit/traffic/seeded-downloads.ts";

const FIREWALL = fileURLToPath(new URL("../../examples/quickstart/gateway.nft", import.meta.url));
const COMMANDS = [
  "networks add 10.71.1.0/24 --peer alpha --name client-lan",
  "networks add 10.71.3.0/24 --peer gamma --name server-lan",
  "access allow --name apps --from client-lan --to server-lan --ports tcp/9000,udp/9001,icmp",
  `names add wiki ${ADDRESSES.server}`,
  `services create --name own-address --source-peer alpha --target-peer gamma --dest-cidr 10.71.4.0/24 --fully-transparent --requires-interface --desired-ipv4 ${ADDRESSES.service}/24`,
];
const LIMIT_MS = 120_000;

export interface RunningCluster {
  readonly world: World<string>;
  readonly programs: Cluster<Gateway>;
  /** The CLI on alpha. */
  readonly arctic: Arctic;
}

/** Returns when the client reaches the server. The programs end when the world is destroyed. */
export async function startRunningCluster(): Promise<RunningCluster> {
  const world = await makeBackbone();
  try {
    for (const gateway of ["alpha", "gamma"]) await world.inside(gateway, "nft", "-f", FIREWALL);
    const download = await serveDownloads(world);
    const programsOf = (name: Gateway) => ({
      "arctic-dataplane": {},
      "arctic-agent": { settings: { ARCTIC_ADVERTISE: `${ADDRESSES[name]}:${AGENT_PORT}` } },
    });
    const gateways = Object.fromEntries(GATEWAYS.map((name) => [name, programsOf(name)]));
    const programs = await startCluster<Gateway>({ world, gateways });
    const runOn = (host: Gateway, line: string) => arcticOn(world, host).text(...line.split(" "));
    await programs.form(GATEWAYS, runOn, () => `https://127.0.0.1:${AGENT_PORT}`);
    for (const line of COMMANDS) await runOn("alpha", line);
    const arctic = arcticOn(world, "alpha");
    await waitUntilConverged(arctic, GATEWAYS);
    await waitUntilActive(arctic, ["own-address"], ["alpha", "gamma"]);
    for (const server of [ADDRESSES.server, ADDRESSES.serverSecond])
      await poll(LIMIT_MS, () => download(server, 1_000_000).then(() => undefined, String));
    return { world, programs, arctic };
  } catch (error) {
    await world.destroy();
    throw error;
  }
}

/** Waits until the data plane has applied the agent's plan, which is the last step of the agent's start. */
export async function waitForAgent({ programs }: RunningCluster, host: Gateway): Promise<void> {
  for (const event of [/agent.listening/, /dataplane.plan_applied/])
    await programs.process(host, "arctic-agent").waitFor(event);
}

/** Kills a host's agent with SIGKILL. Throws if it has ended by itself. */
export async function killAgent({ programs }: RunningCluster, host: Gateway): Promise<void> {
  const agent = programs.process(host, "arctic-agent");
  if ((agent.process.exitCode ?? agent.process.signalCode) !== null)
    throw new Error(`the agent of ${host} is not running:\n${agent.output()}`);
  await agent.end("SIGKILL");
}

/**
 * Pings the server 50 times a second. Returns a function that stops the pings and counts the lost replies. Both
 * calls wait for 50 replies, and throw if the replies do not arrive.
 */
export async function startPing({ world }: RunningCluster): Promise<() => Promise<number>> {
  const ping = world.start("client", "ping", "-n", "-i", "0.02", ADDRESSES.server);
  const answered = () => [...ping.output().matchAll(/bytes from \S+ icmp_seq=(\d+) /g)].map(([, seq]) => Number(seq));
  const moreAnswers = () => {
    const wanted = answered().length + 50;
    return poll(60_000, async () => (answered().length > wanted ? undefined : "the server answers no ping"));
  };
  await moreAnswers();
  return async () => {
    await moreAnswers();
    await ping.end("SIGINT");
    // Requests after the last reply may still be in flight, so only gaps count. Sequence numbers wrap at 16 bits.
    const sequence = answered().map((seq, index) => seq + Math.round((index - seq) / 65_536) * 65_536);
    return sequence.reduce((a, b) => Math.max(a, b)) - new Set(sequence).size;
  };
}
