import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { advertisedBy } from "@arctic/testkit/agents/layout.ts";
import { type RunningAgent, startAgent } from "@arctic/testkit/cli/agents.ts";
import { personWith } from "@arctic/testkit/cli/arctic.ts";
import { afterAll, beforeAll, expect, test, vi } from "vitest";

const directory = mkdtempSync(join(tmpdir(), "arctic-second-day-"));
const at = (name: string) => join(directory, name);
const agents = new Map<string, RunningAgent>();
const person = (name: string) => personWith(() => ({ ARCTIC_CONFIG: at(`${name}.yaml`) }));
const alice = person("alice");
const bob = person("bob");
const root = person("nobody");
const addressOf = (name: string) => agents.get(name)?.address ?? "";
const on = (name: string) => [
  "--url",
  `https://${addressOf(name)}`,
  "--recovery-token-file",
  at(`${name}/state/recovery.token`),
];
const words = (line: string) => line.split(" ");
const joinAs = async (name: string) =>
  alice.ok("join", (await alice.json("peers", "invite")).ticket, ...on(name), "--name", name);
const routesOf = async (name: string) =>
  (await alice.json("services", "get", name)).routes.map((route: { dest_cidr: string }) => route.dest_cidr);

vi.setConfig({ testTimeout: 180_000 });

beforeAll(async () => {
  await Promise.all(
    ["a", "b", "spare"].map(async (name, index) =>
      agents.set(name, await startAgent(at(name), undefined, undefined, advertisedBy(index))),
    ),
  );
  await alice.ok("init", ...on("a"), "--name", "a", "--license-key", at("license.key"));
  await joinAs("b");
  await alice.ok(...words("networks add 10.2.0.0/24 --peer b --name b-lan"));
  await alice.ok(...words("services create --name out --source-peer b --target-peer a --dest-cidr 10.1.0.0/24"));
  await alice.ok(...words("services create --name in --target-peer b --dest-cidr 10.3.0.0/24"));
});
afterAll(async () => {
  await Promise.all([...agents.values()].map((agent) => agent.stop()));
  rmSync(directory, { recursive: true, force: true });
});

test("a second operator logs in with a ticket that works once", async () => {
  const { ticket } = await alice.json(...words("credentials invite --name bob --role admin"));
  expect(JSON.stringify((await alice.json("credentials", "list")).credentials)).not.toContain("bob");
  expect((await bob.arctic("join", ticket)).stderr).toContain("arctic login");
  expect(await bob.ok("login", ticket)).toContain("Logged in to a's cluster as bob.");
  expect(readFileSync(at("bob.yaml"), "utf8")).toContain(advertisedBy(1) ?? addressOf("b"));
  expect((await person("eve").arctic("login", ticket)).stderr).toContain("it was used");
  expect((await alice.arctic(...words("credentials invite --name bob --role admin"))).stderr).toContain(
    "is also named",
  );
});

test("the history names the author of a mistake, and a rollback undoes it as a new change", async () => {
  await bob.ok(...words("routes add --service out --dest-cidr 10.66.0.0/16"));
  await expect
    .poll(() => alice.ok("history", "--limit", "1"))
    .toMatch(/ bob +changed service out: routes: \+10\.66\.0\.0\/16/);
  expect(await alice.ok("rollback", "--dry-run")).toContain("1. change service out: routes: -10.66.0.0/16");
  expect((await alice.arctic("rollback", "--yes")).code).toBe(1);
  const [mistake] = (await alice.json("history")).changes;
  expect((await alice.arctic("rollback", mistake.id)).code).toBe(2);
  await alice.ok("rollback", mistake.id, "--yes");
  await expect.poll(() => routesOf("out")).toEqual(["10.1.0.0/24"]);
  expect((await alice.json("history", "out")).changes).toMatchObject([
    { by_name: "founder", action: "changed" },
    { by_name: "bob", action: "changed" },
    { by_name: "founder", action: "created" },
  ]);
});

