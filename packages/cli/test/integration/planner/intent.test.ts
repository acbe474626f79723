/** Suspensions, empty groups and stale files. The tests share one cluster. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { deviceRenaming } from "@arctic/controlplane";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

let office: Office;
beforeAll(async () => {
  office = await startOffice(1);
});
afterAll(() => office.remove());

const ok = (line: string) => office.founder.ok(line);
const add = (name: string, more: string) =>
  ok(`devices add ${name} --peer peer-0 --public-key ${randomBytes(32).toString("base64")} ${more}`);
const exportNow = () => office.founder.json("compose export");

function saved(file: object): string {
  writeFileSync(office.at("file.yaml"), JSON.stringify(file));
  return office.at("file.yaml");
}

test("only a resumption ends a suspension, and the device then has its latest expiry", async () => {
  await add("anna", "--group staff --expires 2090-01-01T00:00:00Z");
  const file = saved(await exportNow());
  await ok("devices suspend anna");
  expect(await ok("history")).toContain("suspended anna");
  for (const line of [
    "devices update anna --description taxi",
    `compose apply ${file} --fail-on-undo`,
    "devices delete anna --yes",
    "rollback --yes",
    "devices update anna --expires never",
    "devices update anna --expires 2091-01-01T00:00:00Z",
    "devices update anna --new-key",
    "devices update anna --name anna-x1",
  ]) {
    await ok(line);
    expect(
      (await office.client.allDevices()).filter(({ is_expired }) => !is_expired),
      line,
    ).toEqual([]);
  }
  await ok("devices resume anna-x1");
  expect(await office.client.getDevice("anna-x1")).toMatchObject({ expires_at: "2091-01-01T00:00:00.000Z" });
  const history = await ok("history");
  for (const sentence of ["resumed anna-x1", "renamed device anna to anna-x1", "changed device anna: a new key"])
    expect(history).toContain(sentence);
  expect(history).not.toMatch(/1970|public_key|expires_at/);
});

test("a file removes a group's last member, and the group can then be used and renamed", async () => {
  await add("last", "--group contractors");
  await ok("access allow --name work --from staff,contractors --to hq --ports http,ssh");
  const file = await exportNow();
  await ok(`compose apply ${saved({ ...file, devices: file.devices.slice(0, 1) })} --prune --yes`);
  await ok("access allow --name repair --from contractors --to hq --ports rdp");
  await ok("access delete repair --yes");
  await ok("groups rename contractors partners");
  expect((await office.founder.json("groups list")).groups).toMatchObject([
    { name: "partners", members: [], rules: ["work"] },
    { name: "staff", members: ["anna-x1"] },
  ]);
  await ok("access delete work --yes");
  await ok("rollback --yes");
  expect(await office.client.allRules()).toMatchObject([{ from: ["staff", "partners"], faults: [] }]);
  for (const name of ["staff", "hq", "all"])
    expect((await office.founder.run(`groups rename partners ${name}`)).code).not.toBe(0);
  const misspelt = saved({ ...(await exportNow()), access: [{ name: "work", from: "partnrs", to: "hq" }] });
  expect((await office.founder.run(`compose apply ${misspelt}`)).stderr).toContain("refers to partnrs");
});

test("a rule for a deleted device can be exported and narrowed, and no rename inherits it", async () => {
  await add("boss", "--group staff");
  await ok("access allow --name pay --from boss --to hq --ports https,ssh");
  await ok("access allow --name wiki --from boss,staff --to hq --ports https");
  await ok("devices delete boss --yes");
  await ok(`compose diff ${saved(await exportNow())} --prune`);
  await ok("access update pay --ports https");
  const device = await office.client.getDevice("anna-x1");
  const changes = deviceRenaming([], device, "boss", { peer_id: device.peer_id, public_key: device.public_key });
  await expect(office.client.applyChanges(changes)).rejects.toThrow("the rule pay refers to the name boss already");
  expect((await office.founder.run("networks update hq --name partners")).stderr).toContain("the rule work refers to");
});

test("a file undoes its own earlier commits, but a colleague's only by its id", async () => {
  const bob = await office.colleague("bob");
  const shared = await exportNow();
  const withPorts = (ports: string) =>
    `compose apply ${saved({ ...shared, access: [{ name: "work", from: "staff", to: "hq", ports }] })} --no-prune --yes`;
  for (const ports of ["http", "http,ssh", "http"]) await ok(withPorts(ports));
  const { stderr } = await bob.run(withPorts("http,ssh"));
  expect(stderr).toContain("changed rule work: ports: -tcp/22");
  await bob.ok(`${withPorts("http,ssh")} ${/--undo \w+/.exec(stderr)}`);
  await ok("access update work --ports http");
  await ok("access update work --description closed");
  expect((await bob.run(withPorts("http,ssh"))).stderr).toContain("changed rule work: ports: -tcp/22");
});

test("a group's cell has the group's own rules, even if its only member has more", async () => {
  await ok("access delete wiki --yes");
  await ok("access allow --name own --from anna-x1 --to hq --ports ssh");
  const { cells } = await office.founder.json("access matrix");
  expect(cells).toContainEqual(expect.objectContaining({ from: "staff", to: "hq", text: "tcp/80; more for anna-x1" }));
});

test.each(["hq", "staff", "partners", "all"])(
  "the full name %s.arctic.internal selects no network or group",
  async (name) => {
    const to = `${name}.arctic.internal`;
    const file = saved({ ...(await exportNow()), access: [{ name: "login", from: "anna-x1.arctic.internal", to }] });
    for (const line of [
      `access allow --from anna-x1.arctic.internal --to ${to}`,
      `access update work --to ${to}`,
      `compose apply ${file}`,
    ])
      expect((await office.founder.run(line)).stderr, line).toContain(`refers to ${name}.gateway, but no gateway`);
  },
);
