import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type RunningAgent, startAgent } from "@arctic/testkit/cli/agents.ts";
import { personWith } from "@arctic/testkit/cli/arctic.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

let directory = "";
let agent: RunningAgent;
const at = (name: string) => join(directory, name);
const { ok, json } = personWith(() => ({ ARCTIC_CONFIG: at("config.yaml") }));

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "arctic-upgrade-"));
  await ok("license", "keygen", "--out", at("root.key"), "--roots", at("roots.json"));
  const limits = ["--max-nodes", "5", "--max-services", "10", "--expires", "365d"];
  await ok("license", "issue", "--key", at("root.key"), ...limits, "--out", at("license.json"));
  agent = await startAgent(at("alpha"), at("roots.json"));
  await ok("bootstrap", "--url", `https://${agent.address}`, "--license-file", at("license.json"));
});
afterAll(async () => {
  await agent.stop();
  rmSync(directory, { recursive: true, force: true });
});

test("the next run completes an interrupted upgrade", async () => {
  const upgraded = readFileSync(at("config.yaml"), "utf8");
  // The 0.1 ids have the same timestamp, but are not derived from the client's secret.
  const old = upgraded.replace(/\b((?:clu|cli)_\w{10})\w{16}/g, `$1${"0".repeat(16)}`);
  writeFileSync(at("config.yaml"), old, { mode: 0o600 });
  await ok("credentials", "list");

  expect((await json("cluster", "upgrade")).peers).toMatchObject([{ state: "upgraded before" }]);
  expect(readFileSync(at("config.yaml"), "utf8")).toBe(upgraded);
  await ok("peers", "list");
});

test("an upgrade does not change the configuration of a cluster from 0.2", async () => {
  await ok("credentials", "rotate", "--update-config", "--yes");
  const before = readFileSync(at("config.yaml"), "utf8");
  await ok("cluster", "upgrade");
  expect(readFileSync(at("config.yaml"), "utf8")).toBe(before);
});
