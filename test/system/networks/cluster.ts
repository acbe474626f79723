/**
 * A real cluster on the gateways, formed and changed with the CLI. The operator works from the wire,
 * through gateway a.
 */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import type { Ran } from "@arctic/testkit/cli/arctic.ts";
import type { Child } from "@arctic/testkit/hosts/world.ts";
import { baseEnvironment, programArguments } from "@arctic/testkit/base/programs.ts";
import type { Program } from "./model/history.ts";
import { cidrOf, connectedLans, type Gateway, type Host, type Setup, uplinkOf } from "./model/layout.ts";
import type { Answer, Question } from "./questions.ts";
import { AGENT_PORT, callsTo, type Sites } from "./sites.ts";

export interface Cluster {
  /** Runs a command line. Throws if it fails. */
  arctic(line: string): Promise<string>;
  /** Runs a command line that may fail. */
  run(line: string): Promise<Ran>;
  ask(questions: readonly Question[]): Promise<Answer[]>;
  stop(gateway: Gateway, program: Program, signal: NodeJS.Signals): Promise<void>;
  start(gateway: Gateway, program: Program): Promise<void>;
}

export const PROGRAMS = ["arctic-dataplane", "arctic-agent"] as const;
const IS_READY = { "arctic-dataplane": /dataplane_started/, "arctic-agent": /agent.listening/ };
const pathOf = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));
const isBuilt = (): boolean => process.env.ARCTIC_TEST_BUILT === "1";
const nodeOptions = (): string[] => [
  ...(isBuilt() ? [] : ["--conditions=arctic-source"]),
  "--disable-warning=ExperimentalWarning",
];
const urlOf = (gateway: Gateway): string => `https://${uplinkOf(gateway)}:${AGENT_PORT}`;

/**
 * Forms the cluster. Its programs exit when the sites are removed.
 * @param agentSettings further settings of each gateway's agent, as `NAME=VALUE`.
 */
export async function formCluster(
  sites: Sites,
  setup: Setup,
  agentSettings: Partial<Record<Gateway, readonly string[]>> = {},
): Promise<Cluster> {
  const running = new Map<string, Child>();
  const start = async (gateway: Gateway, program: Program) => {
    const host = setup.hosts.find(({ name }) => name === gateway) as Host;
    const settings = program === "arctic-agent" ? (agentSettings[gateway] ?? []) : [];
    const child = sites.start(gateway, "env", ...settings, ...commandLineOf(sites, setup, host, program));
    running.set(`${gateway} ${program}`, child);
    await child.waitFor(IS_READY[program]);
  };
  const [run] = await Promise.all([
    startCommand(sites),
    ...setup.hosts.flatMap(({ name }) => PROGRAMS.map((program) => start(name, program))),
  ]);
  const configOf = (gateway: Gateway) => `${sites.folder}/${gateway}.json`;
  const arctic = async (line: string, gateway: Gateway = "a") => {
    const { code, stdout, stderr } = await run(line, configOf(gateway));
    if (code !== 0) throw new Error(`arctic ${line} ended with ${code}: ${stderr.trim()}`);
    return stdout + stderr;
  };
  const own = (name: Gateway) =>
    `--name ${name} --url ${urlOf(name)} --recovery-token-file ${sites.folder}/${name}-agent/recovery.token`;
  await arctic(`init ${own("a")} --license-key ${sites.folder}/license.key`);
  for (const { name } of setup.hosts.filter((host) => host.name !== "a")) {
    const ticket = /arctic1:\S+/.exec(await arctic("peers invite"))?.[0];
    await arctic(`join ${ticket} ${own(name)}`, name);
  }
  const questions = [process.execPath, ...nodeOptions(), pathOf("./questions.ts"), configOf("a"), urlOf("a")];
  const call = callsTo(sites.start("wire", ...questions));
  return {
    arctic,
    run: (line) => run(line, configOf("a")),
    ask: (asked) => call("ask", asked),
    start,
    stop: async (gateway, program, signal) => running.get(`${gateway} ${program}`)?.end(signal),
  };
}

function commandLineOf(sites: Sites, setup: Setup, host: Host, program: Program): string[] {
  const { name, allowHost, hasNamespace, isMetered, hasFlowLog } = host;
  const lans = connectedLans(setup, name).filter(({ link }) => link === "lan0");
  const settings = {
    "arctic-agent": [
      `API_PORT=${AGENT_PORT}`,
      `ARCTIC_ADVERTISE=${uplinkOf(name)}:${AGENT_PORT}`,
      `ARCTIC_STATE_DIR=${sites.folder}/${name}-agent`,
      ...(isMetered ? ["ARCTIC_METERED=on"] : []),
    ],
    "arctic-dataplane": [
      `ARCTIC_DATAPLANE_STATE_DIR=${sites.folder}/${name}`,
      ...(allowHost === "none" ? [] : [`ARCTIC_EXIT_ALLOW_HOST=${lans.map((lan) => cidrOf(lan[allowHost]))}`]),
      ...(hasFlowLog ? ["ARCTIC_FLOW_LOG=on"] : []),
    ],
  }[program];
  return [
    ...(hasNamespace ? [] : ["setpriv", "--bounding-set=-sys_admin"]),
    "env",
    "LOG_FORMAT=text",
    `ARCTIC_DATAPLANE_SOCKET=${sites.folder}/${name}.sock`,
    ...settings,
    process.execPath,
    ...programArguments(program),
  ];
}

/** Keeps the CLI loaded in one process on the wire, so that commands take a tenth of the time. */
async function startCommand(sites: Sites): Promise<(line: string, configPath: string) => Promise<Ran>> {
  const command = pathOf(`../../../packages/cli/${isBuilt() ? "dist/arctic.js" : "src/arctic.ts"}`);
  const child = fork(pathOf("../../../testkit/src/cli/warm-process.ts"), [command], {
    execPath: "ip",
    execArgv: ["netns", "exec", sites.name("wire"), process.execPath, ...nodeOptions()],
  });
  await nextMessage(child);
  return async (line, configPath) => {
    const environment = { ...baseEnvironment(), HOME: sites.folder, NO_COLOR: "1", ARCTIC_CONFIG: configPath };
    child.send({ args: line.split(" "), environment });
    return (await nextMessage(child)) as Ran;
  };
}

async function nextMessage(child: ChildProcess): Promise<unknown> {
  const [message] = await once(child, "message", { signal: AbortSignal.timeout(100_000) });
  return message;
}
