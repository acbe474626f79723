/** Starts Arctic's programs on hosts in network namespaces. Tests and benchmarks start their gateways only through it. */
import { join } from "node:path";
import { connectDataplane, type DataplaneClient } from "@arctic/dataplane";
import { programArguments, withNodeOptions } from "../base/programs.ts";
import type { Child, World } from "../hosts/world.ts";

export type Program = "arctic-dataplane" | "arctic-agent";

export const PROGRAMS: readonly Program[] = ["arctic-dataplane", "arctic-agent"];
export const AGENT_PORT = 8080;

/** How a program runs. */
export interface Options {
  /** Environment variables. */
  readonly settings?: Readonly<Record<string, string>> | undefined;
  readonly flags?: readonly string[] | undefined;
  /** A command that prepares the process, and then executes its remaining arguments. */
  readonly wrapper?: readonly string[] | undefined;
  /** A built program that runs instead of the program under test. */
  readonly file?: string | undefined;
}

/** The programs of a host. A host without an agent gets its plans from the test. */
export type Gateway = Readonly<Partial<Record<Program, Options>>>;

export interface Topology<Host extends string> {
  /** The hosts with their cables. The programs end when it is destroyed. */
  readonly world: Pick<World<Host>, "folder" | "start">;
  readonly gateways: Readonly<Partial<Record<Host, Gateway>>>;
}

/** Runs a command line of the CLI for a host, and returns its output. Throws if the command fails. */
export type RunArctic<Host> = (host: Host, line: string) => Promise<string>;

const READY_BY_PROGRAM = { "arctic-dataplane": /dataplane_started/, "arctic-agent": /agent.listening/ };
const BUILT_FILES = {
  arctic: "packages/cli/bin/arctic.js",
  "arctic-agent": "packages/agent/dist/main.js",
  "arctic-dataplane": "packages/dataplane/dist/main.js",
} as const;

/** The path of a program in a built checkout. */
export const builtFileIn = (checkout: string, program: keyof typeof BUILT_FILES): string =>
  join(checkout, BUILT_FILES[program]);

/** Starts the programs of all gateways, and waits until they are ready. */
export async function startCluster<Host extends string>(topology: Topology<Host>): Promise<Cluster<Host>> {
  const cluster = new Cluster(topology);
  await cluster.startAll();
  return cluster;
}

/** Each host keeps its data plane's state in `FOLDER/HOST`, and its agent's state in `FOLDER/HOST-agent`. */
export class Cluster<Host extends string> {
  readonly #topology: Topology<Host>;
  readonly #launched: { readonly host: Host; readonly program: Program; readonly child: Child }[] = [];
  readonly #clientByHost = new Map<Host, DataplaneClient>();

  /** Starts nothing. */
  constructor(topology: Topology<Host>) {
    this.#topology = topology;
  }

  get hosts(): Host[] {
    return Object.keys(this.#topology.gateways) as Host[];
  }

  async startAll(): Promise<void> {
    await Promise.all(this.hosts.map((host) => this.startHost(host)));
  }

  async startHost(host: Host): Promise<void> {
    const programs = PROGRAMS.filter((program) => this.#topology.gateways[host]?.[program] !== undefined);
    await Promise.all(programs.map((program) => this.start(host, program)));
  }

  /** Like {@link launch}, and waits until the program is ready. */
  async start(host: Host, program: Program, options?: Options): Promise<Child> {
    const child = this.launch(host, program, options);
    await child.waitFor(READY_BY_PROGRAM[program]);
    if (this.#topology.gateways[host]?.["arctic-agent"] === undefined)
      this.#clientByHost.set(host, await connectDataplane(this.#socketOf(host)));
    return child;
  }

  /** @param options for this run only. Flags are added to the topology's, and the other options replace the topology's. */
  launch(host: Host, program: Program, options: Options = {}): Child {
    const { world, gateways } = this.#topology;
    const usual = gateways[host]?.[program] ?? {};
    const { settings = {}, wrapper = [], file } = { ...usual, ...options };
    const variables = Object.entries({ ...this.#placesOf(host, program), ...settings }).map((pair) => pair.join("="));
    const node = [process.execPath, ...(file === undefined ? programArguments(program) : withNodeOptions(file))];
    const flags = [...(usual.flags ?? []), ...(options.flags ?? [])];
    const child = world.start(host, ...wrapper, "env", ...variables, ...node, ...flags);
    this.#launched.push({ host, program, child });
    return child;
  }

  /** The latest process of a program. */
  process(host: Host, program: Program): Child {
    const found = this.#launched.findLast((one) => one.host === host && one.program === program);
    if (found === undefined) throw new Error(`${program} has never run on ${host}`);
    return found.child;
  }

  /** The client of the latest data plane on a host without an agent. */
  dataplane(host: Host): DataplaneClient {
    const client = this.#clientByHost.get(host);
    if (client === undefined) throw new Error(`${host} has no data plane that the test controls`);
    return client;
  }

  /**
   * Founds a cluster with the first host's agent, and joins the other agents with tickets.
   * @param urlOf where `arctic` reaches a host's agent
   */
  async form(
    [founder, ...others]: readonly Host[],
    arctic: RunArctic<Host>,
    urlOf: (host: Host) => string,
  ): Promise<void> {
    if (founder === undefined) throw new Error("a cluster needs a host");
    const { folder } = this.#topology.world;
    const flagsOf = (host: Host): string =>
      `--name ${host} --url ${urlOf(host)} --recovery-token-file ${folder}/${host}-agent/recovery.token`;
    await arctic(founder, `init ${flagsOf(founder)} --license-key ${folder}/license.key`);
    for (const host of others) {
      const ticket = /arctic1:\S+/.exec(await arctic(founder, "peers invite"))?.[0];
      await arctic(host, `join ${ticket} ${flagsOf(host)}`);
    }
  }

  /** The output of all processes so far, each line with its host's name. */
  logs(): string[] {
    return this.#launched.flatMap(({ host, child }) =>
      child
        .output()
        .trimEnd()
        .split("\n")
        .map((line) => `${host}: ${line}`),
    );
  }

  /** Closes the clients of the data planes. */
  close(): void {
    for (const client of this.#clientByHost.values()) client.close();
  }

  #socketOf(host: Host): string {
    return `${this.#topology.world.folder}/${host}.sock`;
  }

  #placesOf(host: Host, program: Program): Record<string, string> {
    const state = `${this.#topology.world.folder}/${host}`;
    const socket = { ARCTIC_DATAPLANE_SOCKET: this.#socketOf(host) };
    return program === "arctic-agent"
      ? { ...socket, ARCTIC_STATE_DIR: `${state}-agent`, API_PORT: String(AGENT_PORT) }
      : { ...socket, ARCTIC_DATAPLANE_STATE_DIR: state };
  }
}

/** Returns gateways without agents, whose data planes all have these options. */
export function dataplanesOn<Host extends string>(
  hosts: readonly Host[],
  options: Options = {},
): Partial<Record<Host, Gateway>> {
  const gateways: Partial<Record<Host, Gateway>> = {};
  for (const host of hosts) gateways[host] = { "arctic-dataplane": options };
  return gateways;
}
