import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { prepareTicket } from "@arctic/client/portable";
import { problemsOf } from "@arctic/controlplane";
import { until } from "@arctic/testkit/agents/agents.ts";
import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { afterAll, beforeAll, expect, it } from "vitest";
import { composeFrom } from "../../packages/cli/src/compose/export.ts";
import { askMembers } from "../../packages/cli/src/diagnosis/ask-members.ts";

let cluster: TestCluster;
let follower: ChildProcess;
let output = "";
/** What the cluster reported before the follower joined. */
let baseline: Awaited<ReturnType<typeof reports>>;

beforeAll(async () => {
  cluster = await startLoopbackCluster(2);
  const { client, made } = cluster.at(0);
  await client.putNetwork("north", { cidr: "10.1.0.0/24", peer_ids: [made.peer_id] });
  await cluster.settle();
  baseline = await reports();
  const prepared = prepareTicket(Date.now());
  const { ticket } = prepared.issue(await client.createTicket(prepared.body));
  follower = spawn(process.execPath, ["--conditions=arctic-source", join(import.meta.dirname, "main.ts")], {
    env: { ARCTIC_TICKET: ticket },
    stdio: ["ignore", "pipe", "inherit"],
  });
  follower.stdout?.on("data", (part) => {
    output += part;
  });
  await until("the agent knows the follower", followerView);
});

afterAll(async () => {
  follower?.kill("SIGKILL");
  await cluster.remove();
});

async function followerView() {
  return (await cluster.at(0).client.allPeers()).find(({ name }) => name === "follower");
}

/** Collects every report in which the cluster could show a member as faulty, or wait for it. */
async function reports() {
  const { client } = cluster.at(0);
  const [peers, networks, access] = await Promise.all([client.allPeers(), client.allNetworks(), client.getAccess()]);
  const answers = await askMembers(client, peers, (member) => member.getReport());
  return {
    problems: problemsOf({ peers, networks, access, rules: [], services: [] }).map(({ code }) => code),
    outdated: access.outdated_peers,
    answers: answers.map(({ type }) => type),
    readiness: (await client.getReady()).checks,
    isConverged: (await client.getStatus()).converged,
    watchedPeers: (await client.getMetrics()).match(/^arctic_peer_state.*unreachable.*/gm),
    exported: composeFrom(peers, [], undefined),
  };
}

it("prints the networks, and does not keep one from being renamed", async () => {
  const { client, made } = cluster.at(0);
  await expect.poll(() => output).toContain("networks: north 10.1.0.0/24\n");
  await client.putNetwork("north", { name: "nord", cidr: "10.1.0.0/24", peer_ids: [made.peer_id] });
  await expect.poll(() => output).toContain("networks: nord 10.1.0.0/24\n");
});

it("is listed as a follower, and changes no report", async () => {
  expect(await followerView()).toMatchObject({ is_follower: true, state: "connected" });
  await expect.poll(reports).toEqual(baseline);
});

it("is not sent requests, and cannot be a gateway", async () => {
  const { client } = cluster.at(0);
  const id = (await until("the follower is listed", followerView)).id;
  await expect(client.viaPeer(id).getReport()).rejects.toMatchObject({
    code: "INVALID_REQUEST",
    message: expect.stringContaining("follower"),
  });
  await expect(client.putNetwork("south", { cidr: "10.2.0.0/24", peer_ids: [id] })).rejects.toThrow("runs no agent");
});

it("changes no report after it has crashed", async () => {
  follower.kill("SIGKILL");
  await once(follower, "exit");
  await expect.poll(async () => (await followerView())?.state).not.toBe("connected");
  await expect.poll(reports).toEqual(baseline);
  expect((await followerView())?.is_down).toBeUndefined();
});
