/** What somebody has closed stays closed. The tests share one cluster. */
import { randomBytes } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import { inputOfDevice, inputOfRule, type Rule } from "@arctic/client";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

let office: Office;
let bob: Awaited<ReturnType<Office["colleague"]>>;
beforeAll(async () => {
  office = await startOffice(2);
  bob = await office.colleague("bob");
});
afterAll(() => office.remove());

const ok = (line: string) => office.founder.ok(line);
const refusal = async (line: string) => {
  const { code, stderr } = await office.founder.run(line);
  expect(code, line).toBe(1);
  return stderr;
};
const addition = (name: string) =>
  `devices add ${name} --peer peer-0 --public-key ${randomBytes(32).toString("base64")}`;
const deviceNames = async () => (await office.client.allDevices()).map(({ name }) => name);

function applying(file: object): string {
  writeFileSync(office.at("file.yaml"), JSON.stringify(file));
  return `compose apply ${office.at("file.yaml")} --yes`;
}

test("a program reopens nothing, neither by an old value nor by an omitted field", async () => {
  await ok(`${addition("visitor")} --group staff,admins --expires 2090-01-01T00:00:00Z`);
  await ok("access allow --name work --from staff --to hq --ports http,ssh");
  const { client } = office;
  const device = inputOfDevice(await client.getDevice("visitor"));
  const rule = inputOfRule((await client.allRules())[0] as Rule);
  await expect(client.putDevice("visitor", { ...device, expires_at: undefined })).rejects.toThrow("field expires_at");
  await expect(client.putRule("work", { ...rule, ports: undefined })).rejects.toThrow("field ports");
  await client.putDevice("visitor", { ...device, expires_at: "never" });

  await bob.ok("devices update visitor --group staff");
  await bob.ok("access update work --ports http");
  await expect(client.putDevice("visitor", device)).rejects.toMatchObject({ code: "UNDOES_CHANGES" });
  await expect(client.putRule("work", rule)).rejects.toMatchObject({ code: "UNDOES_CHANGES" });
  await client.putRule("work", { ...rule, ports: ["http", "https"] });
  await client.applyChanges([{ type: "rule", name: "work", value: rule }], { undo: ["all"] });

  await bob.ok("devices delete visitor --yes");
  await expect(client.putDevice("visitor", device)).rejects.toMatchObject({ code: "KEY_REVOKED" });
});

test("a file neither revives a service nor keeps a rule that it has lost", async () => {
  await ok("services create --name lab --source-peer peer-0 --target-peer peer-1 --dest-cidr 10.66.0.0/16");
  const file = await office.founder.json("compose export");
  await ok("services delete lab --yes");
  expect(await refusal(applying(file))).toContain("deleted service lab");
  expect(await refusal(applying({ ...file, services: [], access: [] }))).toContain("rule work");
  await ok(`${applying({ ...file, services: [], access: [] })} --no-prune`);
  expect(await office.client.allRules()).toHaveLength(1);
});

test("a deleted device's rule passes to no device, network or group, unless it is replaced on purpose", async () => {
  await ok(addition("anna"));
  await ok("access allow --name books --from anna --to hq");
  await ok("devices delete anna --yes");
  for (const line of [
    addition("anna"),
    `${addition("ben")} --group anna`,
    "networks add 10.9.0.0/24 --name anna --peer peer-1",
  ])
    expect(await refusal(line)).toContain("would inherit the rule books");
  await ok(`${addition("anna")} --reinstate`);
});

test("a rollback needs the id of a colleague's change, and follows a device through a new key and a new name", async () => {
  await ok("access allow --name wrong --from anna --to hq --ports telnet");
  const id = (await office.client.getHistory({ limit: 1 })).changes[0]?.id;
  await bob.ok(`devices update anna --new-key --out ${office.at("anna.conf")}`);
  await bob.ok("devices update anna --name dora");
  const { public_key } = await office.client.getDevice("dora");
  await refusal("rollback --yes");
  const named = /--undo \S+/.exec(await refusal(`rollback ${id} --yes`));
  await ok(`rollback ${id} --yes ${named}`);
  expect(await deviceNames()).toEqual(["anna"]);
  expect(await office.client.getDevice("anna")).toMatchObject({ public_key });
});

