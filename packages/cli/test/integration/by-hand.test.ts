import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type RunningAgent, startAgent } from "@arctic/testkit/cli/agents.ts";
import { personWith } from "@arctic/testkit/cli/arctic.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

/** An operator creates a cluster host by host. */
let directory = "";
let agents: RunningAgent[] = [];
const at = (name: string) => join(directory, name);
const { arctic, ok, json } = personWith(() => ({ ARCTIC_CONFIG: at("config.yaml") }));
const addressOf = (index: number) => agents[index]?.address ?? "";
const bootstrap = (index: number, name: string, ...more: string[]) =>
  arctic(
    "bootstrap",
    ...["--url", `https://${addressOf(index)}`, "--license-file", at("license.json"), "--name", name],
    ...more,
  );
const clusters = async () => (await json("config", "list")).clusters as { cluster_id: string; current: boolean }[];
const membersOf = async (...flags: string[]) =>
  (await json("peers", "list", ...flags)).peers.map((peer: { name: string }) => peer.name).sort();
let key = "";

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "arctic-by-hand-"));
  await ok("license", "keygen", "--out", at("root.key"), "--roots", at("roots.json"));
  const limits = ["--max-nodes", "5", "--max-services", "10", "--expires", "365d"];
  await ok("license", "issue", "--key", at("root.key"), ...limits, "--out", at("license.json"));
  agents = await Promise.all(["alpha", "beta", "gamma", "delta"].map((name) => startAgent(at(name), at("roots.json"))));
});
afterAll(async () => {
  await Promise.all(agents.map((agent) => agent.stop()));
  rmSync(directory, { recursive: true, force: true });
});

test("a bootstrapped host has its own cluster, and the command explains how to join another one", async () => {
  const alpha = await bootstrap(0, "alpha");
  expect([alpha.code, alpha.stderr]).toEqual([0, expect.stringContaining("arctic bootstrap --reopen")]);
  key = (await json("cluster", "identity")).public_key;
  expect(await json("cluster", "status")).not.toHaveProperty("open_until");
});

test("a host with --accept-key does not change the current cluster", async () => {
  const [first] = await clusters();
  const beta = await bootstrap(1, "beta", "--accept-key", key);
  expect([beta.code, beta.stderr]).toEqual([0, expect.stringContaining("within one hour")]);
  expect(await clusters()).toMatchObject([{ cluster_id: first?.cluster_id, current: true }, { current: false }]);
});

test("the configured key is used to add it, and its previous cluster is removed from the configuration", async () => {
  const [first, second] = await clusters();
  const added = await arctic("peers", "add", addressOf(1));
  expect(added.code).toBe(0);
  expect(added.stderr.trim().split("\n")).toEqual([
    `beta joined ${first?.cluster_id}. Removed its previous cluster ${second?.cluster_id} from the configuration.`,
  ]);
  expect(await clusters()).toMatchObject([{ cluster_id: first?.cluster_id, current: true, peers: 2 }]);
  expect(await membersOf("--url", `https://${addressOf(1)}`)).toEqual(["alpha", "beta"]);
});

test("the key of an unknown host needs a confirmation", async () => {
  const elsewhere = ["--config", at("gamma.yaml")];
  expect((await bootstrap(2, "gamma", ...elsewhere)).code).toBe(0);
  const shut = await arctic("peers", "add", addressOf(2), "--yes", "--json");
  expect([shut.code, JSON.parse(shut.stderr.slice(shut.stderr.indexOf("{"))).code]).toEqual([1, "HANDSHAKE_FAILED"]);

  expect((await arctic("bootstrap", "--reopen", ...elsewhere)).code).toBe(2);
  const { open_until } = await json("bootstrap", "--reopen", "--accept-anybody", ...elsewhere);
  expect(Math.abs(Date.parse(open_until) - Date.now() - 3_600_000)).toBeLessThan(60_000);
  expect((await json("cluster", "status", ...elsewhere)).open_until).toBe(open_until);

  const { public_key } = await json("cluster", "identity", "--url", `https://${addressOf(2)}`);
  const asked = await arctic("peers", "add", addressOf(2));
  expect(asked.code).toBe(2);
  expect(asked.stderr).toContain(`--expect-key ${public_key}`);
  expect(asked.stderr).toContain(`arctic cluster identity --url https://${addressOf(2)}`);
  expect(await membersOf()).toEqual(["alpha", "beta"]);

  expect((await arctic("peers", "add", addressOf(2), "--expect-key", key)).code).toBe(1);
  await ok("peers", "add", addressOf(2), "--expect-key", public_key);
  expect(await membersOf()).toEqual(["alpha", "beta", "gamma"]);
  expect((await arctic("peers", "list", ...elsewhere)).code).toBe(5);
});

test("all peers, and the revoked one, show the reason for a revocation", async () => {
  const { client_id } = await json("credentials", "list").then(({ credentials }) => credentials[0]);
  const revoked = await json("peers", "delete", "gamma", "--reason", "stolen from rack 4", "--yes");
  expect(revoked).toMatchObject({ state: "revoked", revoked_by: client_id, reason: "stolen from rack 4" });
  const said = `by ${client_id}: stolen from rack 4`;
  expect(await ok("peers", "list", "--all")).toContain(said);
  expect(await ok("peers", "get", revoked.id)).toContain(said);
  expect(await ok("cluster", "status")).toContain(said);
  expect(await ok("peers", "list")).not.toContain("REVOKED");
  const url = `https://${addressOf(2)}`;
  const { tls_fingerprint } = await json("cluster", "identity", "--url", url);
  const itself = ["--url", url, "--tls-fingerprint", tls_fingerprint];
  await expect.poll(() => ok("cluster", "status", ...itself), { timeout: 15_000 }).toContain(`was revoked ${said}`);
});

test("a host whose credential is in the configuration is added without a further step, but only while it is empty", async () => {
  const { cluster_id } = await json("cluster", "identity");
  expect((await bootstrap(3, "delta")).code).toBe(0);
  await ok("config", "use", cluster_id);
  const atDelta = ["--url", `https://${addressOf(3)}`];
  await ok("networks", "add", "10.4.0.0/24", "--peer", "delta", ...atDelta);
  expect((await arctic("peers", "add", addressOf(3))).code).toBe(1);
  expect(await json("cluster", "status", ...atDelta)).not.toHaveProperty("open_until");

  await ok("networks", "delete", "delta", "--yes", ...atDelta);
  await ok("peers", "add", addressOf(3));
  expect(await membersOf()).toContain("delta");
});

test("a peer in a larger cluster can be opened to another cluster", async () => {
  await ok("bootstrap", "--reopen", "--peer", "beta", "--accept-key", key);
  expect(await json("cluster", "status", "--peer", "beta")).toHaveProperty("open_until");
  expect(await json("cluster", "status")).not.toHaveProperty("open_until");
});
