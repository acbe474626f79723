import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "@arctic/testkit/agents/agents.ts";
import { isBehindNat } from "@arctic/testkit/agents/layout.ts";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import type { ScriptedDataplane } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { backUp } from "../../../../agent/src/storage/state/backup.ts";
import { restore } from "../../../../agent/src/storage/state/restore.ts";

// The tests build on each other. peer-0 has the key, peer-1 receives it, and peer-2 is a bystander until it replaces
// peer-1.
let office: Office;
let founder: Office["founder"];
let laptop: { public_key: string; address: string };
let ownKeys: (string | undefined)[];
const dataplane = (index: number) => office.dataplanes[index] as ScriptedDataplane;
const keys = () => office.dataplanes.map(({ deviceKey }) => deviceKey);
const idOf = (index: number) => office.cluster.at(index).made.peer_id;
const admitted = (index: number) => dataplane(index).plan?.access?.devices?.peers;
const PATIENT = { timeout: 90_000 };

/** Runs a command that must succeed, and returns both stdout and stderr. */
async function said(line: string): Promise<string> {
  const { code, stdout, stderr } = await founder.run(line);
  expect(code, stderr).toBe(0);
  return stdout + stderr;
}

/** The flags that send a command to another agent. */
function via(index: number): string {
  const { agent } = office.cluster.at(index);
  return `--url https://${agent.address()} --tls-fingerprint ${agent.agent.status().tlsFingerprint}`;
}

/** Simulates the laptop's packets arriving at a gateway, until that gateway carries them. */
async function connectTo(index: number): Promise<void> {
  const { public_key, address } = laptop;
  await until("the gateway carries the laptop", () => {
    const status = { public_key, handshake_at: new Date().toISOString(), bytes_in: Date.now(), bytes_out: 0 };
    for (const [at, one] of office.dataplanes.entries()) one.deviceReport = { peers: at === index ? [status] : [] };
    return admitted(index)?.[0]?.cidrs.includes(`${address}/32`);
  });
}

beforeAll(async () => {
  office = await startOffice(3, 3);
  founder = office.founder;
  await until("all have a data plane", async () => (await office.client.allPeers()).every((one) => one.has_dataplane));
  await founder.ok("networks update hq --peer peer-0,peer-1");
  await founder.ok("networks add 10.2.0.0/24 --name branch --peer peer-2");
  laptop = await founder.json("devices add laptop --peer peer-0");
  await founder.ok("access allow --from branch --to laptop");
  ownKeys = keys();
  backUp(office.cluster.at(1).agent.config.stateDir, office.at("backup"), Date.now());
});
afterAll(() => office.remove());

test("neither a shared network nor a client without access.write moves the key", async () => {
  const viewer = await office.colleague("viewer", "--role viewer");
  expect((await viewer.run("devices failover peer-0,peer-1 --json")).stderr).toContain("access.write");
  await office.cluster.settle();
  expect(await office.client.allFailovers()).toEqual([]);
  expect(new Set(keys()).size).toBe(3);
  expect(admitted(1)).toBeUndefined();
});

test("a decision that would outdate files is refused", async () => {
  const { code, stderr } = await founder.run("devices failover peer-1,peer-0");
  expect(code).not.toBe(0);
  expect(stderr).toContain("the device laptop there would need new files");
});

test("the decision gives the key to the listed gateway, and to no third peer", async () => {
  expect(await said("devices failover peer-0,peer-1")).toContain("private key for devices goes to peer-1");
  await expect.poll(keys, PATIENT).toEqual([ownKeys[0], ownKeys[0], ownKeys[2]]);
  await expect.poll(() => admitted(1), PATIENT).toEqual([{ public_key: laptop.public_key, cidrs: [] }]);
  expect(admitted(2)).toBeUndefined();
  expect(await said("history")).toContain("created failover peer-0");
  expect((await office.client.getDevice("laptop")).file_status).toMatchObject({
    reasons: [],
    warnings: expect.arrayContaining([expect.objectContaining({ code: "endpoint_of_one_gateway" })]),
  });
  const refusal = office.client.putFailover("other", { peer_ids: [idOf(2), idOf(1)] });
  await expect(refusal).rejects.toMatchObject({ code: "CONFLICT" });
});

test("the key is in no log, plan, stored record, bug report or reply", async () => {
  await founder.ok(`bugreport --out ${office.at("report.json")}`);
  const ofAgents = office.cluster.members.flatMap(({ agent: { logLines, config } }) => [
    ...logLines,
    ...readdirSync(config.stateDir, { withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ name }) => readFileSync(join(config.stateDir, name), "latin1")),
  ]);
  const replies = await Promise.all([
    office.client.allFailovers(),
    office.client.allPeers(),
    office.client.getDevice("laptop"),
  ]);
  const texts = [
    ...ofAgents,
    readFileSync(office.at("report.json"), "latin1"),
    JSON.stringify([replies, office.dataplanes.map(({ plan }) => plan)]),
  ];
  const key = Buffer.from(ownKeys[0] ?? "", "base64url");
  expect(key).toHaveLength(32);
  const spellings = (["base64url", "base64", "hex", "latin1"] as const).map((encoding) => key.toString(encoding));
  expect(spellings.filter((spelling) => texts.some((text) => text.includes(spelling)))).toEqual([]);
});

