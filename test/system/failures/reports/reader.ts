/**
 * A program that reads the reports of the agent on its own host, so it also works while the site is cut off. It answers
 * each line on its input with a snapshot. Its arguments are an operator's configuration and the agent's state directory.
 */
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { createClient, type Overview } from "@arctic/client";
import { siteState } from "@arctic/controlplane";
import { arctic } from "../../../../packages/cli/src/arctic.ts";
import type { KnownCluster } from "../../../../packages/cli/src/config/config.ts";
import { pathsIn } from "../../../../packages/dashboard/src/state/paths.ts";
import { pathLine, problemLine, type Snapshot } from "./judge.ts";

const AGENT = "https://127.0.0.1:8080";
/** The loss above which a path counts as lossy. */
const LOSSY = 0.02;

const [configPath = "", stateDir = ""] = process.argv.slice(2);
const [cluster] = Object.values<KnownCluster>(JSON.parse(readFileSync(configPath, "utf8")).clusters);
if (cluster === undefined) throw new Error(`${configPath} has no cluster`);
const { fingerprint256 } = new X509Certificate(readFileSync(`${stateDir}/tls.pem`));
const client = createClient({
  endpoints: [AGENT],
  trust: { type: "fingerprints", sha256: [fingerprint256.replaceAll(":", "").toLowerCase()] },
  auth: { type: "credentials", clientId: cluster.client_id, clientSecret: cluster.client_secret },
  timeoutMs: 5_000,
});
const nameById = new Map<string, string>((await client.allPeers()).map(({ id, name }) => [id, name]));
const nameOf = (id = ""): string => nameById.get(id) ?? id;
const since = new Date().toISOString();
process.env.ARCTIC_CONFIG = `${stateDir}/no-operator.json`;

for await (const _ of createInterface({ input: process.stdin })) {
  const answer = await snapshot().catch((error: Error) => ({ error: error.message }));
  console.log(JSON.stringify(answer));
}
client.close();

async function snapshot(): Promise<Snapshot> {
  const status = await statusAsRoot();
  const map = await readMap();
  const metrics = execFileSync("curl", ["-sk", `${AGENT}/metrics`], { encoding: "utf8" });
  const problemSeries = [...metrics.matchAll(/^arctic_problems\{code="(\w+)",severity="(?!note).*subject="(.*)"/gm)];
  const lossSeries = [...metrics.matchAll(/^arctic_peer_loss_ratio\{peer_id="(\w+)"\} (.*)/gm)];
  const histories = await Promise.all(status.sites.map(({ id }) => client.getLinkHistory({ peer_id: id, since })));
  const paths = histories.flatMap(({ links }) => links);
  const outages = paths.flatMap((path) => path.outages.map((outage) => ({ ...outage, peer: nameOf(path.peer_id) })));
  const problems = status.problems.map(({ code, subject, facts }) => problemLine(code, subject.name, facts.peer));
  return {
    at: Date.now(),
    lists: {
      "status's problems": problems,
      "status's sites": status.sites.map(({ name, state }) => `${state} ${name}`),
      "status's lossy paths": status.sites.flatMap(({ name, loss = 0 }) => (loss > LOSSY ? name : [])),
      "the map's sites": map.sites,
      "the map's paths": map.paths,
      "the metrics' problems": problemSeries.map(([, code, name]) => problemLine(code, name)),
      "the metrics' lossy paths": lossSeries.flatMap(([, id, loss]) => (Number(loss) > LOSSY ? nameOf(id) : [])),
      "the history's ongoing outages": outages.flatMap(({ peer, outcome }) => (outcome === "ongoing" ? peer : [])),
      "the history's lossy paths": paths.flatMap(({ peer_id, worst_loss = 0 }) =>
        worst_loss > LOSSY ? nameOf(peer_id) : [],
      ),
    },
    outages: outages.map(({ peer, start, end }) => ({ peer, start: Date.parse(start), end: Date.parse(end) })),
  };
}

/** Runs the CLI in this process, which is much cheaper than a new process for each snapshot. */
async function statusAsRoot(): Promise<Overview> {
  const { write } = process.stdout;
  let output = "";
  process.stdout.write = (chunk: string | Uint8Array, ...rest: unknown[]) => {
    output += chunk;
    const written = rest.findLast((one) => typeof one === "function");
    if (typeof written === "function") queueMicrotask(() => written());
    return true;
  };
  try {
    await arctic(["status", "--json", "--url", AGENT, "--recovery-token-file", `${stateDir}/recovery.token`]);
  } finally {
    process.stdout.write = write;
  }
  return JSON.parse(output);
}

/** Reads the map's data as the dashboard does: the overview, and the report of each site that is up. */
async function readMap(): Promise<{ sites: string[]; paths: string[] }> {
  const { sites } = await client.getOverview();
  const asked = sites.filter(({ state }) => state === "up").map(({ id }) => client.viaPeer(id).getReport());
  const reports = (await Promise.allSettled(asked)).flatMap((one) => (one.status === "fulfilled" ? one.value : []));
  const paths = pathsIn(reports);
  return {
    sites: sites.map((site) => `${siteState(site)} ${site.name}`),
    paths: paths.flatMap(({ condition, reporter_id, peer_id }) =>
      condition === "broken" || condition === "lossy" ? pathLine(condition, nameOf(reporter_id), nameOf(peer_id)) : [],
    ),
  };
}
