import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { startPair } from "../../packages/dataplane/test/system/support/pair.ts";
import { PEER_A, PEER_B, service } from "../../packages/dataplane/test/system/support/plans.ts";
import type { World } from "../../packages/dataplane/test/system/support/world.ts";
import { type LongPath, openLongPath } from "./long-path.ts";
import { BUILT, NODE, program, SERVICE, type Testbed, testbedOf } from "./testbeds.ts";

/** Two data planes at the ends of a long path, with plain routes beside their service. */
export interface WanTestbed extends Testbed, LongPath {
  /** Runs programs/transfer.ts on the client, and returns its figure. */
  load(way: Way, role: string, ...args: string[]): Promise<number>;
}

const PORT = 9_600;
/** The server, by a service and by plain routes. */
const SERVERS = { arctic: "10.71.3.2", plain: "10.72.3.2" } as const;
export type Way = keyof typeof SERVERS;

const run = promisify(execFile);

export async function wanTestbed(main: string = BUILT): Promise<WanTestbed> {
  const pair = await startPair([], main);
  const { world } = pair;
  const middle = `${world.name("a")}-b`;
  const destroy = async (): Promise<void> => {
    await pair.destroy();
    await run("ip", ["netns", "del", middle]).catch(() => {});
  };
  const path = await insertLongPath(world, middle).catch(async (error: unknown) => {
    await destroy();
    throw error;
  });
  const routes = [{ route_id: 1, priority: 0, source_cidr: "10.71.1.0/24", dest_cidr: "10.71.3.0/24" }];
  return {
    ...testbedOf("arctic", world, [/pegasus-worker/], async () => undefined),
    madeBy: path.madeBy,
    set: async (properties) => {
      // Links that are open have adapted to another path.
      await pair.apply([], []);
      await path.set(properties);
      await pair.apply([service(SERVICE, "entry", PEER_B, { routes })], [service(SERVICE, "exit", PEER_A, { routes })]);
    },
    load: async (way, role, ...args) =>
      Number(await world.inside("client", ...NODE, program("transfer"), role, SERVERS[way], String(PORT), ...args)),
    destroy,
  };
}

/** Puts the emulated path between a and b, and adds plain routes that bypass their services. */
async function insertLongPath(world: World, middle: string): Promise<LongPath> {
  await run("ip", ["netns", "add", middle]);
  await world.inside("a", "ip", "link", "del", "wan0");
  for (const [host, end, number] of [
    ["a", "left", 1],
    ["b", "right", 2],
  ] as const) {
    const inner = ["type", "veth", "peer", "name", end, "netns", middle];
    await run("ip", ["link", "add", "wan0", "netns", world.name(host), ...inner]);
    await world.inside(host, "ip", "addr", "add", `10.71.2.${number}/24`, "dev", "wan0");
    await world.inside(host, "ip", "link", "set", "wan0", "up");
    await run("ip", ["-n", middle, "link", "set", end, "up"]);
    await world.inside(host, "sysctl", "-qw", "net.ipv4.ip_forward=1");
  }
  await world.inside("client", "ip", "addr", "add", "10.72.1.2/24", "dev", "c0");
  await world.inside("a", "ip", "addr", "add", "10.72.1.1/24", "dev", "lan0");
  await world.inside("b", "ip", "addr", "add", "10.72.3.1/24", "dev", "lan0");
  await world.inside("server", "ip", "addr", "add", "10.72.3.2/24", "dev", "s0");
  await world.inside("a", "ip", "route", "add", "10.72.3.0/24", "via", "10.71.2.2");
  await world.inside("b", "ip", "route", "add", "10.72.1.0/24", "via", "10.71.2.1");
  // Client and server use the congestion control of most hosts, whatever this one has.
  for (const [host, far, near] of [
    ["client", 3, 1],
    ["server", 1, 3],
  ] as const) {
    for (const net of [71, 72]) {
      const way = [`10.${net}.${far}.0/24`, "via", `10.${net}.${near}.1`, "src", `10.${net}.${near}.2`];
      await world.inside(host, "ip", "route", "replace", ...way, "congctl", "cubic");
    }
  }
  for (const host of ["client", "a", "b", "server"] as const) {
    // TCP metrics that the kernel caches in one cell must not affect the next.
    await world.inside(host, "sysctl", "-qw", "net.ipv4.tcp_no_metrics_save=1");
  }
  await world.start("server", ...NODE, program("transfer"), "serve", String(PORT)).waitFor(/listening/);
  return openLongPath(world, middle);
}
