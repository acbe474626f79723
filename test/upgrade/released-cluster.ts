/** Forms a cluster with a license and a compose file, because every release can do that. */
import { fileURLToPath } from "node:url";
import { AGENT_PORT, builtFileIn, Cluster, PROGRAMS } from "@arctic/testkit/cluster/cluster.ts";
import { type Arctic, waitUntilActive, waitUntilConverged } from "@arctic/testkit/cluster/operator.ts";
import { ADDRESSES, GATEWAYS, type Gateway } from "@arctic/testkit/hosts/backbone.ts";
import type { World } from "@arctic/testkit/hosts/world.ts";

export interface Host {
  readonly name: Gateway;
  /** The agent's `HOST:PORT`. */
  readonly address: string;
}

export const HOSTS: readonly Host[] = GATEWAYS.map((name) => ({ name, address: `${ADDRESSES[name]}:${AGENT_PORT}` }));

const COMPOSE_FILE = fileURLToPath(new URL("./services.yaml", import.meta.url));

/** Starts nothing. */
export function clusterIn(world: World<string>): Cluster<Gateway> {
  const common = { LOG_FORMAT: "text" };
  const ofAgents = { ...common, ARCTIC_LICENSE_ROOTS: `${world.folder}/roots.json`, ARCTIC_SIGN_IN_BEHIND_PROXY: "on" };
  const programsOf = ({ address }: Host) => ({
    "arctic-dataplane": { settings: common },
    "arctic-agent": { settings: { ...ofAgents, ARCTIC_ADVERTISE: address } },
  });
  return new Cluster<Gateway>({
    world,
    gateways: Object.fromEntries(HOSTS.map((host) => [host.name, programsOf(host)])),
  });
}

/** @param arctic the release's CLI */
export async function formCluster(
  { folder }: World<string>,
  programs: Cluster<Gateway>,
  release: string,
  arctic: Arctic,
): Promise<void> {
  const key = `${folder}/root.key`;
  const license = `${folder}/license.json`;
  await arctic.text("license", "keygen", "--out", key, "--roots", `${folder}/roots.json`);
  const limits = ["--max-nodes", "3", "--max-services", "10", "--expires", "60d"];
  await arctic.text("license", "issue", "--key", key, ...limits, "--out", license);
  const starts = GATEWAYS.flatMap((host) =>
    PROGRAMS.map((program) => programs.start(host, program, { file: builtFileIn(release, program) })),
  );
  await Promise.all(starts);
  await arctic.text("compose", "apply", "-f", COMPOSE_FILE, "--license-file", license, "--save-config", "--yes");
  await waitUntilSettled(arctic);
}

/** Waits until all peers have the same state, and both services are active at both ends. */
export async function waitUntilSettled(arctic: Arctic): Promise<void> {
  await waitUntilConverged(arctic, GATEWAYS);
  await waitUntilActive(arctic, ["server-lan", "own-address"], ["alpha", "gamma"]);
}
