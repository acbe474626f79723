import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type RunningAgent, startAgent } from "@arctic/testkit/cli/agents.ts";
import { personWith } from "@arctic/testkit/cli/arctic.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

let directory = "";
let agents: RunningAgent[] = [];
const at = (name: string) => join(directory, name);
const { ok, json } = personWith(() => ({ ARCTIC_CONFIG: at("config.yaml") }));

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "arctic-lone-peers-"));
  await ok("license", "keygen", "--out", at("root.key"), "--roots", at("roots.json"));
  const limits = ["--max-nodes", "5", "--max-services", "10", "--expires", "365d"];
  await ok("license", "issue", "--key", at("root.key"), ...limits, "--out", at("license.json"));
  agents = await Promise.all(["alpha", "beta"].map((name) => startAgent(at(name), at("roots.json"))));
});
afterAll(async () => {
  await Promise.all(agents.map((agent) => agent.stop()));
  rmSync(directory, { recursive: true, force: true });
});

test("apply joins hosts that were bootstrapped separately", async () => {
  const names = ["alpha", "beta"];
  for (const [index, { address }] of agents.entries()) {
    const host = ["--url", `https://${address}`, "--name", names[index] ?? ""];
    await ok("bootstrap", "--license-file", at("license.json"), ...host);
  }
  const current = (await json("config", "list")).clusters.find((cluster: { current: boolean }) => cluster.current);
  const peers = agents.map(({ address }, index) => `  - {name: ${names[index]}, address: ${address}}`);
  writeFileSync(at("cluster.yaml"), `version: v1\npeers:\n${peers.join("\n")}\n`);

  const apply = ["compose", "apply", "-f", at("cluster.yaml"), "--save-config"];
  const applied = await json(...apply);
  expect(applied.done.map(({ type }: { type: string }) => type)).toEqual(["add"]);
  expect(applied.cluster_id).toBe(current.cluster_id);
  expect((await json("config", "list")).clusters).toMatchObject([{ cluster_id: current.cluster_id, peers: 2 }]);
  expect(await json(...apply)).toMatchObject({ changed: false });
});
