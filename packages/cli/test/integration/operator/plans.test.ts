/** Compose files and rollbacks against two real agents: revoked keys, gaps in the history, and conflicts. */
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { wireguardPublicKey } from "@arctic/core/access";
import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { runArctic } from "@arctic/testkit/cli/arctic.ts";
import { reportWith, startScriptedDataplane } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { knownPeerFrom } from "../../../src/session/update-config.ts";

const folder = mkdtempSync(join(tmpdir(), "arctic-plans-"));
const configPath = join(folder, "config.yaml");
const dataplaneSocket = join(folder, "dataplane.sock");
const dataplane = startScriptedDataplane(dataplaneSocket, reportWith([]));
let cluster: TestCluster;

vi.setConfig({ testTimeout: 120_000 });

const api = (index = 0) => cluster.at(index).client;
const idOf = (index: number) => cluster.at(index).made.peer_id;
const key = (seed: number) => wireguardPublicKey(Buffer.alloc(32, seed));
const putDevice = (name: string, seed: number) => api().putDevice(name, { peer_id: idOf(0), public_key: key(seed) });
const keyOf = async (name: string) => (await api().allDevices()).find((device) => device.name === name)?.public_key;
const allow = (name: string, port: number, index = 0) =>
  api(index).putRule(name, { from: ["shop"], to: ["hq"], ports: [`tcp/${port}`] });
const latestChange = async () => (await api().getHistory()).changes[0]?.id;
const historyFile = () => join(cluster.at(1).agent.config.stateDir, "history.sqlite");

function arctic(line: string, index = 0) {
  const flags = ["--url", `https://${cluster.at(index).agent.address()}`, "--yes"];
  return runArctic([...line.split(" "), ...flags], { ARCTIC_CONFIG: configPath });
}

async function saveConfig(): Promise<void> {
  const { cluster_id, customer_id, client_id, client_secret } = cluster.at(0).made;
  const peers = (await api().allPeers()).flatMap(knownPeerFrom);
  const clusters = { [cluster_id]: { cluster_id, customer_id, client_id, client_secret, peers } };
  writeFileSync(configPath, JSON.stringify({ current_cluster: cluster_id, clusters }), { mode: 0o600 });
}

function composeFile(devices: Record<string, number>, access: readonly object[] = []): string {
  const path = join(folder, "cluster.yaml");
  const file = {
    version: "v1",
    peers: cluster.members.map(({ agent }, index) => ({ name: `peer-${index}`, address: agent.address() })),
    networks: ["hq", "shop"].map((name, index) => ({ name, cidr: `10.${index}.0.0/24`, peer: `peer-${index}` })),
    devices: Object.entries(devices).map(([name, seed]) => ({
      name,
      peer: "peer-0",
      public_key: key(seed),
      dns: "10.0.0.1",
    })),
    access,
  };
  writeFileSync(path, JSON.stringify(file));
  return path;
}

async function converge(): Promise<void> {
  const stateAt = async (index: number) => JSON.stringify((await api(index).getStatus()).hashes);
  await expect.poll(async () => (await stateAt(0)) === (await stateAt(1))).toBe(true);
  await cluster.settle();
}

async function whileSecondPeerIsOff(work: () => Promise<unknown>): Promise<void> {
  await converge();
  await cluster.at(1).agent.agent.stop();
  await work();
  await cluster.at(1).agent.restart();
  await converge();
}

async function expectGap(line: string): Promise<void> {
  const { code, stderr } = await arctic(line, 1);
  expect(stderr).toMatch(/history has a gap[\s\S]*--peer peer-0/);
  expect(code).toBe(1);
}

beforeAll(async () => {
  dataplane.devicePort = 51_820;
  cluster = await startLoopbackCluster(2, undefined, (index) => (index === 0 ? { dataplaneSocket } : {}));
  await saveConfig();
  await api().putNetwork("hq", { cidr: "10.0.0.0/24", peer_ids: [idOf(0)] });
  await api().putNetwork("shop", { cidr: "10.1.0.0/24", peer_ids: [idOf(1)] });
});
afterAll(async () => {
  await cluster?.remove();
  dataplane.close();
  rmSync(folder, { recursive: true, force: true });
});

test("a rollback of another change leaves deleted and replaced keys revoked, and undoes the rest", async () => {
  await putDevice("sales", 1);
  await putDevice("depot", 2);
  await api().putRule("mail", { from: ["sales", "shop"], to: ["hq"] });
  await api().deleteRule("mail");
  const refusal = await latestChange();
  await api().deleteDevice("sales");
  await putDevice("depot", 3);
  const { code, stderr } = await arctic(`rollback ${refusal}`);
  expect(stderr).toMatch(/sales is not restored: .* by founder.*arctic devices add sales/);
  expect(stderr).toContain("depot keeps its new key");
  expect([code, await keyOf("sales"), await keyOf("depot")]).toEqual([0, undefined, key(3)]);
  expect(await api().allRules()).toMatchObject([{ name: "mail", from: ["shop"] }]);
});

