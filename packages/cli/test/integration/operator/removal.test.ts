/**
 * An operator can remove access during a partition and in every license state. The agent's disk-full.test.ts covers a
 * full disk.
 */
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { until } from "@arctic/testkit/agents/agents.ts";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { expect, onTestFinished, test, vi } from "vitest";

const HOUR_MS = 3_600_000;
const daysAgo = (days: number) => new Date(Date.now() - days * 24 * HOUR_MS).toISOString();

/** Grants every kind of access. `owner` is the index of the peer that owns the service and issues the ticket. */
async function officeWithAccess(owner: number): Promise<Office> {
  const office = await startOffice(2);
  onTestFinished(office.remove);
  const { founder, cluster } = office;
  await founder.ok("devices add laptop --peer peer-0");
  await founder.ok("access allow --name web --from laptop --to hq");
  await founder.ok("credentials create --name leaver --role admin");
  await founder.ok(`peers invite --network 10.5.0.0/24 --network-name annex --peer peer-${owner}`);
  await cluster.at(owner).client.createService({
    name: "lab",
    source_peer_id: cluster.at(owner).made.peer_id,
    target_peer_id: cluster.at(1 - owner).made.peer_id,
    transport_type: "tcp",
    requires_interface: false,
    fully_transparent: false,
    bandwidth_limit_mbps: 0,
  });
  for (const { client } of cluster.members) {
    await until("the ticket is known", async () => (await client.listTickets()).tickets.length === 1);
    await until("the service is known", async () => (await client.allServices()).length === 1);
  }
  return office;
}

async function removeAccess({ founder, client }: Office): Promise<void> {
  const names = {
    devices: "laptop",
    access: "web",
    networks: "hq",
    services: "lab",
    credentials: "leaver",
    peers: "annex",
  };
  for (const [topic, name] of Object.entries(names)) await founder.ok(`${topic} delete ${name} --yes`);
  expect(await client.allDevices()).toEqual([]);
  expect(await client.allRules()).toEqual([]);
  expect(await client.allServices()).toEqual([]);
  expect(await client.allCredentials()).toHaveLength(1);
  expect((await client.listTickets()).tickets).toEqual([]);
}

test.each([
  ["read_only", 20],
  ["suspended", 60],
])("under a %s license, every kind of access can be removed, and none granted", async (state, days) => {
  const office = await officeWithAccess(0);
  const { cluster, founder, client } = office;
  const { license_id } = cluster.license;
  const license = cluster.authority.issue({ license_id, issued_at: daysAgo(400), expires_at: daysAgo(days) });
  for (const { agent } of cluster.members) await agent.agent.stop();
  for (const { agent } of cluster.members) {
    const database = new DatabaseSync(join(agent.config.stateDir, "arctic.sqlite"));
    const put = database.prepare("INSERT OR REPLACE INTO fact VALUES (?, ?)");
    put.run("license", JSON.stringify(license));
    const flags = database.prepare("SELECT document FROM fact WHERE name = 'flags'").get()?.document ?? "{}";
    put.run("flags", JSON.stringify({ ...JSON.parse(String(flags)), license: { state, behindMs: 0 } }));
    database.close();
    await agent.restart();
  }
  await until("the peers are linked", async () => (await client.getStatus()).totals.connected === 1);

  await removeAccess(office);
  expect(await client.allNetworks()).toEqual([]);
  await until("the other peer has the deletion", async () => (await cluster.at(1).client.allDevices()).length === 0);
  await founder.ok("peers delete peer-1 --yes");
  await founder.ok("credentials rotate --now --update-config --yes");
  expect((await founder.json("license status")).state).toBe(state);
  expect((await founder.run("devices add phone --peer peer-0")).stderr).toContain("LICENSE_EXPIRED");
});

test("access can be removed while the peer that owns a service and a ticket is out of reach", async () => {
  const office = await officeWithAccess(1);
  const away = office.cluster.at(1);
  await away.agent.agent.stop();
  await until("the peer is down", async () => (await office.client.getPeer(away.made.peer_id)).is_down);
  await removeAccess(office);
  await away.agent.restart();
  await until("the ticket's network is gone", async () => (await away.client.allNetworks()).length === 0);
});

test("an expired ticket deletes its network, unless the network has got another gateway", async () => {
  const { founder, client, agent, remove } = await startOffice(1);
  onTestFinished(remove);
  for (const [index, name] of ["unused", "edited", "moved"].entries())
    await founder.ok(`peers invite --network 10.5.${index}.0/24 --network-name ${name}`);
  await founder.ok("networks update edited --group branches --yes");
  await founder.ok("networks update moved --peer peer-0 --yes");
  vi.useFakeTimers({ toFake: ["Date"], now: Date.now() + 2 * HOUR_MS, shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
  await agent.restart();
  await expect.poll(async () => (await client.allNetworks()).map(({ name }) => name)).toEqual(["hq", "moved"]);
  expect(await client.allConflicts()).toEqual([]);
});
