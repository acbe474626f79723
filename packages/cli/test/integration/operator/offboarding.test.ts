import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { wireguardKeyText } from "@arctic/controlplane";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";

let office: Office;
let founder: Office["founder"];
const add = (name: string, person = founder) => person.json(`devices add ${name} --peer peer-0`);
const deviceNames = async () => (await founder.json("devices list")).devices.map(({ name }: { name: string }) => name);

beforeAll(async () => {
  office = await startOffice(1);
  founder = office.founder;
});
afterAll(() => office.remove());

describe("devices", () => {
  afterEach(async () => {
    for (const { name } of await office.client.allDevices()) await office.client.deleteDevice(name);
    for (const { name } of await office.client.allRules()) await office.client.deleteRule(name);
  });

  test("a leaver's devices need a decision, even after a colleague's edit, and even from a license", async () => {
    await add("home-pc", await office.colleague("lea"));
    await founder.ok("devices update home-pc --group staff");
    const id = (await office.client.allCredentials()).find(({ name }) => name === "lea")?.client_id ?? "cli_";
    const refusal = { code: "CONFLICT", details: { remaining_access: { credentials: [], devices: ["home-pc"] } } };
    await expect(office.client.deleteCredential(id)).rejects.toMatchObject(refusal);
    const { license, authority } = office.cluster;
    const issued_at = new Date().toISOString();
    const ends = [{ id, decisions_until: issued_at }];
    const successor = authority.issue({ license_id: license.license_id, issued_at, ends });
    await expect(office.client.putLicense(successor)).rejects.toMatchObject(refusal);
    expect((await founder.run("credentials delete lea --yes")).code).toBe(2);
    expect(await founder.ok("credentials delete lea --keep-devices --yes")).toContain("These devices stay: home-pc.");
    expect(await deviceNames()).toEqual(["home-pc"]);
    await founder.ok("credentials delete lea --with-devices --yes");
    expect(await deviceNames()).toEqual([]);
  });

  test("--with-devices deletes what the revoked clients added or re-keyed, and a refusal deletes nothing", async () => {
    const max = await office.colleague("max");
    const script = await office.colleague("script", "--role admin", max);
    await add("nested", await office.colleague("job", "--role operator", script));
    await add("rekeyed");
    await add("edited");
    await max.ok("devices update rekeyed --new-key");
    await max.ok("devices update edited --group staff");
    const line = "credentials delete max --with-created --with-devices --yes";
    expect((await script.run(line)).code).toBe(5);
    expect((await script.run(`${line} --dry-run`)).code).toBe(5);
    expect((await founder.run(`${line} --dry-run`)).stderr.match(/This revokes/g)).toHaveLength(3);
    await max.ok("devices get rekeyed");
    const done = await founder.json(line);
    expect(done.also_revoked).toHaveLength(2);
    expect(done.deleted_devices).toEqual(["nested", "rekeyed"]);
    expect(await deviceNames()).toEqual(["edited"]);
  });

  test("undoing a client's decisions keeps the keys that it revoked locked out", async () => {
    const ida = await office.colleague("ida");
    const stolen = await add("stolen");
    const replaced = await add("replaced");
    await ida.ok("devices delete stolen --yes");
    await ida.ok("devices update replaced --new-key");
    const line = `credentials delete ida --decisions-until ${replaced.changed_at} --yes`;
    expect(await founder.run(line)).toMatchObject({ code: 0, stderr: expect.not.stringContaining("restores") });
    expect(await deviceNames()).toEqual([]);

    const { code, stderr } = await founder.run(`${line} --undo-removals`);
    expect([code, stderr]).toEqual([0, expect.stringMatching(/restores access.*device stolen.*device replaced/s)]);
    expect(await office.client.allDevices()).toEqual(
      expect.arrayContaining([stolen, replaced].map(({ public_key }) => expect.objectContaining({ public_key }))),
    );
  });

  test("a lost admin's removals stay, even if the theft turns out to be earlier", async () => {
    const admin = await office.colleague("lost");
    const leaver = await office.colleague("leaver", "--role operator", admin);
    const { changed_at: safe } = await founder.json("access allow --name supplier --from all --to hq");
    await admin.ok("credentials delete leaver --yes");
    await admin.ok("access delete supplier --yes");
    const { changed_at: later } = await admin.json("access allow --name foreign --from all --to all");
    await founder.ok(`credentials delete lost --decisions-until ${later} --yes`);
    expect(await office.client.allRules()).toMatchObject([{ name: "foreign" }]);
    await founder.ok(`credentials delete lost --decisions-until ${safe} --yes`);
    expect(await office.client.allRules()).toEqual([]);
    expect((await leaver.run("access list")).code).toBe(5);
  });

  test("the agent refuses a revocation that widens a rule again, unless the request accepts that", async () => {
    const strict = await office.colleague("strict");
    const { changed_at: decisions_until } = await founder.json("access allow --name web --from all --to hq");
    await strict.ok("access update web --ports tcp/443");
    const id = (await office.client.allCredentials()).find(({ name }) => name === "strict")?.client_id ?? "cli_";
    await expect(office.client.deleteCredential(id, { decisions_until })).rejects.toMatchObject({
      code: "CONFLICT",
      details: { restored_access: [{ type: "rule", name: "web" }] },
    });
    await strict.ok("access list");
    await office.client.deleteCredential(id, { decisions_until, restore_access: "true" });
    expect((await office.client.allRules())[0]?.ports).toBeUndefined();
  });

  test("a caller that may not delete a revived device is told its name", async () => {
    const manager = await office.colleague("manager");
    const { changed_at } = await add("found");
    await manager.ok("devices delete found --yes");
    const { client_id } = (await office.client.allCredentials()).find(({ name }) => name === "manager") ?? {};
    const { license, authority } = office.cluster;
    const successor = authority.issue({
      license_id: license.license_id,
      issued_at: new Date().toISOString(),
      ends: [{ id: client_id ?? "cli_", decisions_until: changed_at }],
    });
    writeFileSync(office.at("license.json"), JSON.stringify(successor));
    const token = `--url https://${office.agent.address()} --recovery-token-file ${office.agent.config.stateDir}/recovery.token`;
    const line = `license update ${office.at("license.json")} ${token}`;
    expect(await founder.run(line)).toMatchObject({ code: 2, stderr: expect.stringContaining("device found") });
    expect(await deviceNames()).toEqual([]);
    expect((await founder.run(`${line} --yes`)).stderr).toMatch(
      /found still has access .* arctic devices delete found/,
    );

    const forgetful = authority.issue({ license_id: license.license_id, issued_at: new Date().toISOString() });
    await expect(office.client.putLicense(forgetful, { restore_access: "true" })).rejects.toMatchObject({
      code: "CONFLICT",
      details: { lost: [client_id] },
    });
  });

  test("a revoked key needs --reinstate, and the refusal says when and by whom it was revoked", async () => {
    const { public_key } = await add("phone");
    const key = `--public-key=${wireguardKeyText(public_key)}`;
    const refusal = /this key of the device phone was revoked at \d{4}-\S+ by founder/;
    await founder.ok("devices update phone --new-key");
    expect((await founder.run(`devices update phone ${key}`)).stderr).toMatch(refusal);
    await founder.ok("devices delete phone --yes");
    expect((await founder.run(`devices add other --peer peer-0 ${key}`)).stderr).toMatch(refusal);
    await founder.ok(`devices add other --peer peer-0 ${key} --reinstate`);
    expect(await office.client.allDevices()).toMatchObject([{ name: "other", public_key }]);
  });

  test("a deletion names the device's rules, and no other device inherits them through an address", async () => {
    await founder.ok("devices range 10.99.0.0/30");
    const { address, public_key } = await founder.json("devices add kiosk --peer peer-0 --network 10.9.0.0/24");
    expect((await founder.run(`access check ${address} 10.1.0.5 tcp/80`)).stdout).toContain(
      "--from kiosk --to 10.1.0.5",
    );
    await founder.ok(`access allow --name by-address --from ${address} --to hq`);
    await founder.ok("access allow --name by-lan --from hq --to 10.9.0.7");
    await founder.ok("access allow --name by-name --from kiosk --to hq");
    expect((await founder.run("devices delete kiosk --yes")).stderr).toMatch(/by-address.*by-lan.*by-name/s);

    expect((await add("guest")).address).not.toBe(address);
    const refusals = {
      "add second --peer peer-0": "no free address",
      [`add kiosk --peer peer-0 --address ${address}`]: "would inherit the rule by-address",
      [`update guest --address ${address}`]: "would inherit the rule by-address",
      "update guest --network 10.9.0.0/16": "would inherit the rule by-lan",
    };
    for (const [line, text] of Object.entries(refusals))
      expect((await founder.run(`devices ${line}`)).stderr).toContain(text);
    await founder.ok(
      `devices add kiosk --peer peer-0 --address ${address} --public-key=${wireguardKeyText(public_key)} --reinstate`,
    );
  });
});

