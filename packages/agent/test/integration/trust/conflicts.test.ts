import type { Client } from "@arctic/client";
import { deviceStatements } from "@arctic/client/signing";
import { problemsOf } from "@arctic/controlplane";
import { signPolicy, wireguardPublicKey } from "@arctic/core/access";
import { clientOf, until } from "@arctic/testkit/agents/agents.ts";
import { type GatewayCluster, startGatewayCluster } from "@arctic/testkit/agents/gateway-cluster.ts";
import { crypto } from "@arctic/testkit/agents/records.ts";
import { operatorOf } from "@arctic/testkit/agents/tokens.ts";
import { reportWith } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { afterAll, beforeAll, expect, it } from "vitest";
import { sendRaw } from "../../helpers/network/raw-request.ts";

let cluster: GatewayCluster;
let hq: Client;
let branch: Client;

const device = (key: number) => ({
  peer_id: cluster.at(0).made.peer_id,
  public_key: wireguardPublicKey(Buffer.alloc(32, key)),
  address: `10.213.0.${key}`,
});
const rule = (port: number) => ({ from: ["all"], to: ["all"], ports: [`tcp/${port}`] });

/** Each operator works while the other's agent is stopped. */
async function concurrently(atHq: () => Promise<unknown>, atBranch: () => Promise<unknown>) {
  await inSync();
  await cluster.at(1).agent.agent.stop();
  await atHq();
  await cluster.at(0).agent.agent.stop();
  await cluster.at(1).agent.restart();
  await atBranch();
  await cluster.at(0).agent.restart();
  await inSync();
}

async function inSync() {
  const stateAt = async (client: Client) => {
    const written = [...(await client.allDevices()), ...(await client.allRules()), ...(await client.allNetworks())];
    const services = (await client.allServices()).map(({ id, approval }) => [id, approval]);
    return JSON.stringify([written.map(({ etag }) => etag), services, await client.allConflicts()]);
  };
  await until("both agents agree", async () => (await stateAt(hq)) === (await stateAt(branch)));
  await cluster.settle();
}

beforeAll(async () => {
  cluster = await startGatewayCluster([reportWith([]), reportWith([])]);
  cluster.dataplane(0).devicePort = 51_830;
  await cluster.at(0).agent.restart();
  hq = cluster.at(0).client;
  const colleague = await hq.createCredential({ name: "colleague", scopes: ["admin"] });
  branch = clientOf(cluster.at(1).agent, colleague);
  await until("the branch knows the colleague", async () => (await cluster.at(1).client.allCredentials()).length === 2);
  await until("hq serves devices", () => hq.putDevice("stolen", device(1)).catch(() => undefined));
});

afterAll(async () => {
  branch?.close();
  await cluster?.remove();
});

it("deletions and new keys win over later edits, and each conflict is reported until it is dismissed", async () => {
  const network = { cidr: "10.1.0.0/24", peer_ids: [cluster.at(0).made.peer_id] };
  await hq.putDevice("rekeyed", device(2));
  await hq.putNetwork("lab", network);
  await hq.putNetwork("office", { ...network, cidr: "10.2.0.0/24" });
  await hq.putRule("gone", rule(1));
  await hq.putRule("both", rule(1));
  const service = await hq.createService({ name: "old", target_peer_id: cluster.at(1).made.peer_id });
  await concurrently(
    async () => {
      await hq.deleteDevice("stolen");
      await hq.putDevice("rekeyed", device(3));
      await hq.deleteNetwork("lab");
      await hq.deleteRule("gone");
      await hq.putRule("both", rule(2));
      await hq.endService(service.id);
    },
    async () => {
      await branch.putDevice("stolen", { ...device(1), dns: ["10.0.0.53"] });
      await branch.putDevice("rekeyed", { ...device(2), dns: ["10.0.0.53"] });
      await branch.putNetwork("lab", { ...network, masquerade: true });
      await branch.putRule("gone", rule(3));
      await branch.putRule("both", { ...rule(3), proxy: false });
      await branch.approveService({ ...service, fully_transparent: true });
    },
  );
  const expectKeptVersions = async () => {
    expect(await branch.allDevices()).toMatchObject([
      { name: "rekeyed", ...device(3), dns: ["10.0.0.53"], added_by: cluster.at(0).made.client_id },
    ]);
    expect(await branch.allRules()).toMatchObject([{ name: "both", ports: ["tcp/3"], proxy: false }]);
    expect(await branch.allNetworks()).toMatchObject([{ name: "office" }]);
    await expect(branch.approveService(service)).rejects.toMatchObject({ code: "NOT_FOUND" });
  };
  await expectKeptVersions();
  const conflicts = await hq.allConflicts();
  expect(conflicts.map(({ name }) => name)).toEqual([service.id, "stolen", "lab", "both", "gone"]);
  const problems = problemsOf({ peers: [], networks: [], rules: [], services: [], access: await hq.getAccess() });
  expect(problems.find(({ facts }) => facts.subject === "rule:gone")?.text).toMatch(
    /the rule gone .* Kept: the deletion by founder .* Discarded: the edit by colleague .*ports: tcp\/3/,
  );

  const viewer = clientOf(cluster.at(0).agent, await hq.createCredential({ scopes: ["peers.read"] }));
  expect((await viewer.getAccess()).faults).toBeUndefined();
  for (const conflict of conflicts) {
    await expect(viewer.dismissConflict(conflict)).rejects.toMatchObject({ code: "FORBIDDEN" });
    for (const kept of conflict.discarded)
      await expect(branch.dismissConflict({ ...conflict, kept })).rejects.toMatchObject({ status: 412 });
    await branch.dismissConflict(conflict);
  }
  viewer.close();
  await inSync();
  expect(await hq.allConflicts()).toEqual([]);
  await expectKeptVersions();
});

