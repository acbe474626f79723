import { randomBytes } from "node:crypto";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import type { ScriptedDataplane } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { afterEach, expect, test } from "vitest";
import { readConfig } from "../../../src/config/config-file.ts";

const newKey = () => randomBytes(32).toString("base64");
const names = (items: readonly { name: string }[]) => items.map(({ name }) => name).sort();
const lostKey = newKey();
let office: Office;
afterEach(() => office?.remove());

/** Starts the cluster `old` with the host peer-0, and the younger cluster `north`, which is the current one. */
async function startBoth(size: number, terms?: Parameters<Office["secondCluster"]>[2]) {
  office = await startOffice(1);
  const { ok } = office.founder;
  await ok(`devices add anna --peer peer-0 --public-key ${newKey()}`);
  await ok("access allow --name of-anna --from anna --to all");
  const north = await office.secondCluster("north", size, terms);
  const last = `north-${size - 1}`;
  await ok(`networks add 10.2.0.0/24 --name lab --peer ${last}`);
  await ok("devices defaults --dns 10.2.0.53");
  await ok(`devices add ben --peer ${last} --out ${office.at("ben.conf")}`);
  await ok(`devices add lost --peer ${last} --public-key ${lostKey}`);
  await ok("devices delete lost --yes");
  await ok("access allow --name of-ben --from ben --to all");
  await north.settle();
  return { north, oldId: office.cluster.at(0).made.cluster_id, ...office.founder };
}

async function expectMerged(north: Awaited<ReturnType<Office["secondCluster"]>>, oldId: string): Promise<void> {
  for (const { client } of north.members) expect((await client.getIdentity()).cluster_id).toBe(oldId);
  expect(names(await office.client.allDevices())).toEqual(["anna", "ben"]);
  const rules = await office.client.allRules();
  expect(rules.map(({ name, to }) => `${name} ${to}`)).toEqual(["of-anna hq", "of-ben lab"]);
  const config = readConfig(office.at("founder.yaml"));
  expect([config.current_cluster, ...Object.keys(config.clusters)]).toEqual([oldId, oldId]);
  await expect.poll(async () => (await office.client.getStatus()).converged, { timeout: 30_000 }).toBe(true);
}

test("the younger side keeps its device files, failover, services and removals in the older cluster", async () => {
  const { north, oldId, ok, run, json } = await startBoth(3);
  await ok("devices failover north-2,north-1");
  const { client, made } = north.at(1);
  const service = await client.createService({
    name: "db",
    target_peer_id: north.at(2).made.peer_id,
    routes: [{ dest_cidr: "10.2.0.5/32", priority: 1 }],
  });
  await client.putServer("dc1", { addresses: ["10.2.0.53"], description: "DNS" });
  await client.putDomain("corp.example", { to: ["dc1"] });
  await expect.poll(async () => (await client.allFailovers())[0]?.without_key, { timeout: 20_000 }).toEqual([]);
  await north.settle();
  const before = await client.getDevice("ben");
  const bob = await office.colleague("bob");

  expect(await ok(`cluster merge ${oldId} --dry-run`)).toMatch(
    /\+ {2}revoked keys of: lost.*\+ {2}named servers: dc1/s,
  );
  expect((await run(`cluster merge ${oldId}`)).stderr).toContain("needs a confirmation");
  expect(names(await office.client.allNetworks())).toEqual(["hq"]);
  const gateway = north.dataplanes[2] as ScriptedDataplane;
  await expect.poll(() => JSON.stringify(gateway.plan), { timeout: 10_000 }).toContain(before.address);
  const plans = [gateway.plan];
  Object.defineProperty(gateway, "plan", { get: () => plans.at(-1), set: (plan) => void plans.push(plan) });
  const outcome = await json(`cluster merge ${oldId} --yes`);
  expect(outcome).toMatchObject({ cluster_id: oldId, is_merged: true });
  await expectMerged(north, oldId);

  expect(await office.client.allServers()).toMatchObject([{ name: "dc1", description: "DNS" }]);
  expect(await office.client.allDomains()).toMatchObject([{ name: "corp.example", to: ["dc1"] }]);
  const after = await office.client.getDevice("ben");
  // A new file would also route the older cluster's network.
  const routes = expect.arrayContaining(before.tunnel?.routes ?? []);
  expect([after.address, after.tunnel]).toEqual([before.address, { ...before.tunnel, routes }]);
  expect(after.file_status?.state).toBe(before.file_status?.state);
  expect(after.file_status?.state).not.toBe("unrecorded");
  expect((await office.client.allFailovers())[0]?.without_key).toEqual([]);
  expect(await office.client.getService(service.id)).toMatchObject({
    source_peer_id: made.peer_id,
    approval: "approved",
  });
  for (const plan of plans) expect(JSON.stringify(plan)).toContain(before.address);
  expect(await office.client.allRevokedKeys()).toMatchObject([{ device: "lost" }]);
  const reuse = { peer_id: made.peer_id, public_key: lostKey };
  await expect(office.client.putDevice("lost", reuse, { reinstate: false })).rejects.toMatchObject({
    code: "KEY_REVOKED",
  });
  expect((await bob.run("devices list")).code).toBe(5);
}, 90_000);

