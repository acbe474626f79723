import { writeFileSync } from "node:fs";
import type { PeerId } from "@arctic/core";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { reportWith } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { afterAll, beforeAll, beforeEach, expect, test, vi } from "vitest";

vi.setConfig({ testTimeout: 120_000 });

const OPEN = { allowHost: [], allow: [], sources: [], hostRules: true };
let office: Office;

async function said(line: string, expected = 0): Promise<string> {
  const { code, stdout, stderr } = await office.founder.run(line);
  expect(code, stderr).toBe(expected);
  return stdout + stderr;
}

function report(at: number, address: string, more: Parameters<typeof reportWith>[1] = {}): void {
  Object.assign(office.dataplanes[at] ?? {}, { report: reportWith([address], { exit_policy: OPEN, ...more }) });
}

const verdict = (destination: string, port = "tcp/22", source = "10.1.0.9") =>
  expect.poll(async () => (await office.client.checkAccess({ source, destination, port })).reason, { timeout: 30_000 });
const captured = () => expect.poll(() => office.dataplane.plan?.access?.captured.map(({ dest_cidr }) => dest_cidr));

beforeAll(async () => {
  office = await startOffice(2, 2);
  const routes = ["10.3.0.0/16", "10.4.0.0/25"].map((cidr) => ({ cidr, link: "wg0" }));
  report(0, "10.1.0.1/24", { routes });
  report(1, "10.2.0.1/24");
  await said("networks add 10.2.0.0/24 --peer peer-1 --name north");
  await said("access allow --name mesh --from all --to all");
});
beforeEach(async () => {
  for (const { name } of await office.client.allRules()) if (name !== "mesh") await office.client.deleteRule(name);
  report(1, "10.2.0.1/24");
  await verdict("10.2.0.1").toMatch(/a rule must name it/);
});
afterAll(() => office.remove());

test.each(["peer-1.gateway", "peer-1.arctic.internal", "10.2.0.1", "router"])(
  "a rule for %s opens the gateway to its own clients and ports",
  async (to) => {
    if (to === "router") await said("names add router 10.2.0.1");
    const preview = await said(`access allow --name login --from 10.1.0.8/29 --to ${to} --ports ssh`);
    expect(preview).toContain("This opens hq (10.1.0.8/29) → peer-1.gateway (10.2.0.1/32): tcp/22");
    await verdict("peer-1.gateway").toBe("allowed by the rule login");
    await verdict("10.2.0.1", "tcp/80").toMatch(/^not allowed/);
    await verdict("10.2.0.1", "tcp/22", "10.1.0.99").toMatch(/^not allowed/);
    writeFileSync(office.at("export.yaml"), await office.founder.ok("compose export"));
    await said(`compose diff ${office.at("export.yaml")}`);
    expect(await said("access delete login --yes")).toContain("This closes hq (10.1.0.8/29) → peer-1.gateway");
    await said("rollback --yes");
    await verdict("10.2.0.1").toBe("allowed by the rule login");
  },
);

test("a network or a part of it opens the gateway only for ping", async () => {
  await said("access allow --from hq --to north,10.2.0.0/31 --open-gateways");
  await verdict("10.2.0.1", "icmp").toMatch(/^allowed/);
  await verdict("10.2.0.255", "icmp").toMatch(/^not allowed/);
  await verdict("10.2.0.1").toMatch(/^not allowed/);
});

test("a rule as an earlier release signs it stays closed through edits, files and rollbacks", async () => {
  expect(await said("access allow --name old --from hq --to 10.2.0.1 --no-open-gateways")).toContain(
    "update old --open-gateways",
  );
  writeFileSync(office.at("old.yaml"), await office.founder.ok("compose export"));
  for (const line of [
    "access update old --ports ssh",
    `compose apply ${office.at("old.yaml")} --yes --undo all`,
    "access delete old --yes",
    "rollback --yes",
  ]) {
    await said(line);
    await verdict("10.2.0.1").toMatch(/^not allowed/);
  }
  const login = "hq (10.1.0.0/24) → peer-1.gateway (10.2.0.1/32): all ports";
  expect(await said("access update old --open-gateways")).toContain(`This opens ${login}; open already: icmp`);
  await verdict("10.2.0.1").toBe("allowed by the rule old");
  expect(await said("access update old --no-open-gateways --dry-run")).toContain(`This closes ${login} except icmp`);
  expect(await said("rollback --yes")).toContain(`closes ${login} except icmp`);
  await verdict("10.2.0.1").toMatch(/^not allowed/);
});