test("the manual's steps give two people the right to revoke everybody", async () => {
  const manual = readFileSync(new URL("../../../../../docs/tasks/operators.md", import.meta.url), "utf8");
  const steps = manual.match(/(?<=arctic ).*(?= --config shared\.yaml)/g) ?? [];
  const alice = await office.colleague("alice");
  const bob = await office.colleague("bob");
  const carol = await office.colleague("carol", "--role operator", alice);
  const { stderr } = await bob.run("credentials delete carol --yes");
  expect(stderr).toMatch(/only founder \(cli_\w+\) or alice \(cli_\w+\) can revoke carol/);
  expect(stderr).not.toContain("Ask an admin");

  const copyOf = (name: string) => office.at(`${name}-shared.yaml`);
  for (const name of ["alice", "bob"]) copyFileSync(office.at("founder.yaml"), copyOf(name));
  await office.colleague("dave", "--role admin", bob);
  await alice.ok(`credentials delete dave --yes --config ${copyOf("alice")}`);
  for (const step of steps) await bob.ok(`${step} --config ${copyOf("bob")}`);
  expect((await carol.run("access list")).code).toBe(5);
  expect((await alice.run("access list")).code).toBe(5);
  expect((await alice.run(`access list --config ${copyOf("alice")}`)).code).toBe(5);
  await bob.ok("access list");
});
