/** The two ways to join the sites: plain routers, and a real cluster. */

import { poll } from "../base/poll.ts";
import { programArguments, withNodeOptions } from "../base/programs.ts";
import { AGENT_PORT, builtFileIn, Cluster as Launcher, PROGRAMS, type Program } from "../cluster/cluster.ts";
import { addressOf, GATEWAYS, type Gateway, LANS, type Sites, shell } from "./sites.ts";

export interface Gateways {
  /** Starts the gateways' programs for the first time, and allows all traffic between the sites. */
  connect(): Promise<void>;
  /** Starts a gateway's programs again. */
  start(gateway: Gateway): Promise<void>;
  /** Kills the processes that `start` has started, but not their children. */
  killMainProcesses(gateway: Gateway): Promise<void>;
  /** Replaces a gateway's data plane, as an upgrade does. The former workers keep their connections. */
  restartDataplane(gateway: Gateway): Promise<void>;
  /** Does what a routing protocol would do after a gateway's uplink gets a new address. */
  reroute(gateway: Gateway, address: string): Promise<void>;
  /** The output of the gateways' programs. */
  logs(): string[];
}

export interface Cluster extends Gateways {
  /** Starts the gateways' programs for the first time, and forms a cluster without networks. */
  form(): Promise<void>;
  /** Adds the LANs to the cluster that `form` has made, and allows all traffic between them. */
  allowAll(): Promise<void>;
  /** Runs the CLI on a gateway, and returns its output. Throws if the command fails. */
  arctic(gateway: Gateway, words: string): Promise<string>;
}

/** Environment variables for a gateway's programs. */
export type Settings = (gateway: Gateway) => Readonly<Record<string, string>>;

/** The provider routes each site's networks, and the kernels of the gateways forward. */
export function plainRouters(sites: Sites, networksOf = (gateway: Gateway) => [`${LANS[gateway]}.0/24`]): Gateways {
  const reroute = async (gateway: Gateway, address: string): Promise<void> => {
    await shell(sites, "wire", ...networksOf(gateway).map((cidr) => `ip route replace ${cidr} via ${address}`));
  };
  return {
    connect: async () => {
      for (const gateway of GATEWAYS) await reroute(gateway, addressOf(gateway));
    },
    start: async () => {},
    killMainProcesses: async () => {},
    restartDataplane: async () => {},
    reroute,
    logs: () => [],
  };
}

/** @param checkout a built checkout whose programs run instead of the programs under test. */
export function arcticGateways(sites: Sites, checkout?: string, settings?: Settings): Cluster {
  const settingsOf = (gateway: Gateway) => ({ LOG_FORMAT: "text", ...settings?.(gateway) });
  const optionsOf = (gateway: Gateway, program: Program) => ({
    settings: settingsOf(gateway),
    file: checkout && builtFileIn(checkout, program),
  });
  const programsOf = (gateway: Gateway) => Object.fromEntries(PROGRAMS.map((one) => [one, optionsOf(gateway, one)]));
  const gateways = Object.fromEntries(GATEWAYS.map((gateway) => [gateway, programsOf(gateway)]));
  const launcher = new Launcher<Gateway>({ world: sites, gateways });
  const arctic = (gateway: Gateway, words: string): Promise<string> => {
    const variables = Object.entries({
      ARCTIC_CONFIG: `${sites.folder}/${gateway}.json`,
      ARCTIC_STATE_DIR: `${sites.folder}/${gateway}-agent`,
      ARCTIC_DATAPLANE_SOCKET: `${sites.folder}/${gateway}.sock`,
      ...settingsOf(gateway),
    }).map((pair) => pair.join("="));
    const cli = checkout === undefined ? programArguments("arctic") : withNodeOptions(builtFileIn(checkout, "arctic"));
    return sites.inside(gateway, "env", ...variables, process.execPath, ...cli, ...words.split(" "));
  };
  const form = async (): Promise<void> => {
    await launcher.startAll();
    // The entry joins, because it may be behind NAT.
    await launcher.form(["exit", "entry"], arctic, () => `https://127.0.0.1:${AGENT_PORT}`);
  };
  const allowAll = async (): Promise<void> => {
    // On a long path, the entry's name reaches the exit after `join` has returned.
    await poll(30_000, async () => ((await arctic("exit", "peers list")).includes("entry") ? undefined : "no entry"));
    for (const gateway of GATEWAYS) await arctic("exit", `networks add ${LANS[gateway]}.0/24 --peer ${gateway}`);
    await arctic("exit", "access allow --name mesh --from all --to all");
  };
  return {
    form,
    allowAll,
    arctic,
    connect: () => form().then(allowAll),
    start: (gateway) => launcher.startHost(gateway),
    killMainProcesses: async (gateway) => {
      for (const program of PROGRAMS) launcher.process(gateway, program).process.kill("SIGKILL");
    },
    restartDataplane: async (gateway) => {
      await launcher.process(gateway, "arctic-dataplane").end("SIGTERM", 30_000);
      await launcher.start(gateway, "arctic-dataplane");
    },
    reroute: async () => {},
    logs: () => launcher.logs(),
  };
}
