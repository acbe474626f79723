import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type Ticket, ticketText } from "@arctic/client/portable";
import { advertisedBy, isBehindNat } from "@arctic/testkit/agents/layout.ts";
import { describeUnlessMissing, missingForUser } from "@arctic/testkit/base/needs.ts";
import { type RunningAgent, startAgent } from "@arctic/testkit/cli/agents.ts";
import { personWith, runArctic, spawnArctic } from "@arctic/testkit/cli/arctic.ts";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { redeem } from "../../src/ticket/redeem.ts";
import { ticketFrom } from "../../src/ticket/ticket.ts";

/** Hosts that form a cluster with tickets, without a license from a vendor. */
const directory = mkdtempSync(join(tmpdir(), "arctic-join-"));
const agents = new Map<string, RunningAgent>();
const at = (name: string) => join(directory, name);
const environment = { ARCTIC_CONFIG: at("config.yaml") };
const { arctic, ok, json } = personWith(() => environment);
const addressOf = (name: string) => agents.get(name)?.address ?? "";
/** Flags that a real host does not need, because its agent has the default address and state directory. */
const on = (name: string) => [
  ...["--url", `https://${addressOf(name)}`],
  "--recovery-token-file",
  at(`${name}/state/recovery.token`),
];
const start = async (name: string, port?: number) =>
  agents.set(name, await startAgent(at(name), undefined, port, advertisedBy(name === "site-a" ? 0 : 1)));
const init = (name: string, ...more: string[]) =>
  arctic("init", ...on(name), "--name", name, "--license-key", at("license.key"), ...more);
const joinBy = (ticket: string, name: string) => arctic("join", ticket, ...on(name), "--name", name);
const invite = async () => (await json("peers", "invite")).ticket as string;
const changed = (ticket: string, change: Partial<Ticket>) => ticketText({ ...ticketFrom(ticket), ...change });
const keyOf = (name: string) => readFileSync(at(`${name}/state/tls.pem`));
const members = async () => (await json("cluster", "status")).totals.members as number;
/** Returns an environment in which the clock of the CLI is set to `time`. */
const clockAt = (time: string) => {
  writeFileSync(at("clock.mjs"), `Date.now = () => ${Date.parse(time)};`);
  return { ...environment, NODE_OPTIONS: `--import=${at("clock.mjs")}` };
};
let used = "";

// Each test runs several programs, one after the other.
vi.setConfig({ testTimeout: 180_000 });

beforeAll(() => Promise.all(["site-a", "site-b", "site-c"].map((name) => start(name))));
afterAll(async () => {
  await Promise.all([...agents.values()].map((agent) => agent.stop()));
  rmSync(directory, { recursive: true, force: true });
});

test("init fails if the host's clock is far in the past", async () => {
  const { code, stderr } = await spawnArctic(["init", ...on("site-a")], clockAt("1970-01-01T00:01:00Z"));
  expect([code, stderr]).toEqual([1, expect.stringContaining("it shows 1970-01-01T00:01:00.000Z")]);
});

test.each([
  "--network 10.1.0.0/24 --as 10.201.0.0/16",
  "--network 10.1.0.0/24 --group site-a",
  "--network 10.1.0.0/24 --group büro",
  "--network 10.1.0.0/24 --network-name all",
  "--network 169.254.0.0/16",
  "--network 10.1.0.0/24 --as 127.1.0.0/24",
])("init %s fails before it changes anything", async (flags) => {
  expect((await init("site-a", ...flags.split(" "))).code).toBe(2);
  expect(existsSync(at("license.key"))).toBe(false);
});

test("one command makes a cluster, and prints the command for the next host", async () => {
  const { stdout, stderr } = await init("site-a");
  expect(stdout).toMatch(
    /^Cluster created\. To add a host, run there: {2}arctic join arctic1:\S+ {2}\(one host, valid for 1 hour\)\n$/,
  );
  expect(stderr).toContain(`Move ${at("license.key")} to a safe place`);
  used = /arctic1:\S+/.exec(stdout)?.[0] ?? "";
  expect(await json("peers", "get", "site-a")).toMatchObject({ is_relay: true });
  expect(await ok("license", "status")).toMatch(/expires +never\nnodes +no limit\nservices +no limit/);
});

