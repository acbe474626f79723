/**
 * A real cluster on the gateways, formed and changed with the CLI. The operator works from the wire,
 * through gateway a.
 */

import { fileURLToPath } from "node:url";
import { baseEnvironment } from "@arctic/testkit/base/programs.ts";
import type { Ran } from "@arctic/testkit/cli/arctic.ts";
import { WarmCli } from "@arctic/testkit/cli/warm-cli.ts";
import { type Gateway as Programs, startCluster } from "@arctic/testkit/cluster/cluster.ts";
import type { Program } from "./model/history.ts";
import { cidrOf, connectedLans, type Gateway, type Host, PROVIDER_DNS, type Setup, uplinkOf } from "./model/layout.ts";
import { startProviderDns } from "./names/public-names.ts";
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
const pathOf = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));
const isBuilt = (): boolean => process.env.ARCTIC_TEST_BUILT === "1";
const nodeOptions = (): string[] => (isBuilt() ? [] : ["--conditions=arctic-source"]);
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
  const gateways = Object.fromEntries(
    setup.hosts.map((host) => [host.name, programsOf(setup, host, agentSettings[host.name] ?? [])]),
  );
  await startProviderDns(sites);
  const cluster = await startCluster<Gateway>({ world: sites, gateways });
  const cli = new WarmCli(["ip", "netns", "exec", sites.name("wire")]);
  const run = (line: string, configPath: string): Promise<Ran> =>
    cli.run(line.split(" "), { ...baseEnvironment(), HOME: sites.folder, NO_COLOR: "1", ARCTIC_CONFIG: configPath });
  const configOf = (gateway: Gateway) => `${sites.folder}/${gateway}.json`;
  const arctic = async (line: string, gateway: Gateway = "a") => {
    const { code, stdout, stderr } = await run(line, configOf(gateway));
    if (code !== 0) throw new Error(`arctic ${line} ended with ${code}: ${stderr.trim()}`);
    return stdout + stderr;
  };
  const others = cluster.hosts.filter((name) => name !== "a");
  await cluster.form(["a", ...others], (gateway, line) => arctic(line, gateway), urlOf);
  const questions = [process.execPath, ...nodeOptions(), pathOf("./questions.ts"), configOf("a"), urlOf("a")];
  const call = callsTo(sites.start("wire", ...questions));
  return {
    arctic,
    run: (line) => run(line, configOf("a")),
    ask: (asked) => call("ask", asked),
    start: async (gateway, program) => {
      await cluster.start(gateway, program);
    },
    stop: (gateway, program, signal) => cluster.process(gateway, program).end(signal),
  };
}

function programsOf(setup: Setup, host: Host, agentSettings: readonly string[]): Programs {
  const { name, allowHost, hasNamespace, isMetered, hasFlowLog } = host;
  const lans = connectedLans(setup, name).filter(({ link }) => link === "lan0");
  const wrapper = hasNamespace ? [] : ["setpriv", "--bounding-set=-sys_admin"];
  const ofAgent = {
    ...Object.fromEntries(agentSettings.map((text) => text.split(/=(.*)/, 2))),
    API_PORT: String(AGENT_PORT),
    ARCTIC_ADVERTISE: `${uplinkOf(name)}:${AGENT_PORT}`,
    ...(isMetered && { ARCTIC_METERED: "on" }),
  };
  const ofDataplane = {
    ARCTIC_DNS_UPSTREAMS: PROVIDER_DNS,
    ...(allowHost !== "none" && { ARCTIC_EXIT_ALLOW_HOST: lans.map((lan) => cidrOf(lan[allowHost])).join() }),
    ...(hasFlowLog && { ARCTIC_FLOW_LOG: "on" }),
  };
  return {
    "arctic-agent": { wrapper, settings: { ...ofAgent, LOG_FORMAT: "text" } },
    "arctic-dataplane": { wrapper, settings: { ...ofDataplane, LOG_FORMAT: "text" } },
  };
}
