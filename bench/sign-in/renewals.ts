/**
 * Compares a cluster on loopback with one person at a gateway, and with many people. That gateway is the built agent, and the data planes are
 * scripted. Renewals run in real time. Heartbeats are faster than usual, which overstates the people's share of the gossip.
 */

import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Person } from "@arctic/client";
import type { PageFile } from "@arctic/client/internal";
import { until } from "@arctic/testkit/agents/agents.ts";
import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { PageVisitor } from "@arctic/testkit/agents/page-visitor.ts";
import { reportWith, startScriptedDataplane } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import {
  CLIENT,
  type IdentityProvider,
  SCOPES,
  startIdentityProvider,
} from "@arctic/testkit/sign-in/identity-provider.ts";
import type { Client } from "../../packages/agent/src/api/client/index.ts";
import { rssOf, type Started, started, stopped } from "../agent/built.ts";
import { limited, median, type Row, row, shown } from "../support/report.ts";
import { LEASE_SECONDS, seedPeople, seedTokens } from "./seed.ts";

export interface Size {
  readonly people: number;
  readonly sites: number;
  readonly heartbeatSeconds: number;
}

const PAGE_URL = "https://vpn.example.com";
/** A peer offers its own records after every tenth heartbeat, so a window of this many heartbeats has one offer. */
const WINDOW_HEARTBEATS = 10;
/** With the usual heartbeat of a minute, the common lease advances once in this many windows. */
const WINDOWS_PER_STEP = LEASE_SECONDS / 8 / 60 / WINDOW_HEARTBEATS;
const SETTLE_MS = 6_000;
const RENEWAL_INTERVAL_S = 270;

export async function renewalRows({ people, sites, heartbeatSeconds }: Size): Promise<Row[]> {
  const folder = mkdtempSync(join(tmpdir(), "arctic-sign-in-"));
  const socket = join(folder, "dataplane.sock");
  const dataplane = startScriptedDataplane(socket, reportWith(["10.1.0.1/24"]));
  dataplane.devicePort = 51_841;
  const provider = await startIdentityProvider({ redirectUris: [`${PAGE_URL}/callback`] });
  const cluster = await startLoopbackCluster(sites, undefined, () => ({
    heartbeatEveryMs: heartbeatSeconds * 1000,
    logLevel: "error",
  }));
  const { agent, client, made } = cluster.at(0);
  const { stateDir } = agent.config;
  const settings = {
    API_PORT: String(agent.agent.status().port),
    ARCTIC_DATAPLANE_SOCKET: socket,
    CLUSTER_HEARTBEAT_INTERVAL_SECONDS: String(heartbeatSeconds),
    ARCTIC_SIGN_IN_HOST: "127.0.0.1",
    ARCTIC_SIGN_IN_PORT: "0",
    ARCTIC_SIGN_IN_BEHIND_PROXY: "on",
  };
  const measure = (gateway: Started) => measureWindow(gateway, cluster, provider, WINDOW_HEARTBEATS * heartbeatSeconds);
  await agent.agent.stop();
  let gateway = await started(stateDir, cluster.authority.rootsPath, settings);
  try {
    await delegate(cluster, provider);
    const sample = await enrol(client, provider, "first");
    const before = await measure(gateway);
    await stopped(gateway.process);
    const owner = { stateDir, peerId: made.peer_id, customerId: cluster.authority.customerId };
    const leaseBytes = seedPeople(owner, provider.issuer, people, sample);
    await seedTokens(stateDir, provider, people);
    const outageEndedAt = performance.now();
    gateway = await started(stateDir, cluster.authority.rootsPath, settings);
    await until(
      "an idle peer has the people",
      async () => (await cluster.at(1).client.getSignIn()).people_count >= people,
    );
    const hasLease = ({ leases }: Person) => leases.some(({ is_active }) => is_active);
    const secondsSinceOutage = () => (performance.now() - outageEndedAt) / 1000;
    while (!(await cluster.at(1).client.allPeople()).every(hasLease) && secondsSinceOutage() < 900) await sleep(5_000);
    const recoverySeconds = secondsSinceOutage();
    // The first offer on a link names all records, and belongs to the cost of a start.
    await sleep(WINDOW_HEARTBEATS * heartbeatSeconds * 1000);
    const after = await measure(gateway);
    const renewalPercent = (after.cpuMsPerRenewal * people) / RENEWAL_INTERVAL_S / 10;
    const memoryMb = rssOf(gateway.process);

    const startedAt = performance.now();
    const { public_key } = await enrol(client, provider, "last");
    await until("the plan has the device", () => JSON.stringify(dataplane.plan).includes(public_key));
    const enrolMs = performance.now() - startedAt;
    // An idle peer receives the common lease once, and offers it to each other peer.
    const gossipBytes = after.gossipBytes + (leaseBytes * (sites - 1)) / WINDOWS_PER_STEP;
    return [
      limited(`CPU time of the renewals for ${people} people`, "% of a core", renewalPercent, 3),
      limited(`after a provider has refused ${people} people, until all have access again`, "s", recoverySeconds, 600),
      shown("CPU time of the gateway's agent in all", "% of a core", after.cpuPercent),
      shown("the same with one person", "% of a core", before.cpuPercent),
      row(
        `gossip of an idle peer among ${sites}, in ten heartbeats`,
        "bytes",
        gossipBytes,
        "one person",
        before.gossipBytes,
        { atMost: 1.1 },
      ),
      limited(`sign-in and a new device beside ${people} people, until the plan has it`, "ms", enrolMs, 2_000),
      shown(`memory of the gateway's agent with ${people} people`, "MB", memoryMb),
    ];
  } finally {
    await stopped(gateway.process);
    await cluster.remove();
    await provider.stop();
    dataplane.close();
    rmSync(folder, { recursive: true, force: true });
  }
}