test("an old compose file applies without its revoked keys, and a second run changes nothing", async () => {
  const path = composeFile({ sales: 1, depot: 2 }, [
    { name: "mail", from: "sales", to: "hq" },
    { name: "web", from: "sales,depot", to: "hq" },
  ]);
  const { code, stderr } = await arctic(`compose apply ${path}`);
  expect(stderr).toMatch(/skipped device sales: its key was revoked.*arctic devices add sales/);
  expect(stderr).toContain("update device depot at peer-0 (dns: default → 10.0.0.1)\n");
  expect(stderr).toMatch(/create rule web: .*\[grants access]/);
  expect(code).toBe(6);
  expect(await api().allDevices()).toMatchObject([{ name: "depot", public_key: key(3), dns: ["10.0.0.1"] }]);
  expect(await api().allRules()).toMatchObject([{ name: "web", from: ["depot"] }]);
  expect(JSON.parse((await arctic(`compose diff ${path} --json`)).stdout)).toMatchObject({ equal: false, steps: [] });
});

test("a device keeps its present key through a rename, and through the rollback of that", async () => {
  expect(await arctic(`compose apply ${composeFile({ store: 3 })} --prune`)).toMatchObject({ code: 0 });
  expect(await keyOf("store")).toBe(key(3));
  expect(await arctic("rollback")).toMatchObject({ code: 0 });
  expect(await keyOf("depot")).toBe(key(3));
});

test("a rollback of exactly the deletion reinstates the key, unless it was revoked again", async () => {
  await arctic("devices delete depot");
  const deletion = await latestChange();
  expect(JSON.parse((await arctic("rollback --json")).stdout)).toMatchObject({
    step_details: [{ grants_access: true }],
    warnings: [expect.stringMatching(/depot was revoked at \S+Z by founder/)],
  });
  expect(await keyOf("depot")).toBe(key(3));
  await api().deleteDevice("depot");
  expect((await arctic(`rollback ${deletion}`)).stdout).toContain("depot is not restored");
  expect(await keyOf("depot")).toBeUndefined();
});

test("a peer that missed a version of a rule rolls back across that gap, but not into it", async () => {
  await whileSecondPeerIsOff(() => allow("ssh", 1));
  const created = await latestChange();
  expect((await arctic("rollback --dry-run", 1)).stdout).toContain("delete rule ssh");
  await whileSecondPeerIsOff(() => allow("ssh", 2).then(() => allow("ssh", 3)));
  await expectGap("rollback");
  expect((await arctic(`rollback ${created} --dry-run`, 1)).stdout).toContain("delete rule ssh");
  expect(await arctic("rollback --peer peer-0", 1)).toMatchObject({ code: 0 });
  expect((await api().allRules())[0]).toMatchObject({ name: "ssh", ports: ["tcp/2"] });
});

test("a peer that missed a version of a service refuses to roll back", async () => {
  const { id } = await api().createService({ name: "lab", target_peer_id: idOf(1) });
  await whileSecondPeerIsOff(async () => {
    for (const limit of [1, 2]) await api().updateService(id, { bandwidth_limit_mbps: limit });
  });
  await expectGap("rollback");
});

test("the history shows both versions of a conflict, and dates the state by the deletion that won", async () => {
  await allow("ftp", 21);
  await converge();
  await cluster.at(1).agent.agent.stop();
  await api().deleteRule("ftp");
  const [deletion] = (await api().getHistory()).changes;
  await cluster.at(0).agent.agent.stop();
  await cluster.at(1).agent.restart();
  await allow("ftp", 990, 1);
  await cluster.at(0).agent.restart();
  await converge();
  expect((await api(1).getHistory()).changes[0]).toMatchObject({ action: "deleted", at: deletion?.at });
  for (const index of [0, 1])
    expect((await arctic("history ftp", index)).stdout).toMatch(/kept: .*delet.*\n +discarded: .*tcp\/990/);
});

test("a peer whose history is older than its records refuses to roll back", async () => {
  const copy = join(folder, "history.sqlite");
  await whileSecondPeerIsOff(async () => copyFileSync(historyFile(), copy));
  await allow("ssh", 4);
  await allow("ssh", 5);
  await whileSecondPeerIsOff(async () => copyFileSync(copy, historyFile()));
  await expectGap("rollback");
});

test("a peer without its history, as after a restore, refuses to roll back what it has caught up on", async () => {
  await whileSecondPeerIsOff(async () => {
    rmSync(historyFile());
    await api().deleteRule("ssh");
    await allow("latest", 80);
  });
  await expectGap("rollback");
});