test("other sites and the list follow the session, there and back", async () => {
  const exits = () => dataplane(2).plan?.services.map(({ peer_id }) => peer_id);
  await connectTo(1);
  await expect.poll(exits, PATIENT).toEqual([idOf(1)]);
  await expect.poll(() => admitted(0), PATIENT).toEqual([{ public_key: laptop.public_key, cidrs: [] }]);
  const [listed] = (await founder.json("devices list")).devices;
  expect(listed).toMatchObject({
    peer_id: idOf(0),
    session_peer_id: idOf(1),
    status: { handshake_at: expect.any(String) },
  });
  await connectTo(0);
  await expect.poll(exits, PATIENT).toEqual([idOf(0)]);
});

test("expiry and deletion lock a device out at both gateways", async () => {
  const counts = () => [0, 1].map((index) => admitted(index)?.length);
  const guest = await founder.json("devices add guest --peer peer-0,peer-1 --expires 1h");
  await founder.ok("devices add lost --peer peer-1");
  await expect.poll(counts, PATIENT).toEqual([3, 3]);
  // A data plane enforces the expiry by itself if its agent is down.
  expect(admitted(1)).toContainEqual({ public_key: guest.public_key, cidrs: [], expires_at: guest.expires_at });
  const expired = { peer_id: idOf(0), public_key: guest.public_key, expires_at: "2020-01-01T00:00:00Z" };
  await office.client.putDevice("guest", expired);
  await founder.ok("devices delete lost --yes");
  await expect.poll(counts, PATIENT).toEqual([1, 1]);
  await founder.ok("devices delete guest --yes");
});

test("a withdrawal returns the gateway to its own key and says what it knows; a rollback and a compose file sign it anew", async () => {
  const file = office.at("cluster.yaml");
  await founder.ok(`compose export --out ${file}`);
  const withdraw = async () => {
    expect(await said("devices failover --remove peer-1")).toContain("peer-1 may still know the private key");
    await expect.poll(keys, PATIENT).toEqual(ownKeys);
    await expect.poll(() => admitted(1), PATIENT).toBeUndefined();
  };
  await withdraw();
  expect(await said("rollback --yes")).toMatch(/create failover peer-0.*\[grants access\]/);
  await expect.poll(() => dataplane(1).deviceKey, PATIENT).toBe(ownKeys[0]);
  await withdraw();
  expect(await said(`compose apply ${file} --yes --undo all`)).toMatch(/create failover peer-0.*\[grants access\]/);
  await expect.poll(() => dataplane(1).deviceKey, PATIENT).toBe(ownKeys[0]);
  expect((await founder.run(`compose diff ${file}`)).code).toBe(0);
  writeFileSync(file, readFileSync(file, "utf8").replace("failovers:", "failovers:\n  - { name: two, peers: peer-1 }"));
  expect((await founder.run(`compose validate ${file}`)).stderr).toContain("which is in the failover two");
});

// Branches behind NAT cannot reach each other without the first host. The manual's page on headquarters tests that loss.
if (!isBehindNat(1))
  test("the key survives the first gateway's revocation and a backup from before the decision, and passes to a replacement", async () => {
    const { agent, client } = office.cluster.at(1);
    await office.cluster.settle();
    await office.agent.agent.stop();
    await until("peer-0 is down", async () => (await client.allPeers()).some(({ is_down }) => is_down));
    await founder.ok(`devices add lost --peer peer-1 ${via(1)}`);
    expect(await said(`devices delete lost --yes ${via(1)}`)).toContain("the gateway peer-0 is down");
    expect(await said(`peers delete peer-0 --yes ${via(1)}`)).toContain("peer-0 may still know the private key");
    await until(
      "peer-2 knows of the revocation",
      async () => (await office.cluster.at(2).client.getStatus()).totals.members === 2,
    );
    await agent.restart(() => {
      rmSync(agent.config.stateDir, { recursive: true });
      restore(office.at("backup"), agent.config.stateDir);
      delete dataplane(1).deviceKey;
    });
    await expect.poll(() => dataplane(1).deviceKey, PATIENT).toBe(ownKeys[0]);
    await connectTo(1);
    await until("peer-2 is linked", async () => (await client.getStatus()).totals.connected === 1);
    const output = await said(`peers replace ${idOf(0)} --with peer-2 --yes ${via(2)}`);
    expect(output).not.toMatch(/new file|outdated/);
    await expect.poll(() => dataplane(2).deviceKey, PATIENT).toBe(ownKeys[0]);
  });
