import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed } from "@arctic/testkit/dataplanes/plans.ts";
import { type EmulatedLine, emulateLine, type Line } from "@arctic/testkit/hosts/emulated-line.ts";
import { makeHosts, makeWorld, type World } from "@arctic/testkit/hosts/world.ts";
import { processorSeconds, processTree } from "../dataplane/load.ts";
import { BUILT, type Testbed, testbedOf } from "../dataplane/testbeds.ts";
import { serveCalls, serveDownloads } from "../dataplane/traffic.ts";

/** Two data planes at the ends of an emulated WAN path, with plain routes in addition to their service. */
export interface WanTestbed extends Testbed, EmulatedLine {
  /** The CPU seconds that both data planes have used, with their workers and wireguard-go. */
  gatewayCpuS(): number;
}

/** The server's addresses: through the service, and through plain routes with each congestion control algorithm. */
export const SERVERS = { arctic: "10.71.3.2", cubic: "10.72.3.2", bbr: "10.73.3.2" } as const;
/** The addresses of a and b on the emulated path. */
export const GATEWAYS = { a: "10.71.2.1", b: "10.71.2.2" } as const;

/** The maximum TCP receive and send buffers: Debian 12's defaults, and the values of a tuned host. */
const BUFFERS = { stock: [6 << 20, 4 << 20], tuned: [64 << 20, 64 << 20] } as const;

/** @param flags the flags for both data planes. */
export async function wanTestbed(line: Line, main: string = BUILT, flags: readonly string[] = []): Promise<WanTestbed> {
  const pair = await startPair(flags, main);
  // Create the path before the service: a connection that has seen a shorter round trip misleads BBR for a while.
  const testbed = await withLine(pair, line, async () => {
    await pair.apply([routed("entry")], [routed("exit")]);
    await Promise.all([pair.active("a"), pair.active("b")]);
  });
  const dataplanePids = (["a", "b"] as const).flatMap((host) => pair.process(host).process.pid ?? []);
  return { ...testbed, gatewayCpuS: () => processorSeconds(dataplanePids.flatMap(processTree)) };
}

/** The same hosts without data planes. Only the plain routes reach the server. */
export async function plainTestbed(line: Line): Promise<WanTestbed> {
  const world = await makeWorld();
  const testbed = await withLine({ world, destroy: world.destroy }, line, async () => {});
  return { ...testbed, name: "plain", gatewayCpuS: () => 0 };
}

/** Puts the emulated path between the gateways, and then runs `start`. Destroys the sites if either step fails. */
async function withLine(
  sites: Pick<Pair, "world" | "destroy">,
  line: Line,
  start: () => Promise<void>,
): Promise<Testbed & EmulatedLine> {
  let outside: World<"line"> | undefined;
  const destroy = async (): Promise<void> => {
    await sites.destroy();
    await outside?.destroy();
  };
  try {
    outside = await makeHosts(["line"]);
    const emulated = await connect(sites.world, outside, line);
    await start();
    return { ...testbedOf("arctic", sites.world, [/pegasus-worker/], async () => undefined), ...emulated, destroy };
  } catch (error) {
    await destroy();
    throw error;
  }
}

async function connect(world: World, outside: World<"line">, line: Line): Promise<EmulatedLine> {
  await world.inside("a", "ip", "link", "del", "wan0");
  const end = (host: "a" | "b") => ({ namespace: world.name(host), link: "wan0", cidr: `${GATEWAYS[host]}/24` });
  const emulated = await emulateLine(outside, "line", { site: end("a"), far: end("b") }, line);
  await addPlainRoutes(world);
  for (const host of ["client", "a", "b", "server"] as const) {
    await setBuffers(world, host, "stock");
    // The kernel's cached TCP metrics from one download must not help the next download.
    await world.inside(host, "sysctl", "-qw", "net.ipv4.tcp_no_metrics_save=1");
  }
  await Promise.all([serveDownloads(world, "server"), serveCalls(world)]);
  return emulated;
}

/** The routes of client and server choose the congestion control, whatever this machine's default is. */
async function addPlainRoutes(world: World): Promise<void> {
  for (const [host, link, gateway, near, far, farGateway] of [
    ["client", "c0", "a", 1, 3, GATEWAYS.b],
    ["server", "s0", "b", 3, 1, GATEWAYS.a],
  ] as const) {
    const atHost = [`ip route replace 10.71.${near}.0/24 dev ${link} congctl cubic`];
    const atGateway = ["sysctl -qw net.ipv4.ip_forward=1"];
    for (const [net, control] of [
      ["10.72", "cubic"],
      ["10.73", "bbr"],
    ]) {
      atHost.push(
        `ip addr add ${net}.${near}.2/24 dev ${link}`,
        `ip route add ${net}.${far}.0/24 via ${net}.${near}.1 src ${net}.${near}.2 congctl ${control}`,
      );
      atGateway.push(`ip addr add ${net}.${near}.1/24 dev lan0`, `ip route add ${net}.${far}.0/24 via ${farGateway}`);
    }
    await world.inside(host, "sh", "-ec", atHost.join("; "));
    await world.inside(gateway, "sh", "-ec", atGateway.join("; "));
  }
}

export async function setBuffers<H extends string>(
  world: World<H>,
  host: H,
  kind: keyof typeof BUFFERS,
): Promise<void> {
  const [receive, send] = BUFFERS[kind];
  const settings = [`net.ipv4.tcp_rmem=4096 131072 ${receive}`, `net.ipv4.tcp_wmem=4096 16384 ${send}`];
  await world.inside(host, "sysctl", "-qw", ...settings);
}
