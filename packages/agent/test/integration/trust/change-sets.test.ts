/** A change set is stored completely or not at all, on the agent that takes it and on every peer. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client, PolicyChange } from "@arctic/client";
import { loopbackEnvironment, startAgentProcess } from "@arctic/testkit/agents/agent-process.ts";
import { until } from "@arctic/testkit/agents/agents.ts";
import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

let cluster: TestCluster;
let client: Client;

const network = (name: string, cidr: string, peer = cluster.at(Number(name === "lab")).made.peer_id): PolicyChange => ({
  type: "network",
  name,
  value: { cidr, peer_ids: [peer] },
});
const rule = (name: string, to = "lab", port = 80): PolicyChange => ({
  type: "rule",
  name,
  value: { from: ["hq"], to: [to], ports: [`tcp/${port}`] },
});
const manyRules = (count: number, port: number) =>
  Array.from({ length: count }, (_, at) => rule(`r${at}`, "all", port));
const stateOf = async (reader: Client) =>
  [await reader.allNetworks(), await reader.allRules()].flat().map(({ etag }) => etag);

beforeAll(async () => {
  cluster = await startLoopbackCluster(2);
  ({ client } = cluster.at(0));
  await client.applyChanges([rule("web"), network("lab", "10.2.0.0/24"), network("hq", "10.1.0.0/24")]);
});
afterAll(() => cluster.remove());

test.each<[string, () => PolicyChange[], string]>([
  ["an overlap", () => [network("dmz", "10.1.0.128/25")], "CONFLICT"],
  ["a rule about an unknown network", () => [rule("mail", "nowhere")], "INVALID_REQUEST"],
  ["the deletion of a network that a rule names", () => [{ type: "network", name: "lab", value: null }], "CONFLICT"],
  ["the deletion of a missing rule", () => [{ type: "rule", name: "absent", value: null }], "NOT_FOUND"],
  ["an outdated condition", () => [{ ...rule("web"), if_match: '"0"' }], "PRECONDITION_FAILED"],
  ["two changes of one item", () => [rule("web", "lab", 81), rule("web", "lab", 82)], "INVALID_REQUEST"],
  ["a device range inside a network", () => [{ type: "device_range", value: { cidr: "10.1.0.0/25" } }], "CONFLICT"],
  ["a forbidden address", () => [network("loop", "127.0.0.0/8")], "INVALID_CIDR"],
  ["too many changes", () => manyRules(10_001, 80), "INVALID_REQUEST"],
])("a set with %s is refused by the dry run and the real run, and changes nothing", async (_, refusal, code) => {
  const before = await stateOf(client);
  const changes = [rule("harmless"), ...refusal()];
  await expect(client.checkChanges(changes)).rejects.toMatchObject({ code });
  await expect(client.applyChanges(changes)).rejects.toMatchObject({ code });
  expect(await stateOf(client)).toEqual(before);
});

test("networks swap their addresses and their names in one set, and a repeated set changes nothing", async () => {
  const swapped = [network("hq", "10.2.0.0/24"), network("lab", "10.1.0.0/24")];
  expect(await client.checkChanges(swapped)).toMatchObject({ changed: 2 });
  expect(await client.applyChanges(swapped)).toMatchObject({ changed: 2 });
  expect(await client.applyChanges(swapped)).toMatchObject({ changed: 0 });

  const renamed = swapped.map((change, at) => ({ ...change, value: { ...change.value, name: ["lab", "hq"][at] } }));
  await client.applyChanges(renamed as PolicyChange[]);
  expect(await client.allNetworks()).toMatchObject([
    { name: "hq", cidr: "10.1.0.0/24" },
    { name: "lab", cidr: "10.2.0.0/24" },
  ]);
  expect(await client.allRules()).toMatchObject([{ name: "web", from: ["lab"], to: ["hq"] }]);
});

test("a peer stores a set that fills many frames all at once, also if it was down meanwhile", async () => {
  const other = cluster.at(1);
  const portsAt = async () => {
    const { rules } = await other.client.listRules({ limit: 1_000 });
    return new Set(rules.filter(({ name }) => name !== "web").map(({ ports }) => String(ports)));
  };
  const arrives = (port: number) =>
    until("the set has arrived", async () => {
      const ports = await portsAt();
      expect(ports.size).toBeLessThanOrEqual(1);
      return ports.has(`tcp/${port}`);
    });
  await client.applyChanges(manyRules(900, 1));
  await arrives(1);
  await other.agent.agent.stop();
  await client.applyChanges(manyRules(900, 2));
  await other.agent.restart();
  await arrives(2);
  const changes = (await other.client.getHistory({ limit: 1_000 })).changes.filter(
    ({ action }) => action === "changed",
  );
  expect(new Set(changes.map(({ at }) => at)).size).toBe(1);
});

test("an agent that is killed during a set has the old state or the new state", async () => {
  const directory = mkdtempSync(join(tmpdir(), "arctic-set-"));
  const start = () => startAgentProcess({ environment: loopbackEnvironment(directory, cluster.authority.rootsPath) });
  let agent = await start();
  try {
    const made = await agent.client().bootstrap({ license: cluster.license, name: "victim" });
    const auth = { type: "credentials" as const, clientId: made.client_id, clientSecret: made.client_secret };
    const networks = [network("hq", "10.1.0.0/24", made.peer_id), network("lab", "10.2.0.0/24", made.peer_id)];
    const startedAt = Date.now();
    await agent.client(auth).applyChanges([...networks, ...manyRules(200, 1)]);
    const durationMs = Date.now() - startedAt;
    for (const [round, share] of [0.5, 0.7, 0.9].entries()) {
      const applying = agent.client(auth).applyChanges(manyRules(200, round + 2));
      const isAcknowledged = applying.then(Boolean, () => false);
      await sleep(durationMs * share);
      await agent.end("SIGKILL");
      const wasAcknowledged = await isAcknowledged;
      agent = await start();
      const ports = new Set((await agent.client(auth).allRules()).map((one) => String(one.ports)));
      expect(ports.size).toBe(1);
      if (wasAcknowledged) expect([...ports]).toEqual([`tcp/${round + 2}`]);
    }
  } finally {
    await agent.end("SIGKILL");
    rmSync(directory, { recursive: true, force: true });
  }
});
