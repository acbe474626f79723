import { writeFileSync } from "node:fs";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { reportWith } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { afterAll, beforeAll, expect, test, vi } from "vitest";

vi.setConfig({ testTimeout: 120_000 });

let office: Office;

const ok = (line: string) => office.founder.ok(line);

async function check(ends: string): Promise<string> {
  const { code, stdout } = await office.founder.run(`access check ${ends} tcp/22`);
  return `${code} ${stdout}`;
}

beforeAll(async () => {
  office = await startOffice(2, 2);
  const links = [
    { name: "lan0", is_uplink: false, addresses: ["10.1.0.1/24", "2001:db8:1::1/64"] },
    { name: "lan1", is_uplink: false, addresses: ["10.1.1.1/24", "2001:db8:2::1/64"] },
    { name: "lan2", is_uplink: false, addresses: ["10.1.2.1/24"] },
    { name: "wan", is_uplink: true, addresses: ["203.0.113.1/24"] },
  ];
  Object.assign(office.dataplanes[0] ?? {}, { report: reportWith([], { links }) });
  Object.assign(office.dataplanes[1] ?? {}, { report: reportWith(["10.2.0.1/24"]) });
  await ok("networks add 10.1.1.0/24 --peer peer-0 --name servers --group inside");
  await ok("networks add 10.2.0.0/24 --peer peer-1 --name north");
  await vi.waitUntil(async () => (await check("10.1.0.9 10.1.2.5")).startsWith("0 not filtered"), { timeout: 30_000 });
});
afterAll(() => office.remove());

test.each([
  ["10.1.0.9 10.1.0.10", /^0 not filtered by Arctic: both ends are in hq/],
  ["hq servers", /^0 not filtered by Arctic: hq and servers are both behind peer-0/],
  ["10.1.0.9 198.51.100.7", /^0 not filtered by Arctic: .* leaves at peer-0/],
  ["10.1.2.9 10.1.0.10", /^0 not filtered by Arctic: 10\.1\.2\.9 is in no network, but is connected to peer-0/],
  ["10.1.2.9 10.2.0.10", /^1 not allowed/],
  ["hq north", /^1 not allowed/],
  ["10.1.0.9 10.9.0.7", /^1 not allowed/],
])("access check %s", async (ends, verdict) => expect(await check(ends)).toMatch(verdict));

test("the API and the matrix say that Arctic does not filter two networks of one gateway", async () => {
  const verdict = await office.client.checkAccess({ source: "hq", destination: "servers", port: "icmp" });
  expect(verdict).toMatchObject({ is_allowed: true, is_unfiltered: true, rules: [] });
  expect(await ok("access matrix")).toMatch(/^hq +servers +not filtered by Arctic/m);
  expect(await ok("access matrix --from 10.1.0.9 --to 10.1.0.10")).toMatch(/^hq +hq +not filtered by Arctic/m);
  expect(await ok("access matrix")).not.toContain("north");
});

test.each(["servers", "hq", "10.1.1.5", "peer-0.gateway"])("a rule from hq to %s is refused", async (to) => {
  const { code, stderr } = await office.founder.run(`access allow --from hq --to ${to}`);
  expect([code !== 0, stderr]).toEqual([true, expect.stringContaining("can have no effect")]);
});

test.each(["servers,north", "inside", "all"])("a rule from hq to %s has an effect, or may gain one", async (to) => {
  expect((await office.founder.run(`access allow --from hq --to ${to} --dry-run`)).code).toBe(0);
});

test("a gateway's uplink address gets the verdict of the address that its programs connect from", async () => {
  await ok("services create --name limit --source-peer peer-0 --target-peer peer-1 --dest-cidr 10.2.0.0/24");
  expect(await check("203.0.113.1 10.2.0.9")).toMatch(/^1 not allowed: .* connect from 10\.1\.0\.1$/m);
  await ok("services delete limit --yes");
  await ok("access allow --name own --from servers --to north --ports ssh");
  expect(await check("203.0.113.1 10.2.0.9")).toMatch(/^0 allowed by the rule own; .* connect from 10\.1\.1\.1$/m);
  expect(await check("10.1.0.1 10.2.0.9")).toMatch(/^0 allowed by the rule own; .* connect from 10\.1\.1\.1$/m);
  await ok("access delete own --yes");
});

