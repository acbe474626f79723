import { fileURLToPath } from "node:url";
import type { DataplaneClient, PlanService } from "@arctic/dataplane";
import { dataplanesOn, startCluster } from "../cluster/cluster.ts";
import { makeTwoExitWorld, type World } from "../hosts/world.ts";
import { PEER_A, PEER_B, PEER_C, planOf, planPeer, SERVICE_LAN, SERVICE_ROUTED, service } from "./plans.ts";

type Host = "a" | "b" | "c";
type Routing = Partial<PlanService["routes"][number]>;

/** Services enter at host a. Hosts b and c are their exits into the server's network. */
export interface TwoExits {
  readonly world: World;
  on(host: Host): DataplaneClient;
  /** Carries the network through both exits, each with its own priority or weight. */
  apply(toB: Routing, toC: Routing): Promise<void>;
  destroy(): Promise<void>;
}

export const LAN_SERVER = fileURLToPath(new URL("../traffic/lan-server.ts", import.meta.url));

/** An `nft` ruleset that stops the host from sending or receiving anything, as if it had lost power. */
export const SILENCE =
  "table inet silence { chain in { type filter hook prerouting priority -400; drop; }; chain out { type filter hook postrouting priority 400; drop; }; }";

export async function startTwoExits(): Promise<TwoExits> {
  const world = await makeTwoExitWorld();
  try {
    await world.start("server", process.execPath, LAN_SERVER).waitFor(/listening/);
    const cluster = await startCluster<Host>({ world, gateways: dataplanesOn(["a", "b", "c"]) });
    const clients = { a: cluster.dataplane("a"), b: cluster.dataplane("b"), c: cluster.dataplane("c") };
    return {
      world,
      on: (host) => clients[host],
      apply: (toB, toC) => apply(clients, toB, toC),
      destroy: async () => {
        cluster.close();
        await world.destroy();
      },
    };
  } catch (error) {
    await world.destroy();
    throw error;
  }
}

async function apply(on: Record<Host, DataplaneClient>, toB: Routing, toC: Routing): Promise<void> {
  const [a, b, c] = await Promise.all([on.a.identity(), on.b.identity(), on.c.identity()]);
  const routes = (more: Routing) => ({
    routes: [{ route_id: 1, priority: 0, dest_cidr: "10.71.9.0/24", ...more }],
  });
  const peer = (address: string) => [planPeer(PEER_A, "a", [address], a)];
  await on.b.apply(planOf(PEER_B, peer("10.71.2.1"), [service(SERVICE_ROUTED, "exit", PEER_A, routes(toB))]));
  await on.c.apply(planOf(PEER_C, peer("10.71.4.1"), [service(SERVICE_LAN, "exit", PEER_A, routes(toC))]));
  await on.a.apply(
    planOf(
      PEER_A,
      [planPeer(PEER_B, "b", ["10.71.2.2"], b), planPeer(PEER_C, "c", ["10.71.4.2"], c)],
      [service(SERVICE_ROUTED, "entry", PEER_B, routes(toB)), service(SERVICE_LAN, "entry", PEER_C, routes(toC))],
    ),
  );
}