test("the next host joins with the ticket, and a service to it needs only a network", async () => {
  const joined = await joinBy(used, "site-b");
  expect(joined).toEqual({ code: 0, stdout: "site-b joined site-a's cluster: 2 peers, all connected.\n", stderr: "" });
  const service = await json("services", "create", "--target-peer", "site-b", "--dest-cidr", "192.168.2.0/24");
  expect(service).toMatchObject({
    name: "to-site-b",
    routes: [{ route_id: 1, priority: 0, dest_cidr: "192.168.2.0/24" }],
  });
});

test("on the host that joined, root sees the cluster without any configuration, but cannot invite hosts", async () => {
  const here = [...on("site-b"), "--config", at("none.yaml")];
  expect(await ok("peers", "list", ...here)).toMatch(/site-a .*\nsite-b \*/);
  const invited = await arctic("peers", "invite", ...here);
  expect([invited.code, invited.stderr]).toEqual([1, expect.stringContaining("where arctic init ran")]);
  const stranger = { ...environment, ARCTIC_CONFIG: at("none.yaml") };
  const elsewhere = await runArctic(["peers", "list", "--url", addressOf("site-b")], stranger);
  expect([elsewhere.code, elsewhere.stderr]).toEqual([3, expect.stringContaining("certificate")]);
});

test("init and join change nothing on a member", async () => {
  const again = await init("site-a");
  expect([again.code, again.stdout]).toEqual([
    0,
    expect.stringMatching(/already a member .*Nothing was changed.*peers invite/),
  ]);
  const elsewhere = await runArctic(["init", ...on("site-a")], { ARCTIC_CONFIG: at("other.yaml") });
  expect(elsewhere.stdout).toContain("arctic license operator-key");
  const joined = await joinBy(used, "site-b");
  expect([joined.code, joined.stdout]).toEqual([
    0,
    "site-b is a member of site-a's cluster: 2 peers, all connected.\n",
  ]);
  const other = await joinBy(changed(used, { clusterId: "clu_01KBEEEEEEEEEEEEEEEEEEEEEE" }), "site-b");
  expect([other.code, other.stderr]).toEqual([1, expect.stringContaining("member of another cluster already")]);
  expect(other.stderr).toContain("rm -r /var/lib/arctic/agent");
});

test("join adds a network only with an operator's credential, and a ticket's network takes its site's name", async () => {
  const withLan = (...more: string[]) => arctic("join", used, ...on("site-b"), "--network", "10.2.0.0/24", ...more);
  const alone = await withLan("--config", at("none.yaml"), "--group", "branches");
  expect([alone.code, alone.stderr]).toEqual([
    6,
    expect.stringContaining("arctic networks add 10.2.0.0/24 --peer site-b --group branches"),
  ]);
  expect((await withLan("--dry-run", "--config", at("none.yaml"))).stderr).toContain("has no credential");
  expect(await withLan("--dry-run")).toMatchObject({ code: 0, stdout: "Nothing was changed.\n" });
  expect(await ok("networks", "list")).not.toContain("10.2.0.0/24");
  for (const more of [[], ["--config", at("none.yaml")]])
    expect(await withLan(...more)).toMatchObject({ code: 0, stderr: "10.2.0.0/24 is the network site-b.\n" });
  const invited = await arctic("peers", "invite", "--name", "São Paulo", "--network", "10.3.0.0/24");
  expect([invited.stdout, invited.stderr]).toEqual([
    expect.stringContaining(" --name 'São Paulo' "),
    expect.stringContaining("the network sao-paulo."),
  ]);
  await ok("peers", "delete", (await json("networks", "get", "sao-paulo")).peer_ids[0], "--yes");
});

test("a used ticket is refused, and the inviting host has deleted it", async () => {
  const { code, stderr } = await joinBy(used, "site-c");
  expect([code, stderr]).toEqual([1, expect.stringMatching(/the ticket was used already.*\n.*arctic peers invite/)]);
  expect(existsSync(at("site-a/state/tickets.json"))).toBe(false);
});

