import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type Bootstrapped, type Client, type ClientAuth, createClient, type Service } from "@arctic/client";
import { clientOf, startTestAgent, until } from "@arctic/testkit/agents/agents.ts";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { startGatewayCluster } from "@arctic/testkit/agents/gateway-cluster.ts";
import type { TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { reportWith } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { sendRaw } from "../../helpers/network/raw-request.ts";

let cluster: TestCluster;
let operator: Client;
const opened: Client[] = [];
const idOf = (index: number) => cluster.at(index).made.peer_id;
const route = (dest_cidr: string) => ({ priority: 0, dest_cidr });

function clientAt(index: number, auth: ClientAuth): Client {
  const { agent } = cluster.at(index);
  const trust = { type: "fingerprints", sha256: [agent.agent.status().tlsFingerprint ?? ""] } as const;
  const client = createClient({ endpoints: [agent.address()], trust, auth });
  opened.push(client);
  return client;
}

function rootAt(index: number): Client {
  const token = readFileSync(join(cluster.at(index).agent.config.stateDir, "recovery.token"), "utf8").trim();
  return clientAt(index, { type: "recovery", token });
}

beforeAll(async () => {
  cluster = await startGatewayCluster([reportWith([]), reportWith([]), reportWith([])]);
  operator = cluster.at(0).client;
  await operator.putNetwork("hq", { cidr: "10.1.0.0/24", peer_ids: [idOf(0)] });
  await operator.putNetwork("Lyon", { cidr: "10.2.0.0/255.255.255.0", peer_ids: [idOf(1)], groups: ["branches"] });
});

afterAll(async () => {
  for (const client of opened) client.close();
  await cluster?.remove();
});

describe("networks and rules", () => {
  const check = (port: string) =>
    cluster.at(2).client.checkAccess({ source: "10.2.0.7", destination: "10.1.0.5", port });

  it("reach every peer, and end with their deletion", async () => {
    const made = await operator.putRule("web", { from: ["branches"], to: ["hq"], ports: ["443/TCP"] });
    expect(made).toMatchObject({ ports: ["tcp/443"], changed_by: cluster.at(0).made.client_id });
    await cluster.settle();
    expect(await check("tcp/443")).toMatchObject({ is_allowed: true, from: "lyon", to: "hq", rules: ["web"] });
    expect(await check("tcp/22")).toMatchObject({ is_allowed: false, rules: [] });
    await expect(operator.deleteNetwork("hq")).rejects.toThrow(/first change or delete web/);
    await expect(operator.ifMatch('"other"').deleteRule("web")).rejects.toMatchObject({ code: "PRECONDITION_FAILED" });
    await operator.ifMatch(made.etag).deleteRule("web");
    await until("the deletion has arrived", async () => !(await check("tcp/443")).is_allowed);
  });

  it("that are wrong change nothing", async () => {
    const before = [await operator.allNetworks(), await operator.allRules()];
    const site = { cidr: "10.2.0.0/16", peer_ids: [idOf(2)] };
    await expect(operator.putNetwork("nice", site)).rejects.toThrow(/nice .* overlaps the network lyon/);
    await expect(operator.putNetwork("nice", { ...site, as: "10.9.0.0/24" })).rejects.toThrow(/one to one/);
    await expect(operator.putNetwork("branches", { ...site, cidr: "10.9.0.0/24" })).rejects.toThrow(/name of a group/);
    await expect(operator.putRule("x", { from: ["shops"], to: ["hq"] })).rejects.toThrow(/refers to shops/);
    await expect(operator.putRule("x", { from: ["all"], to: ["hq"], ports: ["tcp/70000"] })).rejects.toThrow(/65535/);
    expect([await operator.allNetworks(), await operator.allRules()]).toEqual(before);
  });

  it("need an operator with the scope, not root on a member", async () => {
    const mesh = { from: ["all"], to: ["all"] };
    await expect(rootAt(1).putRule("mesh", mesh)).rejects.toMatchObject({ code: "SIGNATURE_NEEDED" });
    const reader = clientOf(cluster.at(0).agent, await operator.createCredential({ scopes: ["access.read"] }));
    opened.push(reader);
    expect(await reader.allNetworks()).toHaveLength(2);
    await expect(reader.putRule("mesh", mesh)).rejects.toMatchObject({ code: "FORBIDDEN" });
  });
});

describe("a service", () => {
  const carries = async (destination: string) => {
    await cluster.settle();
    return (await cluster.at(2).client.checkAccess({ source: "10.2.0.7", destination, port: "icmp" })).is_allowed;
  };
  const create = (client: Client, cidr: string): Promise<Service> =>
    client.createService({ source_peer_id: idOf(1), target_peer_id: idOf(2), routes: [route(cidr)] });

  it("that a host creates alone waits until an operator approves it", async () => {
    const made = await create(rootAt(1), "10.31.0.0/24");
    expect([made.approval, await carries("10.31.0.1")]).toEqual(["missing", false]);
    await operator.updateService(made.id, { name: "renamed" });
    expect(await carries("10.31.0.1")).toBe(false);
    await operator.approveService(made);
    expect(await carries("10.31.0.1")).toBe(true);
  });

  it("carries what the operator's requests name, and nothing that its host adds", async () => {
    const { id, approval } = await create(operator, "10.32.0.0/24");
    expect(approval).toBe("approved");
    await rootAt(1).addRoutes(id, { routes: [route("10.33.0.0/24")] });
    await operator.addRoutes(id, { routes: [route("10.34.0.0/24")] });
    expect([await carries("10.32.0.1"), await carries("10.33.0.1"), await carries("10.34.0.1")]).toEqual([
      true,
      false,
      true,
    ]);
    await operator.deleteRoute(id, 1);
    await rootAt(1).addRoutes(id, { routes: [route("10.32.0.0/24")] }, { undo: ["all"] });
    expect(await carries("10.32.0.1")).toBe(false);
    await rootAt(1).updateService(id, { target_peer_id: idOf(0) });
    expect(await carries("10.34.0.1")).toBe(false);
  });

  it("is approved for a client with an OAuth token, too", async () => {
    const token = clientAt(1, { type: "token", token: (await cluster.at(1).client.getToken()).access_token });
    expect((await create(token, "10.35.0.0/24")).approval).toBe("approved");
    expect(await carries("10.35.0.1")).toBe(true);
  });

  it("ends while its source is away, and its source deletes it afterwards", async () => {
    const { id } = await create(operator, "10.36.0.0/24");
    await cluster.settle();
    const source = cluster.at(1).agent;
    await source.agent.stop();
    await until("the source is gone", async () => (await operator.getPeer(idOf(1))).state !== "connected");
    await operator.deleteService(id);
    await until("the exit knows", async () => !(await cluster.at(2).client.allServices()).some((one) => one.id === id));
    await source.restart();
    await until("the source has deleted it", () =>
      operator.deleteService(id).then(
        () => false,
        ({ code }) => code === "NOT_FOUND",
      ),
    );
  });
});

it("a new cluster requires approvals, even if the request has no User-Agent", async () => {
  const authority = createAuthority();
  const agent = await startTestAgent(authority.rootsPath);
  try {
    const body = JSON.stringify({ license: authority.issue(), name: "first" });
    const made = await sendRaw(agent, { method: "POST", path: "/v1/bootstrap", body });
    const client = clientOf(agent, made.body as Bootstrapped);
    opened.push(client);
    expect((await client.getAccess()).requires_approval).toBe(true);
  } finally {
    await agent.remove();
    authority.remove();
  }
});
