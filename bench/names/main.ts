import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { numberFlag, parseFlags } from "@arctic/testkit/base/flags.ts";
import { BENCHMARKS } from "@arctic/testkit/commands/benchmarks.ts";
import { makeHosts } from "@arctic/testkit/hosts/world.ts";
import { type Cluster, formCluster, PROGRAMS } from "../../test/system/networks/cluster.ts";
import type { Place, Setup } from "../../test/system/networks/model/layout.ts";
import { placesOf, shell, wireUp } from "../../test/system/networks/sites.ts";
import { limited, median, type Row, report, shown, withBaseline } from "../support/report.ts";

/**
 * Measures the resolvers of a cluster with three sites and many names: the time of a cached answer compared with
 * dnsmasq alone, how soon each site answers a change, the queries lost during changes and restarts, and memory.
 */

const { values } = parseFlags(BENCHMARKS.names);
const nameCount = numberFlag("names", values.names, 1);
const rounds = numberFlag("rounds", values.rounds, 1);
const queries = numberFlag("queries", values.queries, 1);

const CLIENT = fileURLToPath(new URL("./client.py", import.meta.url));
const LOAD = fileURLToPath(new URL("../../testkit/src/traffic/queries.py", import.meta.url));
const SITES = [
  { gateway: "a", client: "pc-a", prefix: "10.71.1" },
  { gateway: "b", client: "pc-b", prefix: "10.71.3" },
  { gateway: "c", client: "pc-c", prefix: "10.71.2" },
] as const;
const SETUP: Setup = {
  hosts: SITES.map(({ gateway }) => ({ name: gateway, configuration: "blank", allowHost: "none", hasNamespace: true })),
  hasSameAddresses: false,
  isLossy: false,
};
const DNSMASQ = ["dnsmasq", "--keep-in-foreground", "--log-facility=-", "--pid-file", "-C", "/dev/null", "-R", "-h"];
const ZONE = ["--address=/corp.example/10.71.3.10", "--local-ttl=3600"];
/** Nobody notices a fraction of a millisecond in a DNS answer. */
const MOST_ANSWER_US = 1000;
const CACHED = "www.corp.example";
/** The baseline's server and client are two machines without Arctic, on a bridge like that of a LAN. */
const PLAIN = { server: "guest-b", client: "guest-a", address: "10.99.0.1" } as const;
/** The data plane returns unused memory when it is quiet. */
const SETTLE_MS = 15_000;

process.env.ARCTIC_TEST_BUILT = "1";
const sites = await makeHosts(placesOf(SETUP));
const rows: Row[] = [];
await withCleanup(sites.destroy, async () => {
  await wireUp(sites, SETUP);
  const cluster = await formCluster(sites, SETUP);
  for (const { gateway, prefix } of SITES) await cluster.arctic(`networks add ${prefix}.0/24 --peer ${gateway}`);
  await cluster.arctic("access allow --from all --to all");
  await Promise.all([startDnsmasq("pc-b", ...ZONE), startBaseline()]);
  await sleep(SETTLE_MS);
  const dataplaneMb = await residentMb("dataplane/dist/main");
  await addNames(cluster);
  await sleep(SETTLE_MS);
  rows.push(
    limited(`memory of dnsmasq with ${nameCount} names`, "MB", await residentMb("^dnsmasq"), 10),
    shown("memory of the DNS proxy", "MB", await residentMb("dist/dns-proxy.js .*--table=/")),
    shown(
      "growth of the data plane's process",
      "MB",
      Math.max(0, (await residentMb("dataplane/dist/main")) - dataplaneMb),
    ),
    await cachedAnswerRow("new"),
    await cachedAnswerRow("same"),
    ...(await changeRows(cluster)),
    await restartRow(cluster),
  );
});
report(rows);

async function startDnsmasq(place: Place, ...options: string[]): Promise<void> {
  await sites.start(place, ...DNSMASQ, ...options).waitFor(/started, version/);
}

async function startBaseline(): Promise<void> {
  await shell(sites, "wire", "ip link add plain up type bridge");
  for (const [at, place] of [PLAIN.server, PLAIN.client].entries()) {
    const pair = `plain${at} up master plain type veth peer name plain netns ${sites.name(place)}`;
    await shell(sites, "wire", `ip link add ${pair}`);
    await shell(sites, place, `ip link set plain up; ip address add 10.99.0.${at + 1}/24 dev plain`);
  }
  await startDnsmasq(PLAIN.server, "--port=5300", ...ZONE);
  await startDnsmasq(PLAIN.server, "--server=127.0.0.1#5300", "--cache-size=5000");
}

