/** An operator leaves parts out of rules. The tests share one cluster, and build on each other. */

import { readFileSync, writeFileSync } from "node:fs";
import { inputOfDevice } from "@arctic/client";
import { createDeviceKeys } from "@arctic/client/internal";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { reportWith } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { afterAll, beforeAll, expect, test, vi } from "vitest";

let office: Office;
beforeAll(async () => {
  office = await startOffice(2, 2);
  const { client, cluster } = office;
  const peer_ids = [cluster.at(1).made.peer_id];
  await client.putNetwork("north", { cidr: "10.2.0.0/24", peer_ids, groups: ["branches"] });
  await client.putNetwork("south", { cidr: "10.3.0.0/24", peer_ids, groups: ["branches"] });
  await client.putServer("accounting", { addresses: ["10.1.0.77"] });
  for (const [name, groups] of Object.entries({ anna: ["staff"], ben: ["staff", "guests"], carla: ["staff"] })) {
    const device = { peer_id: cluster.at(0).made.peer_id, public_key: createDeviceKeys().public_key, groups };
    await vi.waitFor(() => client.putDevice(name, device), { timeout: 60_000, interval: 200 });
  }
  office.dataplanes[1]?.restart(reportWith(["10.2.0.1/24", "10.3.0.1/24"]));
  await client.putRule("probe", { from: ["branches"], to: ["hq"] });
  const check = () => client.checkAccess({ source: "branches", destination: "hq", port: "tcp/80" });
  await vi.waitFor(async () => expect((await check()).reason).toMatch(/^allowed/), { timeout: 60_000, interval: 200 });
  await client.deleteRule("probe");
});
afterAll(() => office.remove());

/** Returns all that a command prints. */
async function said(line: string, code = 0): Promise<string> {
  const result = await office.founder.run(line);
  expect(result.code, `${line}: ${result.stderr}`).toBe(code);
  return result.stdout + result.stderr;
}

const exceptOf = async (rule: string) => (await office.client.allRules()).find(({ name }) => name === rule)?.except;
const allows = async (source: string, destination: string) =>
  (await office.client.checkAccess({ source, destination, port: "tcp/80" })).is_allowed;

test("a rule leaves out a server, and the lists, the check and the matrix say so", async () => {
  expect(await said("access allow --name most --from north --to hq --except accounting.arctic.internal")).toContain(
    "The rule most allows north → hq on all ports, except accounting.",
  );
  expect(await said("access list")).toMatch(/EXCEPT.*\nmost +north +hq +accounting +all/);
  expect([await allows("10.2.0.5", "10.1.0.76"), await allows("10.2.0.5", "accounting")]).toEqual([true, false]);
  expect(await said("access check north hq http", 1)).toContain("the rest of hq");
  expect(await said("access matrix")).toContain("depends on the host");
});

test.each([
  ["nobody", "refers to nobody, which is neither a network"],
  ["south", "leaves out south, which lies in neither north nor hq"],
  ["guests", "leaves out guests, which lies in neither north nor hq"],
  ["10.9.0.0/24", "leaves out 10.9.0.0/24, which lies in neither north nor hq"],
  ["branches", "leaves out all of north, so it would allow nothing"],
  ["peer-0.gateway", "give the gateway's address"],
  ["", "--except is empty"],
])("the exception '%s' is refused", async (except, reason) => {
  const { code, stderr } = await office.founder.run(`access allow --name bad --from north --to hq --except=${except}`);
  expect(stderr).toContain(reason);
  expect(code).not.toBe(0);
});

test("a request that omits the field keeps the exceptions, and their removal is previewed and in the history", async () => {
  const value = { from: ["north"], to: ["hq"], description: "Office" };
  expect((await office.client.checkChanges([{ type: "rule", name: "most", value }])).effects?.opens).toEqual([]);
  expect((await office.client.putRule("most", value)).except).toEqual(["accounting"]);
  await office.client.applyChanges([{ type: "rule", name: "most", value: { ...value, description: "Desks" } }]);
  expect(await exceptOf("most")).toEqual(["accounting"]);
  expect(await said("access update most --except=")).toContain("This opens north");
  expect(await allows("10.2.0.5", "accounting")).toBe(true);
  expect(await said("history")).toContain("except: -accounting");
  await said("rollback --yes");
  expect(await allows("10.2.0.5", "accounting")).toBe(false);
});

test("an exception follows a server's address and a new name, and keeps its server and network from being deleted", async () => {
  expect(await said("names delete accounting --yes", 1)).toContain("first change or delete the rule most");
  expect(await said("names update accounting 10.1.0.78 --yes")).toContain(
    "This opens north (10.2.0.0/24) → hq (10.1.0.76/31)",
  );
  expect(await allows("10.2.0.5", "10.1.0.78")).toBe(false);
  await said("access allow --name work --from staff,branches --to hq --except south,guests,carla");
  expect(await said("networks delete south --yes", 1)).toContain("first change or delete work");
  await said("networks update south --name sud");
  await said("groups rename guests visitors --yes");
  await said("devices update carla --name carol --yes");
  expect(await exceptOf("work")).toEqual(["sud", "visitors", "carol"]);
  const clients = ["anna", "ben", "carol", "10.3.0.5"];
  expect(await Promise.all(clients.map((client) => allows(client, "10.1.0.9")))).toEqual([true, false, false, false]);
});

test("no edit moves a host out of an exception unnoticed", async () => {
  const { client } = office;
  const value = inputOfDevice(await client.getDevice("carol"));
  const renaming = client.applyChanges([
    { type: "device", name: "carol", value: null },
    { type: "device", name: "caro", value },
  ]);
  await expect(renaming).rejects.toThrow("the rule work would no longer leave out carol");
  await said("access update most --except accounting,10.2.0.128/25 --yes");
  expect(await said("networks update north --as 10.202.0.0/24 --yes", 1)).toContain(
    "no longer leave out 10.2.0.128/25",
  );
  expect(await said("devices update ben --group staff --dry-run")).toContain("This opens ben → hq");
});

test("a device that a rule leaves out can be deleted, and the others keep their access", async () => {
  await said("devices delete carol --yes");
  expect(await allows("anna", "10.1.0.9")).toBe(true);
  await said("access update work --ports http --yes");
});

test("a compose file has the exceptions, and marks each edit that weakens one", async () => {
  const file = office.at("cluster.yaml");
  await said(`compose export --out ${file}`);
  await said(`compose diff ${file}`);
  const text = readFileSync(file, "utf8");
  writeFileSync(file, text.replace(/(name: ben\b.*?)visitors/s, "$1others").replace(/^/, "groups: visitors\n"));
  expect((await office.founder.run(`compose diff ${file}`)).stdout).toMatch(/update device ben.*grants access/);
  writeFileSync(file, text.replace(/ +except:[^:]*accounting[^:]*\/25\]?\n/, ""));
  expect(await said(`compose apply ${file} --yes --undo all`)).toMatch(/update rule most.*grants access/);
  expect([await exceptOf("most"), await exceptOf("work")]).toEqual([undefined, ["sud", "visitors", "carol"]]);
});
