/** The CLI on a host of a cluster, and the states that an operator waits for. */
import { poll } from "../base/poll.ts";
import { programArguments, withNodeOptions } from "../base/programs.ts";
import { type Finished, finishInside, type World } from "../hosts/world.ts";
import { builtFileIn } from "./cluster.ts";

export interface Arctic {
  /** Runs a command that may fail. */
  finish(...args: string[]): Promise<Finished>;
  /** Returns the standard output. Throws if the command fails. */
  text(...args: string[]): Promise<string>;
}

interface Service {
  readonly id: string;
  readonly name: string;
  readonly state: string;
  readonly reason?: string;
}

const LIMIT_MS = 120_000;

/**
 * All CLIs of a world share one configuration.
 * @param checkout a built release, whose CLI runs instead of the CLI under test
 */
export function arcticOn<Host extends string>(world: World<Host>, host: Host, checkout?: string): Arctic {
  const settings = [`ARCTIC_CONFIG=${world.folder}/config.yaml`, `XDG_CACHE_HOME=${world.folder}/cache`, "NO_COLOR=1"];
  const program =
    checkout === undefined ? programArguments("arctic") : withNodeOptions(builtFileIn(checkout, "arctic"));
  const finish: Arctic["finish"] = (...args) =>
    finishInside(world, host, "env", ...settings, process.execPath, ...program, ...args);
  return {
    finish,
    text: async (...args) => {
      const { code, stdout, stderr } = await finish(...args);
      if (code !== 0) throw new Error(`arctic ${args.join(" ")} ended with ${code}: ${(stderr || stdout).trim()}`);
      return stdout;
    },
  };
}

export async function servicesAt(arctic: Arctic, peer: string): Promise<Service[]> {
  const listed = JSON.parse(await arctic.text("services", "list", "--peer", peer, "--json"));
  return listed.services ?? listed;
}

/** Waits until each peer knows all the others, and holds the same records. */
export function waitUntilConverged(arctic: Arctic, peers: readonly string[]): Promise<void> {
  const differencesAt = async (peer: string): Promise<string[]> => {
    const status = JSON.parse(await arctic.text("cluster", "status", "--peer", peer, "--json"));
    const { converged, totals, differences } = status;
    if (converged && totals.members === peers.length) return [];
    return [`${peer} knows ${totals.members} members, and reports ${JSON.stringify(differences)}`];
  };
  return poll(LIMIT_MS, async () => {
    // Heartbeats are a minute apart.
    await Promise.all(peers.map((peer) => arctic.text("cluster", "sync", "--peer", peer)));
    return (await Promise.all(peers.map(differencesAt))).flat().join("; ") || undefined;
  });
}

/** Waits until each peer reports all these services as active. */
export async function waitUntilActive(
  arctic: Arctic,
  names: readonly string[],
  peers: readonly string[],
): Promise<void> {
  for (const peer of peers)
    await poll(LIMIT_MS, async () => {
      const services = await servicesAt(arctic, peer);
      const isActive = (name: string) => services.some((one) => one.name === name && one.state === "active");
      const states = services.map(({ name, state, reason }) => ({ name, state, reason }));
      return names.every(isActive) ? undefined : `${peer} reports ${JSON.stringify(states)}`;
    });
}
