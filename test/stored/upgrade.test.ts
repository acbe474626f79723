/**
 * Tests the upgrade of a cluster that version 0.1 stored. The cluster's operator rotated the shared secret. Then a
 * colleague added peer c, revoked peer b and a client, and created the client `late`. The operator's configuration
 * still lists a and b.
 */
import { readFileSync } from "node:fs";
import { createClient } from "@arctic/client";
import { clientOf, startTestAgent, type TestAgent } from "@arctic/testkit/agents/agents.ts";
import { personWith } from "@arctic/testkit/cli/arctic.ts";
import { afterAll, beforeAll, expect, it } from "vitest";
import { parse } from "yaml";
import { unpack } from "./unpack.ts";

const { at, json: file, remove } = unpack("cluster-0.1");
const clientIn = (name: string) => {
  const { clusters, current_cluster } = parse(readFileSync(at(name), "utf8"));
  return clusters[current_cluster];
};
const shared = clientIn("config.yaml");
const operator = personWith(() => ({ ARCTIC_CONFIG: at("config.yaml") }));
let a: TestAgent;
let b: TestAgent;
let c: TestAgent;

beforeAll(async () => {
  // The signed records name these addresses.
  const start = (name: string, apiHost: string) =>
    startTestAgent(at("roots.json"), {
      stateDir: at(name),
      apiHost,
      apiPort: 18080,
      advertise: [`${apiHost}:18080`],
    }).then((agent) => Object.assign(Object.create(agent), { address: () => `${apiHost}:18080` }) as TestAgent);
  [a, b, c] = await Promise.all([start("a", "127.29.0.1"), start("b", "127.29.0.2"), start("c", "127.29.0.3")]);
});
afterAll(async () => {
  await Promise.all([a, b, c].map((agent) => agent.remove()));
  remove();
});

it("waits for the operator, and takes no secret that was replaced, revoked, outlived or is not an admin's", async () => {
  await expect(clientOf(a, shared).getStatus()).rejects.toMatchObject({
    code: "CONFLICT",
    message: expect.stringContaining("arctic cluster upgrade"),
  });
  for (const made of [clientIn("replaced.yaml"), file("revoked.json"), clientIn("c.yaml"), file("reader.json")]) {
    const old = { clientId: made.client_id, clientSecret: made.client_secret, customerId: shared.customer_id };
    const client = clientOf(a, made);
    await expect(client.surveyUpgrade(old)).rejects.toMatchObject({ code: "UNAUTHORIZED" });
    await expect(client.upgradeCluster(old, [shared.default_peer])).rejects.toMatchObject({ code: "UNAUTHORIZED" });
  }
});

it("finds the members from a stale configuration, and keeps the secret from the revoked peer", async () => {
  expect((await operator.json("cluster", "upgrade")).peers).toMatchObject([
    { peer: "a", state: "upgraded" },
    { peer: "c", state: "upgraded" },
    { peer: "b", state: "stays revoked" },
  ]);
  expect(b.logLines.filter((line) => line.includes("/v1/cluster/upgrade"))).toEqual([]);
  const states = async () => (await operator.json("peers", "list", "--all")).peers.map(({ state }: never) => state);
  await expect.poll(states).toEqual(["connected", "revoked", "connected"]);
  expect((await operator.json("cluster", "upgrade")).peers[1]).toMatchObject({ peer: "c", state: "upgraded before" });
});

it("accepts every client that 0.1 accepted, on every member, with its scopes", async () => {
  for (const agent of [a, c]) {
    for (const made of [shared, file("admin.json"), file("reader.json")])
      expect(await clientOf(agent, made).allPeers()).toHaveLength(3);
    const { access_token: token } = await clientOf(agent, file("late.json")).getToken();
    const bearer = createClient({ endpoints: [`http://${agent.address()}`], auth: { type: "token", token } });
    await expect(bearer.listServices()).resolves.toHaveProperty("services");
    await expect(bearer.listPeers()).rejects.toMatchObject({ code: "FORBIDDEN" });
  }
  const [, , other] = await clientOf(a, shared).allPeers();
  const renamed = clientOf(a, file("admin.json")).updatePeer(other?.id ?? "peer_", { description: "relayed" });
  await expect(renamed).resolves.toMatchObject({ name: "c", description: "relayed" });
});

it("refuses every secret that 0.1 refused, and the hashes that its peers know", async () => {
  const { client_id, client_secret } = file("admin.json");
  const hash = Buffer.from(await crypto.subtle.digest("SHA-256", Buffer.from(client_secret))).toString("base64url");
  for (const made of [
    clientIn("replaced.yaml"),
    file("revoked.json"),
    clientIn("c.yaml"),
    { client_id, client_secret: hash },
  ]) {
    await expect(clientOf(c, made).getToken()).rejects.toMatchObject({ code: "UNAUTHORIZED" });
    await expect(clientOf(c, made).listPeers()).rejects.toMatchObject({ code: "UNAUTHORIZED" });
  }
});

it("lets only the upgrading client decide, also under its old id", async () => {
  await expect(clientOf(a, file("admin.json")).createCredential({ scopes: ["admin"] })).rejects.toMatchObject({
    code: "FORBIDDEN",
  });
  await expect(clientOf(a, shared).createCredential({ scopes: ["admin"] })).resolves.toHaveProperty("client_secret");
});

it("lists and revokes an old client by its old id, and its tokens end with it", async () => {
  const reader = file("reader.json");
  const { credentials } = await operator.json("credentials", "list");
  expect(credentials).toContainEqual(
    expect.objectContaining({ client_id: reader.client_id, created_at: reader.created_at }),
  );
  const { access_token: token } = await clientOf(c, reader).getToken();
  const bearer = createClient({ endpoints: [`http://${c.address()}`], auth: { type: "token", token } });
  await operator.ok("credentials", "delete", reader.client_id, "--yes");
  await expect.poll(() => bearer.listPeers().catch(({ code }) => code)).toBe("UNAUTHORIZED");
});
