import { copyFileSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { applyLayout, type RunningAgent, startAgent } from "@arctic/testkit/cli/agents.ts";
import { personWith } from "@arctic/testkit/cli/arctic.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

/** A thief stole the first secret and locked the owner out. The owner recovers the cluster with its license. */
let directory = "";
let agents: RunningAgent[] = [];
const at = (name: string) => join(directory, name);
const owner = personWith(() => ({ ARCTIC_CONFIG: at("config.yaml") }));
const thief = personWith(() => ({ ARCTIC_CONFIG: at("thief.yaml") }));
const renew = (...more: string[]) => ["license", "renew", "--key", at("root.key"), "--expires", "365d", ...more];
let founder = "";
let goodUntil = "";
let accomplice = "";

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "arctic-stolen-"));
  await owner.ok("license", "keygen", "--out", at("root.key"), "--roots", at("roots.json"));
  const limits = ["--max-nodes", "5", "--max-services", "10", "--expires", "365d"];
  await owner.ok("license", "issue", "--key", at("root.key"), ...limits, "--out", at("license.json"));
  agents = await Promise.all(["alpha", "beta"].map((name) => startAgent(at(name), at("roots.json"))));
  const peers = agents.map(({ address }, index) => `  - {name: ${["alpha", "beta"][index]}, address: ${address}}`);
  writeFileSync(at("cluster.yaml"), `version: v1\nlicense: license.json\npeers:\n${peers.join("\n")}\n`);
  await owner.ok("compose", "apply", "-f", at("cluster.yaml"), "--save-config");
  agents = await applyLayout(agents, owner.json);
  const [shared] = (await owner.json("credentials", "list")).credentials;
  founder = shared.client_id;
  goodUntil = new Date().toISOString();
});
afterAll(async () => {
  await Promise.all(agents.map((agent) => agent.stop()));
  rmSync(directory, { recursive: true, force: true });
});

test("a thief with the founder's secret locks the owner out and makes a client", async () => {
  copyFileSync(at("config.yaml"), at("thief.yaml"));
  await thief.ok("credentials", "rotate", "--now", "--update-config", "--yes");
  const made = await thief.json("credentials", "create", "--role", "admin");
  accomplice = made.client_id;
  const config = readFileSync(at("thief.yaml"), "utf8");
  const other = config.replace(/client_id: \S+/, `client_id: ${accomplice}`);
  writeFileSync(at("accomplice.yaml"), other.replace(/sec_\S{43}/, made.client_secret), { mode: 0o600 });
  expect((await owner.arctic("peers", "list")).code).toBe(5);
  expect((await owner.json("peers", "list", "--config", at("accomplice.yaml"))).peers).toHaveLength(2);
});

test("an operator key is created once, and its secret is saved privately", async () => {
  const made = await owner.json("license", "operator-key");
  expect(made.operator_key).toMatch(new RegExp(`^${made.client_id}:[\\w-]{43}$`));
  expect(readFileSync(at("config.yaml"), "utf8")).toContain(made.client_secret);
  expect(statSync(at("config.yaml")).mode & 0o777).toBe(0o600);
  expect(await owner.ok("config", "view")).not.toContain(made.client_secret);
  expect((await owner.arctic("license", "operator-key")).code).toBe(2);
  const end = ["--end", founder, "--decisions-until", goodUntil, "--operator-key", made.operator_key];
  await owner.ok(...renew("--license", at("license.json"), ...end, "--out", at("license-2.json")));
  expect(readFileSync(at("license-2.json"), "utf8")).not.toContain(made.client_secret);
});

test("the license with the operator key gives the owner access, and revokes the thief", async () => {
  const recovery = ["--recovery-token-file", join(at("alpha"), "state", "recovery.token")];
  const url = ["--url", `https://${agents[0]?.address}`];
  const updated = await owner.arctic("license", "update", at("license-2.json"), ...url, ...recovery);
  expect([updated.code, updated.stderr]).toEqual([0, expect.stringContaining("now uses the license's operator")]);

  expect((await owner.json("peers", "list")).peers).toHaveLength(2);
  for (const { address } of agents) {
    const there = ["peers", "list", "--url", `https://${address}`];
    await expect.poll(async () => (await thief.arctic(...there)).code, { timeout: 30_000 }).toBe(5);
    expect((await owner.arctic(...there, "--config", at("accomplice.yaml"))).code).toBe(5);
    expect((await owner.json(...there)).peers).toHaveLength(2);
  }
  const { credentials } = await owner.json("credentials", "list", "--all");
  const known = credentials.map((one: { client_id: string }) => one.client_id);
  expect(known).toContain(founder);
  expect(known).not.toContain(accomplice);
  expect(readFileSync(at("config.yaml"), "utf8")).not.toContain("license_operator");
});

test("the new operator can create clients", async () => {
  const made = await owner.json("credentials", "create", "--scopes", "peers.read");
  const list = await owner.json("credentials", "list");
  expect(list.credentials.map((one: { client_id: string }) => one.client_id)).toContain(made.client_id);
});

test("a renewal keeps the revocations, and a license without them is refused", async () => {
  const { id } = (await owner.json("peers", "list")).peers.find((peer: { name: string }) => peer.name === "beta");
  await owner.ok(...renew("--license", at("license-2.json"), "--end", id, "--out", at("license-3.json")));
  const [ends, operators] = ["license-2.json", "license-3.json"]
    .map((name) => JSON.parse(readFileSync(at(name), "utf8")))
    .reduce(
      ([a, b], { ends, operator }) => [
        [...a, ends],
        [...b, operator],
      ],
      [[], []],
    );
  expect(ends).toEqual([
    [{ id: founder, decisions_until: goodUntil, removals_until: expect.any(String) }],
    [...ends[0], { id }],
  ]);
  expect(operators[1]).toEqual(operators[0]);

  await owner.ok("license", "update", at("license-3.json"));
  expect(await owner.ok("peers", "get", id)).toContain("by the license");
  await owner.ok(...renew("--license", at("license.json"), "--out", at("license-4.json")));
  const lost = await owner.arctic("license", "update", at("license-4.json"));
  expect([lost.code, lost.stderr]).toEqual([2, expect.stringContaining(founder)]);
});

test("a second recovery ends the first operator, and keeps what that operator decided", async () => {
  const first = JSON.parse(readFileSync(at("license-3.json"), "utf8")).operator;
  const made = await owner.json("credentials", "create", "--scopes", "peers.read");
  copyFileSync(at("config.yaml"), at("thief.yaml"));
  const key = (await owner.json("license", "operator-key")).operator_key;
  const recovery = ["--operator-key", key, "--end", first.client_id, "--end", founder];
  await owner.ok(...renew("--license", at("license-3.json"), ...recovery, "--out", at("license-5.json")));
  const { license } = await owner.json("license", "update", at("license-5.json"), "--keep-created");
  expect(license.former_operators).toEqual([first]);
  expect(license.ends).toContainEqual(expect.objectContaining({ id: founder, decisions_until: goodUntil }));
  expect((await thief.arctic("peers", "list")).code).toBe(5);
  const { credentials } = await owner.json("credentials", "list");
  expect(credentials.map((one: { client_id: string }) => one.client_id)).toContain(made.client_id);

  const back = ["--operator-key", `${first.client_id}:${first.public_key}`];
  const refused = await owner.arctic(...renew("--license", at("license-5.json"), ...back));
  expect([refused.code, refused.stderr]).toEqual([2, expect.stringContaining("cannot become it again")]);
});
