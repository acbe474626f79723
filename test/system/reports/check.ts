/**
 * Seeds faults into a real cluster. `status` on every peer, `doctor` and the metrics must name each fault, and no
 * other. The dashboard must display the same problems, states and matrix as the CLI.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { makeHosts } from "@arctic/testkit/hosts/world.ts";
import { formCluster } from "../networks/cluster.ts";
import { type Gateway, type Setup, uplinkOf } from "../networks/model/layout.ts";
import { AGENT_PORT, type Call, placesOf, type Sites, shell, wireUp } from "../networks/sites.ts";
import type { SeededFault, Tools } from "./faults.ts";
import { disagreements, openDashboard } from "./views.ts";

const GATEWAYS: readonly Gateway[] = ["a", "b", "c"];
const SETUP: Setup = {
  hosts: GATEWAYS.map((name) => ({ name, configuration: "blank", allowHost: "none", hasNamespace: true })),
  hasSameAddresses: false,
  isLossy: false,
};
const HEALTHY = [
  "networks add 10.71.1.0/24 --peer a --group branches",
  "networks add 10.71.3.0/24 --peer b",
  "networks add 10.71.2.0/24 --peer c --group branches",
  "access allow --from branches --to b",
];
const LIMIT_MS = 90_000;
/** A data plane fault is reported only after four seconds, so watch a quiet cluster for longer than that. */
const QUIET_MS = 6_000;

interface Listed {
  readonly code: string;
  readonly severity: string;
  readonly subject: { readonly name: string };
}

/** Forms a healthy cluster, opens its dashboard, and removes both after `use`. */
async function withCluster(use: (sites: Sites, tools: Tools, dashboard: Call) => Promise<void>): Promise<void> {
  const sites = await makeHosts(placesOf(SETUP));
  await withCleanup(sites.destroy, async () => {
    await wireUp(sites, SETUP);
    const tools = {
      ...(await formCluster(sites, SETUP)),
      shell: (place, script) => shell(sites, place, script),
    } as Tools;
    for (const line of HEALTHY) await tools.arctic(line);
    // Saves the other peers' fingerprints, which `--url` needs.
    await tools.arctic("status");
    await use(sites, tools, await openDashboard(sites, tools));
  });
}

/** Calls `onResult` for each fault with the reports that were wrong. */
export function seedFaults(
  faults: readonly SeededFault[],
  onResult: (name: string, wrong: readonly string[]) => void,
): Promise<void> {
  return withCluster(async (_sites, tools, dashboard) => {
    const healthy = await wrongReports(tools, { expected: [] }, QUIET_MS);
    onResult("a healthy cluster", [...healthy, ...(await lastingDisagreements(tools, dashboard))]);
    for (const fault of faults) {
      await fault.seed(tools);
      const wrong = await wrongReports(tools, fault, fault.expected.length === 0 ? QUIET_MS : 0);
      wrong.push(...(await lastingDisagreements(tools, dashboard)));
      for (const [line, pattern] of Object.entries(fault.outputs ?? {})) {
        const { stdout, stderr } = await tools.run(line);
        if (!pattern.test(stdout)) wrong.push(`${line} says ${stdout}${stderr}`);
      }
      await fault.heal(tools);
      const after = await wrongReports(tools, { expected: [], ...(fault === faults.at(-1) && { silences: "c" }) }, 0);
      onResult(fault.name, [...wrong, ...after.map((text) => `after the repair, ${text}`)]);
    }
  });
}

/**
 * The views are read one after the other, so they may differ for a moment. Returns the differences that
 * persist until the timeout.
 */
async function lastingDisagreements(tools: Tools, dashboard: Call): Promise<string[]> {
  for (const endsAt = performance.now() + LIMIT_MS; ; await sleep(300)) {
    const found = await disagreements(tools, dashboard);
    if (found.length === 0 || performance.now() > endsAt) return found;
  }
}

/**
 * Waits until all reports have been correct for `lastingMs`. Returns the reports that are still wrong at the timeout.
 */
async function wrongReports(tools: Tools, fault: Pick<SeededFault, "expected" | "silences">, lastingMs: number) {
  const isRight = (found: readonly string[]) =>
    found.length === fault.expected.length &&
    fault.expected.every((pattern) =>
      found.some((one) => new RegExp(`^${pattern.replace(/ (.*)/, " ($1)")}$`).test(one)),
    );
  const endsAt = performance.now() + LIMIT_MS;
  for (let wrongAt = performance.now(); ; await sleep(700)) {
    const reports = await reportsOf(tools, fault.silences);
    const wrong = reports.flatMap(([source, found]) => (isRight(found) ? [] : `${source} says [${found.join(", ")}]`));
    if (wrong.length > 0) wrongAt = performance.now();
    if (wrong.length === 0 ? performance.now() - wrongAt >= lastingMs : performance.now() > endsAt) return wrong;
  }
}

async function reportsOf({ run, shell }: Tools, silent: string | undefined): Promise<[string, string[]][]> {
  const listed = async (line: string, field: string): Promise<[string, string[]]> => {
    const { stdout, stderr } = await run(`${line} --json`);
    const problems: Listed[] | undefined = JSON.parse(stdout || "{}")[field];
    const serious = problems?.filter(({ severity }) => severity !== "note");
    return [line, serious?.map(({ code, subject }) => `${code} ${subject.name}`.trim()) ?? [stderr.trim()]];
  };
  const reports = [await listed("doctor", "diagnoses")];
  for (const name of GATEWAYS.filter((one) => one !== silent))
    reports.push(await listed(`status --url https://${uplinkOf(name)}:${AGENT_PORT}`, "problems"));
  const metrics = await shell("b", `curl -sk https://127.0.0.1:${AGENT_PORT}/metrics`);
  const series = [...metrics.matchAll(/^arctic_problems\{code="(\w+)".*subject="(.*)"\} (\d+)$/gm)];
  const counted = series.flatMap(([, code, name, count]) => Array(Number(count)).fill(`${code} ${name}`.trim()));
  return [...reports, ["the metrics of b", counted]];
}