test("another gateway's network is not filtered if the client's gateway is connected to it", async () => {
  await ok("networks add 10.1.2.0/24 --peer peer-1 --name shared --yes");
  expect(await check("10.1.0.9 10.1.2.5")).toMatch(/^0 not filtered by Arctic: 10\.1\.2\.5 is connected to peer-0/);
  expect((await office.founder.run("access allow --from hq --to shared")).stderr).toContain(
    "cannot connect hq to shared",
  );
  await ok("access allow --name wide --from all --to shared");
  expect((await office.client.allRules())[0]?.faults).toMatchObject([{ code: "rule_target_hidden" }]);
  await ok("access delete wide --yes");
  await ok("networks delete shared --yes");
});

test("a device cannot take over a LAN of its gateway", async () => {
  const { stderr } = await office.founder.run("devices add shop --peer peer-0 --network 10.1.2.0/24");
  expect(stderr).toContain("would cut peer-0 off");
});

test("a connection is unfiltered if it passes any gateway of its client", async () => {
  for (const peers of ["peer-0,peer-1", "peer-1,peer-0"]) {
    await ok(`networks update north --peer ${peers} --yes`);
    expect(await check("north servers")).toMatch(/^0 not filtered .* behind peer-0.*; but at peer-1, no access rule/);
  }
  await ok("networks add 0.0.0.0/0 --peer peer-1 --name outside");
  expect((await office.founder.run("access allow --from north --to outside --ports https")).stderr).toContain(
    "cannot limit",
  );
  expect((await office.founder.run("access allow --from all --to outside --dry-run")).stderr).toContain(
    "keep its uplink",
  );
  await ok("networks delete outside --yes");
  await ok("networks update north --peer peer-1 --yes");
});

test("a stored rule without an effect blocks no other change, and can be narrowed but not widened", async () => {
  await ok("networks add 10.3.0.0/24 --peer peer-1 --name lab");
  await ok("access allow --name old --from hq --to lab,servers --ports tcp/22");
  await ok("networks update lab --peer peer-0 --yes");
  await ok("access update old --description kept");
  await ok("access update old --to lab");
  writeFileSync(office.at("export.yaml"), await ok("compose export"));
  await ok(`compose apply ${office.at("export.yaml")} --yes`);
  expect((await office.founder.run("access update old --ports tcp/23")).stderr).toContain("can have no effect");
  await ok("access delete old --yes");
});

test("a rule to the IPv4 internet takes the IPv6 uplink from its clients' interface", async () => {
  await ok("networks add 2001:db8:1::/64 --peer peer-0 --name hq6");
  await ok("networks add 2001:db8:2::/64 --peer peer-0 --name servers6");
  await ok("networks add 0.0.0.0/0 --peer peer-1 --name internet");
  await ok("access allow --from hq --to internet --ports https");
  expect(await check("hq6 2001:db8:ff::1")).toMatch(/^1 not allowed: .* the rule hq-to-internet/);
  expect(await check("servers6 2001:db8:ff::1")).toMatch(/^0 not filtered/);
  expect(await check("hq6 servers6")).toMatch(/^0 not filtered/);
  expect(await check("hq servers")).toMatch(/^0 not filtered/);
  expect(await check("hq 198.51.100.7")).toMatch(/^1 not allowed/);
  expect(await check("10.1.0.1 198.51.100.7")).toMatch(/^0 not filtered by Arctic: the programs on peer-0/);
});

test("a mapped network of the client's own gateway is not filtered, even if rules for all and for the internet match it", async () => {
  await ok("networks update servers --as 10.201.1.0/24 --yes");
  await ok("access allow --from all --to all");
  expect(await check("10.1.0.9 10.201.1.5")).toMatch(/^0 not filtered .* only the address 10\.1\.1\.5/);
  office.dataplane.trace = { source: "10.1.0.9", hops: [{ name: "service", status: "failing", text: "no route" }] };
  expect(await ok("trace 10.1.0.9 10.1.0.10 tcp/22")).toContain("not filtered by Arctic");
});