test("a rollback restores networks, rules and services, but not a revoked operator or its tickets", async () => {
  await alice.ok(...words("access allow --name web --from all --to b-lan --ports tcp/443"));
  await bob.ok(...words("access delete web --yes"));
  const [first] = (await alice.json("history")).changes;
  expect(first).toMatchObject({ by_name: "bob", action: "deleted", type: "rule" });
  await bob.ok(...words("networks delete b-lan --yes"));
  await bob.ok(...words("services delete in --yes"));
  const { ticket } = await bob.json(...words("credentials invite --name back-door --role admin"));
  await alice.ok(...words("credentials delete bob --yes"));
  expect(await alice.json("rollback", first.id, "--undo", "all", "--yes")).toMatchObject({
    done: ["network b-lan", "rule web", "service in"].map((what) => expect.stringContaining(`create ${what}`)),
    notes: [expect.stringContaining("not undone: revoked client bob")],
  });
  expect((await bob.arctic("status")).code).toBe(5);
  expect((await person("eve").arctic("login", ticket)).code).toBe(1);
});

test("root on a member sees the status without a configuration, and a live host is not replaced", async () => {
  expect(await root.ok("status", ...on("b"))).toMatch(
    /2 of 2 sites up, as seen from b\.[\s\S]*\nb-lan .*10\.2\.0\.0\/24/,
  );
  expect((await alice.arctic(...words("peers replace b --yes"))).stderr).toContain("is not down");
});

test("a dead host is the first problem, and compose does not take a new host for it", async () => {
  await agents.get("b")?.stop("SIGKILL");
  await expect.poll(() => alice.ok("status")).toMatch(/^.*\nfailing {2}b is down.* 1 network and 2 services/);
  const peers = [
    { name: "a", address: addressOf("a") },
    { name: "b", address: addressOf("spare") },
  ];
  writeFileSync(at("cluster.yaml"), JSON.stringify({ version: "v1", peers }));
  const applied = await alice.arctic("compose", "apply", at("cluster.yaml"), "--save-config", "--yes");
  expect([applied.code, applied.stderr]).toEqual([1, expect.stringMatching(/reinstalled[\s\S]*arctic peers delete/)]);
});

test("a new host gets the dead one's name, networks and services, and a second run changes nothing", async () => {
  const old = await alice.json("peers", "get", "b");
  await joinAs("spare");
  const { peer_id } = await alice.json(...words("peers replace b --with spare --yes"));
  await expect.poll(async () => (await alice.json("peers", "get", "b")).id).toBe(peer_id);
  expect((await alice.json("peers", "get", old.id)).state).toBe("revoked");
  const { services, networks } = await alice.json("status");
  expect(services).toMatchObject([
    { name: "in", to: "b" },
    { name: "out", from: "b" },
  ]);
  expect(networks).toMatchObject([{ name: "b-lan", gateways: ["b"] }]);
  expect(await routesOf("out")).toEqual(["10.1.0.0/24"]);
  expect((await alice.json(...words("peers replace b --with b --yes"))).done).toEqual([]);
});

test("a rollback of the replacement leaves the new host its name", async () => {
  const { id } = await alice.json("peers", "get", "b");
  await expect.poll(() => alice.ok("history")).toContain("spare → b");
  expect((await alice.arctic("rollback", "--yes")).stdout).toContain("Nothing to do.");
  expect((await alice.json("peers", "get", id)).name).toBe("b");
  expect(await routesOf("out")).toEqual(["10.1.0.0/24"]);
});

test("--no-proxy stays through updates, exports and rollbacks, and commands say what keeps a rule from working", async () => {
  const proxyOf = async () => (await alice.json("access", "list")).rules[0].proxy;
  await alice.ok(...words("networks add 10.7.0.0/24 --peer a --name one"));
  await alice.ok(...words("networks add 10.8.0.0/24 --peer a --name two --group far"));
  const made = await alice.arctic(...words("access allow --name direct --from one --to far --no-proxy"));
  expect(made.stdout).toContain("without the proxy");
  for (const { stdout, stderr } of [made, await alice.arctic("status", "--all"), await alice.arctic("doctor")])
    expect(stdout + stderr).toMatch(/warning.*the rule direct: it has both sides at one gateway/i);
  await alice.ok(...words("access update direct --ports tcp/23"));
  expect(await proxyOf()).toBe(false);
  expect(await alice.ok("compose", "export")).toContain("proxy: false");
  await alice.ok(...words("access update direct --proxy"));
  expect(await proxyOf()).toBeUndefined();
  await alice.ok("rollback", (await alice.json("history")).changes[0].id, "--yes");
  expect(await proxyOf()).toBe(false);
});