test("the error for an invalid ticket has the reason", async () => {
  const wrong = async (ticket: string) => (await joinBy(ticket, "site-c")).stderr;
  expect(await wrong(changed(used, { expiresAt: Date.now() - 60_000 }))).toContain("the ticket expired at 20");
  expect(await wrong(used.replace(/.$/, (last) => (last === "A" ? "B" : "A")))).toContain("incomplete or was changed");
  expect(await wrong(used.slice(0, 90))).toContain("incomplete or was changed");
  expect(await wrong(used.replace("arctic1", "arctic2"))).toContain("Upgrade this host first");
  expect(await wrong("https://example.org")).toContain("not a ticket");
});

test("a ticket stays unused if the inviting host cannot be reached or verified, or has another time", async () => {
  const ticket = await invite();
  const silent = createServer().listen(0, "127.0.0.1");
  await new Promise((resolve) => silent.once("listening", resolve));
  const port = (silent.address() as { port: number }).port;

  const nowhere = changed(ticket, { addresses: [`127.0.0.1:${port}`] });
  const filtered = await arctic("join", nowhere, ...on("site-c"), "--timeout", "2");
  expect([filtered.code, filtered.stderr]).toEqual([4, expect.stringMatching(/does not answer.*\n.*firewall/)]);
  const other = await joinBy(changed(ticket, { addresses: [addressOf("site-b")] }), "site-c");
  expect([other.code, other.stderr]).toEqual([4, expect.stringContaining("not the agent that made this ticket")]);
  const late = await spawnArctic(["join", ticket, ...on("site-c")], clockAt("2001-01-01T00:00:00Z"));
  expect([late.code, late.stderr]).toEqual([1, expect.stringMatching(/clock is wrong.*2001-01-01.*\n.*timedatectl/)]);

  const licenseRoot = Buffer.alloc(32).toString("base64url");
  const elsewhere = await joinBy(changed(ticket, { licenseRoot }), "site-c");
  expect([elsewhere.code, elsewhere.stderr]).toEqual([
    5,
    expect.stringContaining("a different cluster or license root"),
  ]);

  const both = changed(ticket, { addresses: [`127.0.0.1:${port}`, addressOf("site-a")] });
  expect((await joinBy(both, "site-c")).stdout).toContain("site-c joined site-a's cluster: 3 peers");
  silent.close();
});

test("after a lost answer, only the same host can use the ticket again", async () => {
  await start("site-d");
  const ticket = await invite();
  const first = await redeem(ticketFrom(ticket), keyOf("site-d"), 30_000);
  const port = Number(addressOf("site-a").split(":")[1]);
  await agents.get("site-a")?.stop("SIGKILL");
  await start("site-a", port);

  const thief = redeem(ticketFrom(ticket), keyOf("site-c"), 30_000);
  await expect(thief).rejects.toThrow(`another host has used this ticket. It is ${first.redeemed.peer_id} now`);
  expect(await members()).toBe(3);
  expect((await joinBy(ticket, "site-d")).stdout).toContain("site-d joined");
});

test("a host that was removed from its cluster is told how to start over, and the ticket stays unused", async () => {
  await ok("peers", "delete", "site-d", "--yes", "--reason", "sold");
  const ticket = await invite();
  const refused = await joinBy(ticket, "site-d");
  expect([refused.code, refused.stderr]).toEqual([1, expect.stringMatching(/was removed from the cluster.*\n.*rm -r/)]);
  expect((await init("site-d")).stderr).toContain("was removed from the cluster");

  await agents.get("site-d")?.stop();
  rmSync(at("site-d/state"), { recursive: true });
  await start("site-d");
  expect((await joinBy(ticket, "site-d")).stdout).toContain("site-d joined site-a's cluster: 4 peers");
});

