import { writeFileSync } from "node:fs";
import { wireguardKeyText } from "@arctic/controlplane";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

let office: Office;
let founder: Office["founder"];
const add = (name: string, person = founder) => person.json(`devices add ${name} --peer peer-0 --group staff`);

beforeAll(async () => {
  office = await startOffice(1);
  founder = office.founder;
});
afterAll(() => office.remove());

test.each([
  ["suspends", "devices suspend suspends-pc"],
  ["expires", "devices update expires-pc --expires 1h"],
  ["regroups", "devices update regroups-pc --group guests"],
])("if a credential %s a device, --yes alone does not undo that", async (name, closing) => {
  const person = await office.colleague(name);
  const { changed_at } = await add(`${name}-pc`);
  await person.ok(`${closing} --yes`);
  const closed = await office.client.allDevices();
  const line = `credentials delete ${name} --decisions-until ${changed_at} --yes`;
  expect(await founder.run(line)).toMatchObject({ code: 2, stderr: expect.stringMatching(/-pc.*--restore-access/s) });
  expect(await office.client.allDevices()).toEqual(closed);
  await founder.ok(`${line} --restore-access`);
  expect(await office.client.allDevices()).not.toEqual(closed);
});

test("a file from the time of a theft does not bring the thief's device back", async () => {
  const thief = await office.colleague("thief");
  const { changed_at } = await add("honest");
  await add("back-door", thief);
  await founder.ok(`compose export --out ${office.at("theft.yaml")}`);
  await founder.ok(`credentials delete thief --decisions-until ${changed_at} --yes`);
  const applied = await founder.run(`compose apply ${office.at("theft.yaml")} --yes`);
  expect(applied).toMatchObject({ code: 1, stderr: expect.stringContaining("--reinstate") });
});

test("a suspension that a colleague repeats outlasts its first author's decisions", async () => {
  const person = await office.colleague("first");
  const { changed_at } = await add("laptop");
  await person.ok("devices suspend laptop");
  await founder.ok("devices suspend laptop");
  await founder.ok(`credentials delete first --decisions-until ${changed_at} --yes`);
  expect((await office.client.getDevice("laptop")).suspension).toBeDefined();
});

test("a license does not end a suspension with --yes alone", async () => {
  const person = await office.colleague("licensed");
  const { changed_at } = await add("tablet");
  await person.ok("devices suspend tablet");
  const id = (await office.client.allCredentials()).find(({ name }) => name === "licensed")?.client_id ?? "cli_";
  const { license, authority } = office.cluster;
  const ends = [{ id, decisions_until: changed_at }];
  const successor = authority.issue({ license_id: license.license_id, issued_at: new Date().toISOString(), ends });
  writeFileSync(office.at("license.json"), JSON.stringify(successor));
  const line = `license update ${office.at("license.json")} --yes`;
  expect(await founder.run(line)).toMatchObject({ code: 2, stderr: expect.stringContaining("--restore-access") });
  await founder.ok(`${line} --restore-access`);
});

test("a device is the leaver's if the leaver has ever set its present key", async () => {
  const bob = await office.colleague("bob");
  const keyOf = ({ public_key }: { public_key: string }) => `--public-key=${wireguardKeyText(public_key)} --reinstate`;
  await add("rolled-back", bob);
  await founder.ok("devices delete rolled-back --yes");
  await founder.ok("rollback --yes");

  const moved = await add("first-name", bob);
  await founder.ok("devices delete first-name --yes");
  await founder.ok(`devices add second-name --peer peer-0 ${keyOf(moved)}`);
  await founder.ok("devices update second-name --name third-name");

  const reinstated = await add("reinstated");
  await founder.ok("devices update reinstated --new-key");
  await bob.ok(`devices update reinstated ${keyOf(reinstated)}`);

  await add("untouched");
  await bob.ok("devices update untouched --name only-renamed");

  const expected = ["rolled-back", "third-name", "reinstated"];
  expect((await founder.run("credentials delete bob --yes")).stderr).toContain(expected.join(", "));
  expect((await founder.json("credentials delete bob --with-devices --yes")).deleted_devices.sort()).toEqual(
    expected.sort(),
  );
});
