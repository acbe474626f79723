import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Change } from "@arctic/client";
import { gapAt } from "@arctic/controlplane";
import { clientOf, until } from "@arctic/testkit/agents/agents.ts";
import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { silentLog } from "@arctic/testkit/doubles/silent-log.ts";
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { HistoryStore } from "../../../src/storage/history/history-store.ts";

it("has each change of a service at once, and a comparison of everything finds no more", async () => {
  const cluster = await startLoopbackCluster(2);
  onTestFinished(() => cluster.remove());
  const { client } = cluster.at(0);
  const actions = async () =>
    (await client.getHistory()).changes
      .filter(({ type }) => type === "service")
      .map((one) => `${one.action} ${one.name}`);
  const create = (name: string) => client.createService({ name, target_peer_id: cluster.at(1).made.peer_id });
  const kept = await create("kept");
  const gone = await create("gone");
  expect(await actions()).toEqual(["created gone", "created kept"]);
  await client.deleteService(gone.id);
  await client.updateService(kept.id, { bandwidth_limit_mbps: 5 });
  const all = ["changed kept", "deleted gone", "created gone", "created kept"];
  expect(await actions()).toEqual(all);
  await client.createCredential({ scopes: ["peers.read"] });
  expect(await actions()).toEqual(all);
});

it("reports a gap while it cannot be written, and keeps that period as a gap", async () => {
  const cluster = await startLoopbackCluster(1);
  onTestFinished(() => cluster.remove());
  const { client, made } = cluster.at(0);
  const put = (cidr: string) => client.putNetwork("hq", { cidr, peer_ids: [made.peer_id] });
  const add = vi.spyOn(HistoryStore.prototype, "add").mockImplementation(() => {
    throw new Error("database or disk is full");
  });
  const missed = await put("10.1.0.0/24").finally(() => add.mockRestore());
  expect(gapAt(await client.getHistory(), { at: missed.changed_at })).toContain("cannot write");
  const next = await put("10.2.0.0/24");
  expect(gapAt(await client.getHistory(), { at: next.changed_at })).toContain("lacks changes from between");
});

describe("the history of a cluster", () => {
  let cluster: TestCluster;
  const idOf = (index: number) => cluster.at(index).made.peer_id;
  const changesAt = async (index: number, type = "service") =>
    (await cluster.at(index).client.getHistory()).changes.filter((change) => change.type === type);
  const summariesAt = async (index: number) => (await changesAt(index)).map(({ summary }) => summary);

  beforeAll(async () => {
    cluster = await startLoopbackCluster(3);
  });
  afterAll(() => cluster?.remove());

  it("says on every peer who created, changed and deleted a service", async () => {
    const made = await cluster.at(0).client.createCredential({ scopes: ["services.write", "peers.read"] });
    const other = clientOf(cluster.at(0).agent, { ...made, client_secret: made.client_secret });
    await cluster.settle();
    const count = (length: number) =>
      Promise.all([0, 1, 2].map((index) => expect.poll(() => changesAt(index)).toHaveLength(length)));
    const { client } = cluster.at(0);
    const { id } = await client.createService({ name: "web", source_peer_id: idOf(1), target_peer_id: idOf(2) });
    await count(1);
    await client.addRoutes(id, { routes: [{ priority: 0, dest_cidr: "10.0.0.0/8" }] });
    await count(2);
    await other.deleteService(id);
    await count(3);
    const changes = await changesAt(0);
    expect(changes).toMatchObject([
      { action: "deleted", by: made.client_id, before: { routes: [{ dest_cidr: "10.0.0.0/8" }] } },
      { summary: "changed service web: routes: +10.0.0.0/8", by_name: "founder" },
      { summary: "created service web: source: peer-1, target: peer-2, follows rules: true" },
    ]);
    expect((await changesAt(2)).map(({ id }) => id)).toEqual(changes.map(({ id }) => id));
    expect(new Set((await other.getHistory()).changes.map(({ type }) => type))).toEqual(new Set(["peer"]));
    other.close();
  });

  it("comes in pages", async () => {
    const { client } = cluster.at(0);
    const first = await client.getHistory({ limit: 2 });
    const rest = await client.getHistory({ cursor: first.next_cursor });
    expect([...first.changes, ...rest.changes]).toEqual((await client.getHistory()).changes);
    await expect(client.getHistory({ cursor: "x" })).rejects.toMatchObject({ status: 400 });
  });

  it("survives a restart, and gains what happened meanwhile", async () => {
    const before = await summariesAt(2);
    await cluster.at(2).agent.agent.stop();
    await cluster.at(0).client.createService({ name: "late", source_peer_id: idOf(1), target_peer_id: idOf(0) });
    await cluster.at(2).agent.restart();
    await expect.poll(() => summariesAt(2)).toEqual([expect.stringContaining("created service late"), ...before]);
  });

  it("begins anew if its file is damaged", async () => {
    const { agent } = cluster.at(2);
    await agent.restart(() => writeFileSync(join(agent.config.stateDir, "history.sqlite"), "garbage".repeat(1000)));
    expect(await summariesAt(2)).toEqual([]);
    expect(agent.logLines.join()).toContain("storage.file_damaged");
  });

  it("is joined by one state of a service on all peers, which follows the death of its source", async () => {
    const reasons = () =>
      Promise.all([0, 2].map(async (index) => (await cluster.at(index).client.allServices()).map((one) => one.reason)));
    const both = (pattern: RegExp) => [[expect.stringMatching(pattern)], [expect.stringMatching(pattern)]];
    await expect.poll(reasons).toEqual(both(/^at peer-1: arctic-dataplane is unreachable/));
    await cluster.at(1).agent.agent.stop();
    await expect.poll(reasons).toEqual(both(/^the source peer peer-1 is down/));
    expect(await cluster.at(2).client.getPeer(idOf(1))).toMatchObject({ is_down: true });
  });

  it("keeps the services that a revocation has ended", async () => {
    await cluster.at(0).client.deletePeer(idOf(1), "stolen");
    const [ended] = await until("it has spread", async () => {
      const changes = await changesAt(2);
      return changes.length > 0 && changes;
    });
    expect(ended).toMatchObject({ revoked: idOf(1), by_name: "founder", before: { name: "late" } });
    expect(await changesAt(2, "peer")).toMatchObject([{ summary: "revoked peer peer-1: stolen" }]);
  });

  it("drops its oldest changes beyond its size, and says since when it is complete", () => {
    const store = new HistoryStore(join(cluster.at(0).agent.config.stateDir, "small.sqlite"), silentLog, 1000);
    store.begin("clu", { settingsByKey: new Map(), since: 0 });
    const changes = Array.from({ length: 50 }, (_, at) => ({
      at: new Date(at).toISOString(),
      type: "peer",
      subject_id: `${at}`,
    }));
    store.add({ settingsByKey: new Map(), changes: changes as Change[] });
    const kept = store.read(["peer"], undefined, 100).map(({ change }) => change);
    expect(kept).toEqual(changes.slice(store.since()).reverse());
    expect(kept).toHaveLength(Math.floor(1000 / JSON.stringify(changes.at(-1)).length));
    const batch = { id: "apply", command: "compose apply" };
    store.begin("clu", { settingsByKey: new Map(), since: 0 });
    store.add({ settingsByKey: new Map(), changes: changes.map((change) => ({ ...change, batch })) as Change[] });
    const [oldestStepAt] = store.read(["peer"], undefined, 100).at(-1)?.position ?? [];
    expect(oldestStepAt, "a command that has lost steps is incomplete").toBeLessThan(Number(store.since()));
    store.close();
  });
});
