import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { DataplaneClient, Observation, PlanService } from "@arctic/dataplane";
import { dataplanesOn, type Options, startCluster } from "../cluster/cluster.ts";
import { type Child, type Host, makeWorld, type World } from "../hosts/world.ts";
import { PEER_A, PEER_B, planOf, planPeer, routed } from "./plans.ts";

const CLIENT = fileURLToPath(new URL("../traffic/lan-client.ts", import.meta.url));
const SERVER = fileURLToPath(new URL("../traffic/lan-server.ts", import.meta.url));

type DataplaneHost = Extract<Host, "a" | "b">;

/** Two real data planes between a client's LAN and a server's. */
export interface Pair {
  readonly world: World;
  process(host: DataplaneHost): Child;
  client(host: DataplaneHost): DataplaneClient;
  /** The host's kernel state before its data plane started. */
  kernelBefore(host: DataplaneHost): string;
  /** Restarts a stopped data plane. The additional flags in `more` and the `wrapper` apply only to this run. */
  restart(host: DataplaneHost, more?: readonly string[], wrapper?: readonly string[]): Promise<void>;
  /** Restarts a stopped data plane, and kills it after the given time, whatever it is doing then. */
  startAndKill(host: DataplaneHost, afterMs: number): Promise<void>;
  /** Applies services, with the entries on host a and the exits on host b. */
  apply(entries: PlanService[], exits: PlanService[]): Promise<void>;
  /** Polls until every service is active. */
  active(host: DataplaneHost): Promise<Observation>;
  service(host: DataplaneHost, serviceId: string): Promise<Observation["services"][number]>;
  /** Sends a request from the client to the server. */
  ask(protocol: "tcp" | "udp", address: string, count: number): Promise<Record<string, unknown>>;
  /**
   * Sends three echo requests from the client, 200 ms apart. Returns the output of `ping`. If a reply has arrived,
   * `ping` may wait as little as 200 ms for the last one.
   */
  ping(address: string): Promise<string>;
  /** Like {@link ping}, but sends the requests at once and waits five seconds. Use it to expect all three replies. */
  pingAtOnce(address: string): Promise<string>;
  destroy(): Promise<void>;
}

/** Both data planes get `flags`. `main` is the program to run instead of the tested one. `wrapper` starts Node. */
export async function startPair(
  flags: readonly string[] = [],
  main?: string,
  wrapper: readonly string[] = [],
): Promise<Pair> {
  const world = await makeWorld();
  try {
    return await pairIn(world, { flags: [...flags, "--remove-on-stop", "--log-format", "text"], file: main, wrapper });
  } catch (error) {
    await world.destroy();
    throw error;
  }
}

/** Starts a pair that carries the routed service, with both ends of the service active. */
export async function startCarryingPair(): Promise<Pair> {
  const pair = await startPair();
  try {
    await pair.apply([routed("entry")], [routed("exit")]);
    await Promise.all([pair.active("a"), pair.active("b")]);
    return pair;
  } catch (error) {
    await pair.destroy();
    throw error;
  }
}

async function pairIn(world: World, options: Options): Promise<Pair> {
  const before = { a: await world.kernelStateOf("a"), b: await world.kernelStateOf("b") };
  await world.start("server", process.execPath, SERVER).waitFor(/listening/);
  const cluster = await startCluster({ world, gateways: dataplanesOn<Host>(["a", "b"], options) });
  const client = (host: DataplaneHost): DataplaneClient => cluster.dataplane(host);
  return {
    world,
    process: (host) => cluster.process(host, "arctic-dataplane"),
    client,
    kernelBefore: (host) => before[host],
    restart: async (host, flags = [], wrapper = options.wrapper) => {
      await cluster.start(host, "arctic-dataplane", { flags, wrapper });
    },
    startAndKill: async (host, afterMs) => {
      const child = cluster.launch(host, "arctic-dataplane");
      await sleep(afterMs);
      await child.end("SIGKILL");
    },
    apply: async (entries, exits) => {
      const [identityA, identityB] = await Promise.all([client("a").identity(), client("b").identity()]);
      await client("b").apply(planOf(PEER_B, [planPeer(PEER_A, "a", ["10.71.2.1"], identityA)], exits));
      await client("a").apply(planOf(PEER_A, [planPeer(PEER_B, "b", ["10.71.2.2"], identityB)], entries));
    },
    active: async (host) => {
      const endsAt = performance.now() + 100_000;
      for (;;) {
        const observation = await client(host).observe();
        if (observation.services.every((entry) => entry.state === "active")) return observation;
        if (performance.now() > endsAt) throw new Error(`not active: ${JSON.stringify(observation.services)}`);
        await sleep(100);
      }
    },
    service: async (host, serviceId) => {
      const { services } = await client(host).observe();
      const found = services.find((entry) => entry.service_id === serviceId);
      if (found === undefined) throw new Error(`${serviceId} is not in the observation`);
      return found;
    },
    ask: async (protocol, address, count) =>
      JSON.parse(await world.inside("client", process.execPath, CLIENT, protocol, address, String(count))),
    ping: (address) => world.inside("client", "sh", "-c", `ping -n -c 3 -i 0.2 -W 2 ${address} || true`),
    pingAtOnce: (address) => world.inside("client", "sh", "-c", `ping -n -c 3 -l 3 -W 5 ${address} || true`),
    destroy: async () => {
      cluster.close();
      await world.destroy();
    },
  };
}