async function delegate(cluster: TestCluster, { issuer }: IdentityProvider): Promise<void> {
  const { client, made } = cluster.at(0);
  await until("the gateway has a data plane", async () => (await client.getPeer(made.peer_id)).has_dataplane);
  await client.putNetwork("office", { cidr: "10.1.0.0/24", peer_ids: [made.peer_id] });
  await client.putSignInSecret({ issuer, client_id: CLIENT.client_id, client_secret: CLIENT.secret });
  await client.putDelegation({
    issuer,
    client_id: CLIENT.client_id,
    scopes: SCOPES,
    gateways: [{ peer_id: made.peer_id, url: PAGE_URL }],
    groups: [{ group: "staff", claim: "groups", value: "staff" }],
    lease_seconds: LEASE_SECONDS,
    range: "10.213.0.0/16",
  });
  await client.putRule("staff", { from: ["staff"], to: ["office"] });
}

async function enrol(client: Client, provider: IdentityProvider, login: string): Promise<PageFile> {
  const port = await until("the page is open", async () => (await client.getSignInGateway()).port);
  const visitor = new PageVisitor({ url: PAGE_URL, origin: () => `http://127.0.0.1:${port}` });
  provider.accounts.set(login, { groups: ["staff"] });
  await visitor.signIn(login);
  return visitor.addDevice("laptop");
}

/** Renewals come in rounds, so the seconds without a renewal give the baseline of the CPU time. */
async function measureWindow(gateway: Started, cluster: TestCluster, provider: IdentityProvider, seconds: number) {
  const gossipBytes = async (): Promise<number> => {
    const metrics = await cluster.at(1).client.getMetrics();
    return sum([...metrics.matchAll(/^\w*gossip_bytes_total\{.*\} (\d+)$/gm)].map(([, value]) => Number(value)));
  };
  await sleep(SETTLE_MS);
  const bytesBefore = await gossipBytes();
  const slices: { cpuMs: number; renewals: number }[] = [];
  while (slices.length < seconds) {
    const before = { cpuMs: cpuMsOf(gateway), renewals: provider.renewals };
    await sleep(1_000);
    slices.push({ cpuMs: cpuMsOf(gateway) - before.cpuMs, renewals: provider.renewals - before.renewals });
  }
  const idleMs = median(slices.filter(({ renewals }) => renewals === 0).map(({ cpuMs }) => cpuMs));
  const rounds = slices.filter(({ renewals }) => renewals > 0);
  return {
    gossipBytes: (await gossipBytes()) - bytesBefore,
    cpuPercent: sum(slices.map(({ cpuMs }) => cpuMs)) / seconds / 10,
    cpuMsPerRenewal: sum(rounds.map(({ cpuMs }) => cpuMs - idleMs)) / sum(rounds.map(({ renewals }) => renewals)),
  };
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

/** The CPU time of all threads. `schedstat` has nanoseconds, and `stat` only hundredths of a second. */
function cpuMsOf({ process: { pid } }: Started): number {
  const tasks = readdirSync(`/proc/${pid}/task`).map((task) =>
    readFileSync(`/proc/${pid}/task/${task}/schedstat`, "utf8"),
  );
  return sum(tasks.map((text) => Number.parseInt(text, 10))) / 1e6;
}
