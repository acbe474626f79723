/** Compares what the dashboard displays with what the CLI prints. Both ask the same peer. */
import { fileURLToPath } from "node:url";
import type { AccessMatrix, Overview } from "@arctic/client";
import { type Gateway, uplinkOf } from "../networks/model/layout.ts";
import { AGENT_PORT, type Call, callsTo, type Sites } from "../networks/sites.ts";
import type { Shown } from "./browser.ts";
import type { Tools } from "./faults.ts";

/** This gateway only receives connections, and no fault stops its agent. */
const VIEWED: Gateway = "b";
const AT_VIEWED = `--url https://${uplinkOf(VIEWED)}:${AGENT_PORT}`;

/** Opens the dashboard in a browser on the wire. The browser exits when the sites are removed. */
export async function openDashboard(sites: Sites, { run }: Tools): Promise<Call> {
  const { url } = JSON.parse((await run(`dashboard ${AT_VIEWED} --json`)).stdout);
  const program = fileURLToPath(new URL("./browser.ts", import.meta.url));
  return callsTo(sites.start("wire", process.execPath, "--conditions=arctic-source", program, url));
}

/** Returns a sentence for each list on which the views disagree. */
export async function disagreements({ run }: Tools, dashboard: Call): Promise<string[]> {
  const shown = await dashboard<Shown>("read");
  const status = await run(`status ${AT_VIEWED} --json`);
  const matrix = await run(`access matrix ${AT_VIEWED} --json`);
  if (status.code !== 0 || matrix.code !== 0) return [`the CLI says ${status.stderr}${matrix.stderr}`];
  const printed = linesOf(JSON.parse(status.stdout), JSON.parse(matrix.stdout));
  return (Object.keys(printed) as (keyof Shown)[]).flatMap((list) => {
    const inDashboard = JSON.stringify(shown[list].toSorted());
    const inCli = JSON.stringify(printed[list].toSorted());
    return inDashboard === inCli ? [] : `${list}: the dashboard shows ${inDashboard}, and the CLI ${inCli}`;
  });
}

function linesOf({ problems, sites, networks, services }: Overview, { cells }: AccessMatrix): Shown {
  return {
    problems: problems.map(({ text, summary = text }) => summary),
    sites: sites.map(({ name, state, line }) => `${name}, ${state}, ${line}`),
    map: sites.map(({ name, state }) => `${name}, ${state}`),
    networks: networks.map(({ name, state }) => `${name}, ${state}`),
    services: services.map(({ name, state }) => `${name}, ${state}`),
    matrix: cells.map(({ from, to, state, text }) => `${from}, ${to}, ${state}, ${text}`),
  };
}
