/**
 * Tests device files through the real CLI and agent: their defaults, their records, and what commands print about
 * them.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { createDeviceKeys } from "@arctic/client/internal";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";

let office: Office;

vi.setConfig({ testTimeout: 120_000 });

/** Returns everything that a successful command prints. */
async function said(line: string): Promise<string> {
  const { code, stdout, stderr } = await office.founder.run(line);
  expect(code, stderr).toBe(0);
  return stdout + stderr;
}

const add = (name: string, flags = "") => said(`devices add ${name} --peer peer-0 --group staff ${flags}`.trim());
const stateOf = async (name: string) => (await office.client.getDevice(name)).file_status?.state;

beforeAll(async () => {
  office = await startOffice(1);
  await vi.waitFor(() => add("probe"), { timeout: 60_000 });
  await office.client.deleteDevice("probe");
});
afterEach(async () => {
  const { client } = office;
  for (const { name } of await client.allRules()) await client.deleteRule(name);
  for (const { name } of await client.allDevices()) await client.deleteDevice(name);
  for (const { name } of await client.allNetworks()) if (name !== "hq") await client.deleteNetwork(name);
  await client.putDeviceDefaults({});
});
afterAll(() => office.remove());

test("a file has the cluster's defaults, and a device's own settings outlive other edits", async () => {
  await said("devices defaults --dns 10.1.0.53,corp.example --endpoint vpn.example.com:443");
  expect(await add("plain")).toMatch(/DNS = 10.1.0.53, corp.example\nMTU = 1280\n.*Endpoint = vpn.example.com:443/s);
  await add("router", "--dns none --mtu 1420 --routes 10.0.0.0/8");
  const file = await said("devices update router --group shops");
  expect(file).toMatch(/\/32\nMTU = 1420\n.*AllowedIPs = 10.0.0.0\/8\n/s);
  expect(await said("devices update router --dns=")).toMatch(/DNS = 10.1.0.53.*outdated file for router: DNS is now/s);
});

test("a file with the defaults outlasts the first name and any private LAN, whose servers move with it", async () => {
  expect(await add("laptop")).toMatch(/DNS = 198.19.0.53.*AllowedIPs = 10.0.0.0\/8, 172.16.0.0\/12, 192.168.0.0\/16/s);
  await said("networks add 172.24.0.0/24 --peer peer-0 --name lab");
  await said("access allow --name work --from staff --to lab");
  await said("names add wiki 172.24.0.7");
  await said("networks update lab --cidr 192.168.0.0/24");
  expect((await office.client.getServer("wiki")).addresses).toEqual(["192.168.0.7"]);
  expect(await stateOf("laptop")).toBe("current");
  await office.client.deleteServer("wiki");
});

test("only the command that outdates a file says so, and a new file clears the mark", async () => {
  await add("laptop", "--dns none");
  const { public_key } = await office.client.getDevice("laptop");
  expect(await said("access allow --name work --from staff --to hq")).not.toContain("outdated");
  expect(await said("networks add 172.24.0.0/24 --peer peer-0 --name lab")).not.toContain("outdated");
  expect(await said("access update work --to hq,lab")).toContain(
    "outdated file for laptop: it has no route to 172.24.0.0/24.",
  );
  expect(await said("access update work --ports tcp/80")).not.toContain("outdated");
  expect(await said("devices list")).toMatch(/laptop .* outdated\n.*Outdated file for laptop: it has no route/s);
  await said("devices get laptop");
  expect(await stateOf("laptop")).toBe("outdated");
  expect(await said("devices update laptop --new-file")).toContain("172.24.0.0/13");
  expect(await office.client.getDevice("laptop")).toMatchObject({ public_key, file_status: { state: "current" } });
  expect(await said("networks update lab --cidr 192.168.20.0/24")).toContain("no route to 192.168.20.0/24");
});

test("a full tunnel has an IPv6 address, needs a resolver, and is outdated when its rule ends", async () => {
  await add("laptop", "--dns none");
  await said("networks add 0.0.0.0/0 --peer peer-0");
  expect(await said("access allow --name web --from staff --to internet")).toMatch(
    /it is not a full tunnel.*no resolver/s,
  );
  expect(await said("devices update laptop --new-key")).toMatch(
    /Address = [\d.]+\/32, fd[\w:]+\/128\n.*0.0.0.0\/0, ::\/0.*no resolver/s,
  );
  expect(await said("access delete web --yes")).toContain("it is still a full tunnel");
});