test("running join again completes an interrupted one", async () => {
  await start("site-e");
  const ticket = await invite();
  const port = Number(addressOf("site-e").split(":")[1]);
  const open = at("site-a/state/tickets.json");
  const isRedeemed = () => !existsSync(open) || readFileSync(open, "utf8").includes('"host"');
  const isStored = () => existsSync(at("site-e/state/peer.key"));
  for (const hasCome of [isRedeemed, isStored]) {
    const kill = new AbortController();
    const joining = spawnArctic(["join", ticket, ...on("site-e"), "--name", "site-e"], environment, kill).catch(
      () => 0,
    );
    while (!hasCome()) await sleep(1);
    kill.abort();
    await joining;
    await agents.get("site-e")?.stop("SIGKILL");
    await start("site-e", port);
  }
  expect((await joinBy(ticket, "site-e")).stdout).toBe(
    `site-e is a member of site-a's cluster: 5 peers, all connected${isBehindNat(1) ? ", 3 through other members" : ""}.\n`,
  );
  expect(await members()).toBe(5);
});

test("a copy of the license key recovers the cluster if the first host is lost", async () => {
  const tls_fingerprint = (await json("peers", "get", "site-b")).tls_fingerprint;
  const rescue = ["--config", at("rescue.yaml")];
  const here = [...on("site-b"), "--tls-fingerprint", tls_fingerprint, ...rescue];
  writeFileSync(at("license.json"), await ok("license", "show", "--json", ...here));
  const { operator_key } = await json("license", "operator-key", ...rescue);
  const files = ["--key", at("license.key"), "--license", at("license.json"), "--out", at("license-2.json")];
  await ok("license", "renew", ...files, "--expires", "never", "--operator-key", operator_key);
  await ok("license", "update", at("license-2.json"), ...here);
  expect((await json("peers", "invite", ...rescue)).ticket).toMatch(/^arctic1:/);
});

test("--force replaces the cluster of a standalone host only", async () => {
  await start("site-f");
  const { cluster_id } = JSON.parse((await init("site-f", "--json", "--config", at("lost.yaml"))).stdout);
  const recreated = await init("site-f", "--force", "--json", "--config", at("new.yaml"));
  expect(JSON.parse(recreated.stdout).cluster_id).not.toBe(cluster_id);
  expect(await ok("peers", "list", "--config", at("new.yaml"))).toContain("site-f");
  const refused = await init("site-a", "--force", "--config", at("new.yaml"));
  expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining("not standalone")]);
});

test("a second init adds the network that the first has not added", async () => {
  const run = (...flags: string[]) => init("site-f", "--config", at("new.yaml"), ...flags);
  expect((await run("--force")).code).toBe(0);
  expect((await run("--network", "10.6.0.0/24")).stdout).toContain("as the network site-f");
  expect((await run("--network", "10.7.0.0/24")).stdout).toContain("Nothing was changed");
});

test("without an agent, the error explains how to start it", async () => {
  const flags = on("site-f");
  const port = Number(addressOf("site-f").split(":")[1]);
  await agents.get("site-f")?.stop();
  const stopped = await arctic("init", ...flags);
  expect([stopped.code, stopped.stderr]).toEqual([4, expect.stringMatching(/no agent answers.*\n.*systemctl start/)]);
  const other = createServer((socket) => socket.end("220 mail\r\n")).listen(port, "127.0.0.1");
  await new Promise((resolve) => other.once("listening", resolve));
  const taken = await arctic("init", ...flags);
  expect([taken.code, taken.stderr]).toEqual([4, expect.stringMatching(/another program answers.*\n.*ss -ltnp/)]);
  other.close();
  const never = await arctic("init", "--recovery-token-file", at("nowhere/recovery.token"));
  expect([never.code, never.stderr]).toEqual([
    4,
    expect.stringMatching(/never ran on this host.*\n.*systemctl enable/),
  ]);
});

describeUnlessMissing(missingForUser(65534), "users other than root", () => {
  test("are told to use sudo", async () => {
    const { code, stderr } = await spawnArctic(["init", ...on("site-b")], { HOME: "/nonexistent" }, { uid: 65534 });
    expect([code, stderr]).toEqual([5, expect.stringMatching(/only root may do this.*\n.*sudo/)]);
  });
});