test("the older side can run the merge", async () => {
  const { north, oldId, ok, run } = await startBoth(1);
  await ok(`config use ${oldId}`);
  expect((await run(`cluster merge ${oldId}`)).stderr).toContain("is the current cluster");
  await ok("cluster merge north --yes");
  await expectMerged(north, oldId);
}, 60_000);

test("each refusal changes nothing", async () => {
  const { north, oldId, ok, run } = await startBoth(2);
  const refused = async (text: string) => {
    const before = await office.client.allRules();
    const { code, stderr } = await run(`cluster merge ${oldId} --yes`);
    expect([code, stderr]).toEqual([1, expect.stringContaining(text)]);
    expect(await office.client.allRules()).toEqual(before);
    expect(names(await office.client.allPeers())).toEqual(["peer-0"]);
  };
  const cases = [
    ["networks add 10.1.0.0/25 --name twin --peer north-0", "overlaps", "networks delete twin --yes"],
    ["networks add 10.7.0.0/24 --name hq --peer north-0", "a network named hq", "networks delete hq --yes"],
    ["access allow --name of-anna --from ben --to lab", "a rule named of-anna", "access delete of-anna --yes"],
    [`devices add anna --peer north-0 --public-key ${newKey()}`, "a device named anna", "devices delete anna --yes"],
    ["peers update north-0 --name peer-0", "a host named peer-0", "peers update peer-0 --name north-0"],
  ];
  for (const [change = "", text = "", undo = ""] of cases) {
    await ok(change);
    await refused(text);
    await ok(undo);
  }
  const peer_id = office.cluster.at(0).made.peer_id;
  await office.client.putDevice("found", { peer_id, public_key: lostKey, groups: ["staff"] });
  await ok(`devices add carl --peer north-0 --public-key ${newKey()} --group staff`);
  await refused("north has revoked the key of the device found");
  await refused("a group named staff");
  await north.at(1).agent.agent.stop();
  await expect
    .poll(async () => (await run(`cluster merge ${oldId} --yes`)).stderr, { timeout: 30_000 })
    .toContain("north-1 is down");
}, 90_000);

test("the clusters need one license with enough seats", async () => {
  const { north, oldId, run } = await startBoth(2, {});
  expect((await run(`cluster merge ${oldId} --yes`)).stderr).toContain("different licenses");
  const { authority, license } = office.cluster;
  const replaces = [license.license_id, north.license.license_id];
  const both = authority.issue({ replaces, max_nodes: 2 });
  for (const client of [office.client, north.at(0).client]) await client.putLicense(both);
  expect((await run(`cluster merge ${oldId} --yes`)).stderr).toContain("3 hosts, and the license allows 2");
  const exact = authority.issue({ replaces: [...replaces, both.license_id], max_nodes: 3 });
  for (const client of [office.client, north.at(0).client]) await client.putLicense(exact);
  await north.settle();
  await office.founder.ok(`cluster merge ${oldId} --yes`);
  await expectMerged(north, oldId);
}, 60_000);

test("an interrupted merge continues, and respects what was removed in between", async () => {
  const { north, oldId, ok, run, json } = await startBoth(3);
  await ok("access allow --name extra --from ben --to lab");
  await ok("access allow --name closed --from ben --to lab --ports ssh");
  const { changes, hosts } = await json(`cluster merge ${oldId} --dry-run`);
  const [first, ...rest] = hosts.map(({ peer_id }: { peer_id: string }) => peer_id);
  const merging = office.clientFor("cluster merge");
  await merging.applyChanges(changes, { joining: [first, ...rest] });
  const moved = north.members.find(({ made }) => made.peer_id === first);
  const admission = await merging.createAdmission(first);
  await moved?.client.move({ ...admission, address: office.agent.address(), followed_by: rest });
  await expect.poll(async () => (await office.client.allPeers()).length).toBe(2);

  await ok("access delete extra --yes");
  expect((await run(`cluster merge ${oldId} --yes`)).stderr).toContain("has deleted the rule extra");
  await office.client.deleteRule("extra");
  await office.client.deleteRule("closed");
  expect((await run(`cluster merge ${oldId} --yes`)).stderr).toMatch(/this undoes .*: deleted rule closed/);
  await ok("access delete closed --yes");
  const outcome = await json(`cluster merge ${oldId} --yes`);
  expect([outcome.changes.length, outcome.hosts.length]).toEqual([0, 2]);
  await expectMerged(north, oldId);
}, 60_000);

test("clusters of different customers do not merge", async () => {
  office = await startOffice(1);
  const customer_id = "cust_01ARZ3NDEKTSV4RRFFQ69G5FAV";
  await office.secondCluster("north", 1, { customer_id });
  const { stderr } = await office.founder.run(`cluster merge ${office.cluster.at(0).made.cluster_id} --yes`);
  expect(stderr).toContain("different customers");
}, 60_000);

test("an agent does not move into a younger cluster", async () => {
  const { north } = await startBoth(1);
  const admission = await north.at(0).client.createAdmission(office.cluster.at(0).made.peer_id);
  const move = { ...admission, address: north.at(0).agent.address(), followed_by: [] };
  await expect(office.client.move(move)).rejects.toMatchObject({ code: "CONFLICT" });
}, 60_000);