test("a resolver on the gateway itself is reported, and so is the end of a resolver's rule", async () => {
  await add("laptop", "--dns 10.1.0.53");
  await said("access allow --name work --from staff --to hq");
  await expect.poll(() => said("devices get laptop")).not.toContain("cannot reach the resolver");
  expect(await add("phone", "--dns 10.1.0.1")).toContain("needs a rule that names it");
  expect(await said("access delete work --yes")).toContain(
    "for laptop, the device cannot reach the resolver 10.1.0.53",
  );
});

test("a file without a record is never called current, and a record of another key does not count", async () => {
  await add("laptop");
  const former = await office.client.getDevice("laptop");
  await office.client.putDevice("laptop", { peer_id: former.peer_id, public_key: createDeviceKeys().public_key });
  await expect(office.client.recordDeviceFile(former)).rejects.toMatchObject({ code: "PRECONDITION_FAILED" });
  expect(await said("devices list")).toMatch(/laptop .* unrecorded\n/);
  expect(await said("networks add 10.1.1.0/24 --peer peer-0 --name lab")).toContain(
    "possibly outdated file for laptop",
  );
});

test("handing over a file is not an edit of the device", async () => {
  await add("laptop");
  const { etag, changed_at } = await office.client.getDevice("laptop");
  const { changes } = await office.client.getHistory();
  await said("devices update laptop --new-file");
  expect(await office.client.getDevice("laptop")).toMatchObject({ etag, changed_at });
  expect((await office.client.getHistory()).changes).toEqual(changes);
});

test("a rollback restores defaults and overrides, and names the files that it outdates", async () => {
  await said("devices defaults --dns 10.1.0.53");
  await add("laptop");
  await said("devices defaults --dns 10.1.0.54");
  await said("devices update laptop --new-file");
  expect(await said("rollback --yes")).toContain("outdated file for laptop: DNS is now 10.1.0.53");
  await said("devices update laptop --dns none");
  expect(await said("rollback --yes")).toContain("dns: none → default");
  await said("devices defaults --dns=");
  await said("rollback --yes");
  await said("devices defaults --mtu 1200");
  expect(await said("history")).toContain("changed the defaults for devices: mtu: none → 1200");
  expect(await office.client.getDeviceDefaults()).toMatchObject({ dns: ["10.1.0.53"] });
});

test("an exported compose file has defaults and overrides, and applying it restores them", async () => {
  await said("devices defaults --dns 10.1.0.53 --search-domains corp.example --routes 10.0.0.0/8 --mtu 1400");
  await add("router", "--dns none --routes auto --mtu 1300");
  await add("laptop");
  const path = office.at("cluster.yaml");
  await said(`compose export --out ${path}`);
  await said(`compose diff ${path}`);
  const { etag } = await office.client.getDevice("router");
  await said("devices update router --dns= --routes=");
  await office.client.putDeviceDefaults({});
  await said(`compose apply ${path} --yes`);
  expect(await office.client.getDevice("router")).toMatchObject({ etag, file_status: { state: "current" } });
  writeFileSync(path, readFileSync(path, "utf8").replace("corp.example", "lab.example"));
  expect(await said(`compose apply ${path} --yes`)).toContain(
    "outdated file for laptop: DNS is now 10.1.0.53, lab.example.",
  );
});

test.each(["accounting-laptop.conf", "laptop.txt", "läptop.conf"])(
  "the name %s gets a warning and a usable name",
  async (file) => {
    expect(await add("accounting-laptop", `--out ${office.at(file)}`)).toMatch(
      /wg-quick up .\/accounting-lapt.conf.*at most 15 characters/s,
    );
  },
);

test.each(["--dns ns.corp.example", "--search-domains 10.0.0.1", "--mtu 1500", "--routes ::/0", "--dns 10.1.0.53,a;b"])(
  "%s is refused",
  async (flags) => {
    expect((await office.founder.run(`devices defaults ${flags}`)).stderr).toContain(flags.split(" ")[0]);
    expect(Object.keys(await office.client.getDeviceDefaults())).toEqual(["etag"]);
  },
);