async function addNames({ arctic, run }: Cluster): Promise<void> {
  const names = Array.from(
    { length: nameCount },
    (_, at) => `  - { name: n${at}, address: 10.71.3.${20 + (at % 200)} }\n`,
  );
  const exported = (await run("compose export")).stdout.replace(/^names:.*\n/m, "");
  await arctic(`compose apply ${await sites.file("names.yaml", `${exported}names:\n${names.join("")}`)}`);
  await arctic("names forward corp.example --to 10.71.3.10");
  await Promise.all((await watchSites("n0.arctic.internal", "10.71.3.20")).map(({ answeredAt }) => answeredAt));
  await Promise.all((await watchSites(CACHED, "10.71.3.10")).map(({ answeredAt }) => answeredAt));
}

/** Resolves when a client at each site has begun to ask for the name. */
function watchSites(name: string, address: string): Promise<{ answeredAt: Promise<number> }[]> {
  const watches = SITES.map(async ({ client, prefix }) => {
    const child = sites.start(client, "python3", CLIENT, `${prefix}.1`, name, "await", address);
    await child.waitFor(/asking/);
    return { answeredAt: child.waitFor(/(?<=answered at )\d+\n/, 600_000).then(Number) };
  });
  return Promise.all(watches);
}

async function cachedAnswerRow(socket: "new" | "same"): Promise<Row> {
  const timeAt = async (client: Place, server: string): Promise<number> =>
    Number(await sites.inside(client, "python3", CLIENT, server, CACHED, socket, String(queries)));
  const arctic: number[] = [];
  const alone: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    arctic.push(await timeAt("pc-a", "10.71.1.1"));
    alone.push(await timeAt(PLAIN.client, PLAIN.address));
  }
  const name = `a cached answer to ${socket === "new" ? "a new socket" : "the same socket"}`;
  const bounded = withBaseline(limited(name, "µs", median(arctic), MOST_ANSWER_US), "dnsmasq alone", median(alone));
  return { ...bounded, limit: { text: bounded.target, holds: bounded.ok } };
}

/** Adds one name in each round, while a client asks the far site's server for new names. */
async function changeRows({ arctic }: Cluster): Promise<Row[]> {
  const endLoad = await startLoad("corp.example");
  const delays: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    const watches = await watchSites(`new${round}.arctic.internal`, "10.71.3.10");
    await arctic(`names add new${round} 10.71.3.10`);
    const storedAt = Date.now();
    delays.push(Math.max(storedAt, ...(await Promise.all(watches.map(({ answeredAt }) => answeredAt)))) - storedAt);
  }
  return [
    limited(`from a change to its answer at every site, worst of ${rounds}`, "ms", Math.max(...delays), 2_000),
    await endLoad("meanwhile"),
  ];
}

async function restartRow(cluster: Cluster): Promise<Row> {
  const endLoad = await startLoad("example.org");
  for (const signal of ["SIGTERM", "SIGKILL"] as const) {
    for (const program of PROGRAMS) await cluster.stop("a", program, signal);
    for (const program of PROGRAMS) await cluster.start("a", program);
    await sleep(SETTLE_MS / 3);
  }
  return endLoad("for public names during a restart and a crash");
}

/** Makes a client ask for new names. The returned function ends that, and reports the losses. */
async function startLoad(domain: string): Promise<(when: string) => Promise<Row>> {
  const load = sites.start("pc-a", "python3", LOAD, "10.71.1.1", domain, "steady");
  await load.waitFor(/asking/);
  return async (when) => {
    load.process.stdin?.end();
    const [answered = 0, lost = 0] = (await load.waitFor(/answered.*\n/)).match(/\d+/g)?.map(Number) ?? [];
    return limited(`queries lost of ${answered + lost} ${when}`, "queries", lost, 0);
  };
}

/** Sums the resident memory of the matching processes on gateway a. */
async function residentMb(pattern: string): Promise<number> {
  const pids = await sites.inside("a", "sh", "-c", 'exec pgrep --ns $$ --nslist net -f "$0"', pattern);
  const statuses = pids
    .trim()
    .split("\n")
    .map((pid) => readFileSync(`/proc/${pid}/status`, "utf8"));
  return statuses.reduce((sum, status) => sum + Number(/^VmRSS:\s+(\d+)/m.exec(status)?.[1]) / 1_000, 0);
}
