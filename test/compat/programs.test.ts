/** Programs that were written for version 0.1. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { bootstrapped, startTestAgent } from "@arctic/testkit/agents/agents.ts";
import { startLoopbackCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { expect, it, onTestFinished } from "vitest";

it("the example of two nodes from 0.1 runs unchanged", async () => {
  const program = join(import.meta.dirname, "samples/two-nodes-0.1.ts");
  const { stdout } = await promisify(execFile)(process.execPath, ["--conditions=arctic-source", program]);
  expect(stdout.split("\n").filter((line) => /^\w/.test(line))).toEqual([
    "alice trusts bob: true",
    "bob trusts alice: true",
    'bob reads: ["Hello, bob."]',
    'alice reads: ["Hello, bob.","Hello, alice."]',
    'bob reads: ["Hello, alice."]',
    expect.stringContaining("a deleted id is never used again"),
    "both hold the same: true",
  ]);
});

it("the API takes and gives the fields of 0.1", async () => {
  const cluster = await startLoopbackCluster(1);
  const other = await startTestAgent(cluster.authority.rootsPath);
  onTestFinished(() => Promise.all([cluster.remove(), other.remove()]).then(() => {}));
  const { client, agent, made } = cluster.at(0);
  const { peer_id } = await bootstrapped(other, cluster.license, "unnamed");
  const { access_token } = await client.getToken();
  const request = async (method: string, path: string, body?: object) => {
    const headers = { authorization: `Bearer ${access_token}`, "content-type": "application/json" };
    return (await fetch(`http://${agent.address()}${path}`, { method, headers, body: JSON.stringify(body) })).json();
  };

  expect(await request("POST", "/v1/peers", { address: other.address(), name: "beta" })).toMatchObject({
    name: "beta",
  });
  await expect.poll(async () => (await client.getPeer(peer_id)).name).toBe("beta");
  expect(await client.getStatus()).toMatchObject({ cluster_id_aliases: [], is_cloned: false, has_left: false });
  expect(await client.createCredential()).toMatchObject({ license_id: made.license_id, is_open: true });
  expect(await client.getClusterCredentials()).toMatchObject({
    created_by: made.peer_id,
    outlived: [],
    secrets: [{ rotated_at: expect.stringMatching(/Z$/) }],
  });
  const deleted = { peer_id, state: "revoked", introduced: [], credentials: [] };
  expect(await request("DELETE", `/v1/peers/${peer_id}?introduced=true&credentials=true`)).toMatchObject(deleted);
  expect(await client.deletePeer(peer_id, { introduced: "true" })).toMatchObject(deleted);
});