it("a revoked key returns only with a request that asks for the key", async () => {
  const refusal = { code: "KEY_REVOKED", details: { device: "laptop", revoked_by_name: "founder" } };
  await hq.putDevice("laptop", device(4));
  await hq.putDevice("laptop", device(5));
  await expect(hq.putDevice("laptop", device(4))).rejects.toMatchObject(refusal);
  await expect(hq.putDevice("other", device(4))).rejects.toMatchObject(refusal);
  expect(await hq.putDevice("laptop", device(4), { reinstate: true })).toMatchObject({ reinstated: refusal.details });
  expect(await hq.putDevice("other", device(5), { reinstate: true })).toMatchObject({ reinstated: refusal.details });
});

it("a client that signs as 0.4 does uses a deleted name again, but not a revoked key", async () => {
  const { agent, made } = cluster.at(0);
  const { access_token: token } = await hq.getToken();
  const path = "/v1/devices/phone";
  const putWithoutBasis = (body: ReturnType<typeof device>) => {
    const by = { crypto, operator: operatorOf(made), customerId: made.customer_id, now: Date.now() + 1_000 };
    const records = deviceStatements("phone", body, {}).map(({ subject, value, notes }) =>
      signPolicy(by, subject, value, notes),
    );
    const decision = records.map((record) => Buffer.from(JSON.stringify(record)).toString("base64url")).join();
    return sendRaw(agent, {
      method: "PUT",
      path,
      token,
      body: JSON.stringify(body),
      headers: { "x-arctic-decision": decision },
    });
  };
  await hq.putDevice("phone", device(6));
  // With this token the agent signs on the caller's behalf, as it does for the dashboard.
  expect(await sendRaw(agent, { method: "DELETE", path, token })).toMatchObject({ status: 204 });
  expect(await putWithoutBasis(device(6))).toMatchObject({ code: "KEY_REVOKED" });
  expect(await putWithoutBasis(device(7))).toMatchObject({ status: 200, body: device(7) });
});

it("concurrent changes of a server are a conflict, and a name that a network took meanwhile is a problem", async () => {
  await hq.putNetwork("dmz", { cidr: "10.9.0.0/24", peer_ids: [cluster.at(0).made.peer_id] });
  await concurrently(
    async () => {
      await hq.putServer("wiki", { addresses: ["10.9.0.10"] });
      await hq.putServer("shop", { addresses: ["10.9.0.20"] });
    },
    async () => {
      await branch.putServer("wiki", { addresses: ["10.9.0.11"], description: "Handbook" });
      await branch.putNetwork("shop", { cidr: "10.8.0.0/24", peer_ids: [cluster.at(1).made.peer_id] });
    },
  );
  const conflicts = (await hq.allConflicts()).filter(({ type }) => type === "server");
  expect(conflicts.map(({ subject }) => subject)).toEqual(["server:wiki"]);
  for (const conflict of conflicts) await hq.dismissConflict(conflict);
  expect(await hq.allServers()).toMatchObject([
    { name: "shop", faults: [{ code: "server_unusable", facts: { cause: "name_taken" } }] },
    { name: "wiki", addresses: ["10.9.0.11"], description: "Handbook", faults: [] },
  ]);
});