test("a restored device can get a current file", async () => {
  await ok("devices delete anna --yes");
  await ok("rollback --yes");
  await ok("devices defaults --endpoint vpn.example.org:51830");
  rmSync(office.at("anna.conf"));
  await ok(`devices update anna --new-file --out ${office.at("anna.conf")}`);
  expect((await office.client.getDevice("anna")).file_status).toMatchObject({ state: "current" });
});

test.each([
  ["device", "devices update nina --group crew", "devices update nina --name nora", /"nina"/g, '"nora"'],
  ["group", "devices update olga --group crew", "groups rename temps interns", /"temps"/g, '"interns"'],
  ["rule", "access update shift --ports http", "access update shift --description x", /"shift"/g, '"rota"'],
])("a new name for a %s hides no closing", async (type, closing, renaming, former, name) => {
  if (type === "device") {
    for (const device of ["nina", "olga", "pia"]) await ok(`${addition(device)} --group crew,temps`);
    await ok("access allow --name shift --from temps --to hq --ports http,ssh");
  }
  const file = JSON.stringify(await office.founder.json("compose export"));
  await bob.ok(closing);
  await bob.ok(renaming);
  const line = `${applying(JSON.parse(file.replace(former, name)))} --prune`;
  expect(await refusal(line)).toMatch(/this undoes the change \w+ by bob/);
});

test.each([
  ["group", "devices update pia --group interns", /"crew"/g, '"watch"'],
  ["network", "access update rounds --to 10.7.0.0/25", /"depot"/g, '"store"'],
  ["server", "names update ledger 10.7.0.11", /"ledger"/g, '"books"'],
  ["deleted rule", "access delete audit", /"audit"/g, '"review"'],
])("a file that renames a %s hides no closing", async (type, closing, former, name) => {
  if (type === "group") {
    await ok("networks add 10.7.0.0/24 --name depot --peer peer-1");
    await ok("names add ledger 10.7.0.10");
    await ok("access allow --name rounds --from crew --to depot");
    await ok("access allow --name audit --from hq --to ledger --ports ssh");
  }
  const file = JSON.stringify(await office.founder.json("compose export"));
  await bob.ok(`${closing} --yes`);
  const line = `${applying(JSON.parse(file.replace(former, name)))} --prune`;
  expect(await refusal(line)).toMatch(/this undoes the change \w+ by bob/);
});

test("a program that renames a rule drops none of its limits", async () => {
  await ok("access allow --name before --from hq --to depot --ports http --except 10.7.0.9");
  const renaming = (value: object) =>
    office.client.applyChanges([
      { type: "rule", name: "before", value: null },
      { type: "rule", name: "after", value: { from: ["hq"], to: ["depot"], ...value } },
    ]);
  await expect(renaming({})).rejects.toThrow("field ports");
  await renaming({ ports: ["http"] });
  expect(await office.client.allRules()).toContainEqual(
    expect.objectContaining({ name: "after", except: ["10.7.0.9/32"] }),
  );
});

test("a file does not drop the limit with which a colleague created an item", async () => {
  await bob.ok(`${addition("trainee")} --expires 2090-01-01T00:00:00Z`);
  const file = await office.founder.json("compose export");
  for (const device of file.devices) device.description = "from the file";
  await ok(applying(file));
  for (const device of file.devices) if (device.name === "trainee") delete device.expires_at;
  expect(await refusal(applying(file))).toMatch(/by bob at \S+ \w+ device trainee/);
});

test("nothing is renamed while a site is down, unless the request names the site", async () => {
  await office.cluster.at(1).agent.agent.stop();
  const isDown = async () => (await office.client.allPeers()).some(({ is_down }) => is_down);
  await expect.poll(isDown, { timeout: 60_000 }).toBe(true);
  for (const line of ["devices update pia --name pippa", "groups rename crew team"]) {
    expect(await refusal(line)).toContain("the site peer-1 is down");
    await ok(`${line} --undo peer-1`);
  }
});