test.each([
  ["--open-gateways", true],
  ["--no-open-gateways", false],
])("the preview of a server that moves to a gateway's address is right for a rule with %s", async (flag, opens) => {
  await said("names add jump 10.2.0.20");
  await said(`access allow --name jump --from hq --to jump --ports ssh ${flag}`);
  expect(/opens .*10\.2\.0\.1\/32/.test(await said("names update jump 10.2.0.1"))).toBe(opens);
  await verdict("10.2.0.1").toMatch(opens ? /^allowed/ : /^not allowed/);
  await said("access delete jump --yes");
  await said("names delete jump --yes");
});

test("a name follows its gateway's address, and the owner has a veto", async () => {
  await said("access allow --name login --from hq --to peer-1.gateway");
  report(1, "10.2.0.7/24");
  await verdict("10.2.0.7").toBe("allowed by the rule login");
  report(1, "10.2.0.7/24", { exit_policy: { ...OPEN, allow: ["10.2.0.128/25"] } });
  await verdict("10.2.0.7").toMatch(/exit_allow does not list/);
  report(1, "10.2.0.7/24", { exit_policy: { ...OPEN, hostRules: false } });
  await verdict("10.2.0.7", "icmp").toMatch(/^not allowed.*this host itself/);
  expect(await said("access list")).toContain("ARCTIC_HOST_RULES=on");
  expect(await said("access delete login --dry-run")).not.toContain("closes");
});

test("a rule keeps its gateway through renames, edits and a rollback", async () => {
  await said("access allow --name login --from hq --to peer-1.gateway --ports ssh");
  const shown = () =>
    expect.poll(async () => (await office.client.allRules()).find(({ name }) => name === "login")?.to);
  await said("peers update peer-1 --name lyon");
  await shown().toEqual(["lyon.gateway"]);
  await said("peers update peer-0 --name peer-1");
  await said("access update login --ports ssh,tcp/23");
  await verdict("10.2.0.1", "tcp/23").toBe("allowed by the rule login");
  await verdict("10.1.0.1", "tcp/22", "10.2.0.9").toMatch(/^not allowed/);
  await said("peers update peer-1 --name peer-0");
  await said("peers update lyon --name paris");
  await shown().toEqual(["paris.gateway"]);
  await said("rollback --yes");
  await shown().toEqual(["lyon.gateway"]);
  await said("peers update lyon --name peer-1");
  await shown().toEqual(["peer-1.gateway"]);
});

test.each([
  ["--from hq --to nobody.arctic.internal", "no gateway"],
  ["--from hq --to peer-1", "write peer-1.gateway"],
  ["--from peer-0.gateway --to north", "give the gateway's address"],
])("%s is refused", async (flags, reason) => {
  const { code, stderr } = await office.founder.run(`access allow ${flags}`);
  expect([code !== 0, stderr]).toEqual([true, expect.stringContaining(reason)]);
});

test("the effects name another VPN's route", async () => {
  expect(await said("networks add 10.4.0.0/24 --peer peer-1 --dry-run")).toMatch(
    /10.4.0.0\/25 dev wg0.*keeps its traffic/,
  );
  expect(await said("networks add 10.3.1.0/24 --peer peer-1 --name lab")).toMatch(
    /10.3.0.0\/16 dev wg0.*mesh replaces/,
  );
  expect(await said("networks delete lab --yes")).toContain("back to the route 10.3.0.0/16 dev wg0");
});

test("an invited site captures nothing, but a network that waits for a new gateway fails closed", async () => {
  expect(await said("peers invite --name south --network 10.3.0.0/24")).toContain("when its gateway joins");
  // Another peer may have issued the ticket, and reports its tickets after a short delay.
  await expect.poll(async () => (await office.client.listTickets()).tickets).toHaveLength(1);
  const peer_ids = (await office.client.listTickets()).tickets.map(({ id }) => id as PeerId);
  await said("networks add 10.5.0.0/24 --peer peer-1 --name moved");
  await office.client.putNetwork("moved", { cidr: "10.5.0.0/23", peer_ids });
  await captured().toEqual(["10.2.0.0/24", "10.5.0.0/23"]);
});
