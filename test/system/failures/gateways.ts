/** The two ways to join the sites: plain routers, and a real cluster. */
import { join } from "node:path";
import type { Child } from "@arctic/testkit/hosts/world.ts";
import { programArguments, withNodeOptions } from "@arctic/testkit/base/programs.ts";
import type { Gateway } from "./matrix.ts";
import { addressOf, GATEWAYS, LANS, type Sites, shell } from "./sites.ts";

export interface Gateways {
  /** Starts the gateways' programs for the first time, and allows all traffic between the sites. */
  connect(): Promise<void>;
  /** Starts a gateway's programs again. */
  start(gateway: Gateway): Promise<void>;
  /** Kills the processes that `start` has started, but not their children. */
  killMainProcesses(gateway: Gateway): Promise<void>;
  /** Does what a routing protocol would do after a gateway's uplink gets a new address. */
  reroute(gateway: Gateway, address: string): Promise<void>;
  /** The output of the gateways' programs. */
  logs(): string[];
}

export interface Cluster extends Gateways {
  /** Starts the gateways' programs for the first time, and forms a cluster without networks. */
  form(): Promise<void>;
  /** Runs the CLI on a gateway, and returns its output. Throws if the command fails. */
  arctic(gateway: Gateway, words: string): Promise<string>;
}

/** Environment variables for a gateway's programs. */
export type Settings = (gateway: Gateway) => Readonly<Record<string, string>>;

const BUILT_FILES = {
  arctic: "packages/cli/bin/arctic.js",
  "arctic-agent": "packages/agent/dist/main.js",
  "arctic-dataplane": "packages/dataplane/dist/main.js",
} as const;
const AGENT_PORT = 8080;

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
    reroute,
    logs: () => [],
  };
}

/** @param checkout a built checkout whose programs run instead of the programs under test. */
export function arcticGateways(sites: Sites, checkout?: string, settings?: Settings): Cluster {
  const started: { gateway: Gateway; child: Child }[] = [];
  const commandLine = (gateway: Gateway, program: keyof typeof BUILT_FILES): string[] => [
    "env",
    "LOG_FORMAT=text",
    `API_PORT=${AGENT_PORT}`,
    `ARCTIC_CONFIG=${sites.folder}/${gateway}.json`,
    `ARCTIC_STATE_DIR=${sites.folder}/${gateway}-agent`,
    `ARCTIC_DATAPLANE_STATE_DIR=${sites.folder}/${gateway}`,
    `ARCTIC_DATAPLANE_SOCKET=${sites.folder}/${gateway}.sock`,
    ...Object.entries(settings?.(gateway) ?? {}).map(([name, value]) => `${name}=${value}`),
    process.execPath,
    ...(checkout === undefined ? programArguments(program) : withNodeOptions(join(checkout, BUILT_FILES[program]))),
  ];
  const start = async (gateway: Gateway): Promise<void> => {
    const dataplane = sites.start(gateway, ...commandLine(gateway, "arctic-dataplane"));
    const agent = sites.start(gateway, ...commandLine(gateway, "arctic-agent"));
    started.push({ gateway, child: dataplane }, { gateway, child: agent });
    await Promise.all([dataplane.waitFor(/dataplane_started/), agent.waitFor(/agent.listening/)]);
  };
  const arctic = (gateway: Gateway, words: string): Promise<string> =>
    sites.inside(gateway, ...commandLine(gateway, "arctic"), ...words.split(" "));
  const identity = (gateway: Gateway): string =>
    `--name ${gateway} --url https://127.0.0.1:${AGENT_PORT} --recovery-token-file ${sites.folder}/${gateway}-agent/recovery.token`;
  const form = async (): Promise<void> => {
    await Promise.all(GATEWAYS.map(start));
    // The entry joins, because it may be behind NAT.
    const created = await arctic("exit", `init ${identity("exit")} --license-key ${sites.folder}/license.key`);
    await arctic("entry", `join ${/arctic1:\S+/.exec(created)?.[0]} ${identity("entry")}`);
  };
  return {
    form,
    arctic,
    connect: async () => {
      await form();
      for (const gateway of GATEWAYS) await arctic("exit", `networks add ${LANS[gateway]}.0/24 --peer ${gateway}`);
      await arctic("exit", "access allow --name mesh --from all --to all");
    },
    start,
    killMainProcesses: async (gateway) => {
      const own = started.filter((one) => one.gateway === gateway);
      for (const { child } of own) child.process.kill("SIGKILL");
    },
    reroute: async () => {},
    logs: () =>
      started.flatMap(({ gateway, child }) =>
        child
          .output()
          .trimEnd()
          .split("\n")
          .map((line) => `${gateway}: ${line}`),
      ),
  };
}
