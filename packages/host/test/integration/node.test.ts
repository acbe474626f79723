import { type Backend, defineKind, HostError, memoryBackend, openNode } from "@arctic/host";
import { clock } from "@arctic/host/internal";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import * as z from "zod";
import { addressOf, closeAfterTest, kinds, LOOPBACK, openForTest, type TestNode } from "../support/nodes.ts";

const web = { host: "10.0.0.5", port: 443 };
const aliveAt = (node: TestNode) => node.peers().flatMap(({ name, isAlive }) => (isAlive ? [name] : []));

describe("a record", () => {
  it("belongs to the node that wrote it, and its id can be used again", async () => {
    const a = await openForTest({ listen: LOOPBACK });
    const b = await openForTest({ invite: a.invite() });
    const seen: number[] = [];
    a.services.subscribe((all) => seen.push(all.length));
    await a.services.put("web", web);
    await b.services.put("web", { ...web, port: 80 });
    await b.synced();
    expect([b.services.get("web")?.port, b.services.get("web", a.id)?.port]).toEqual([80, 443]);

    await Promise.all([b.services.delete("web"), b.services.delete("web")]);
    await expect.poll(() => a.services.list()).toEqual([{ id: "web", value: web, owner: a.id }]);
    await b.services.put("web", { ...web, port: 8080 });
    await expect.poll(() => a.services.get("web", b.id)?.port).toBe(8080);
    expect(seen).toEqual([0, 1, 2, 1, 2]);
  });

  it("goes with its node when that is removed", async () => {
    const a = await openForTest({ listen: LOOPBACK });
    const b = await openForTest({ invite: a.invite() });
    await b.services.put("web", web);
    await expect.poll(() => a.services.list()).toHaveLength(1);
    await a.remove(b.id, "retired");
    await expect.poll(() => [a.services.list().length, a.peers().length]).toEqual([0, 1]);
    await expect(b.services.put("web", web)).rejects.toThrow("this node was removed from the cluster (retired)");
  });

  it("passes through a node that lacks its kind, and is left out where the schema refuses it", async () => {
    const hub = await openNode({ listen: LOOPBACK, kinds: {} });
    const strict = { services: defineKind("service", z.object({ port: z.literal(443) })) };
    const reader = await openNode({ invite: hub.invite(), kinds: strict });
    onTestFinished(async () => void (await Promise.all([hub.close(), reader.close()])));
    const writer = await openForTest({ invite: hub.invite() });
    await writer.services.put("plain", { ...web, port: 80 });
    await writer.services.put("web", { ...web, host: "x".repeat(50_000) });
    await expect.poll(() => reader.services.list().map(({ id }) => id)).toEqual(["web"]);
    expect(await reader.synced()).toBe(true);
  });

  it("is refused with the kind, the id and the reason", async () => {
    const node = await openForTest();
    await expect(node.services.put("web", { ...web, port: Number.NaN })).rejects.toThrow(/^service web: port: /);
    await expect(node.things.put("long", "x".repeat(70_000))).rejects.toMatchObject({ code: "record_too_large" });
    await expect(node.things.put("", 1)).rejects.toThrow(HostError);
    await node.close();
    await expect(node.things.put("late", 1)).rejects.toMatchObject({ code: "closed" });
    expect([node.services.list(), node.things.list()]).toEqual([[], []]);
  });

  it("is taken back if it cannot be saved", async () => {
    const disk = memoryBackend();
    let isFull = false;
    const store: Backend = { ...disk, write: (all) => (isFull ? Promise.reject(new Error("full")) : disk.write(all)) };
    const node = await openForTest({ store, onWarning: () => undefined });
    await node.things.put("kept", 1);
    isFull = true;
    const changes = [node.things.delete("kept"), node.things.put("lost", 2)];
    expect(node.things.list()).toMatchObject([{ id: "lost" }]);
    await Promise.all(changes.map((change) => expect(change).rejects.toMatchObject({ code: "store_failed" })));
    expect(node.things.get("lost")).toBeUndefined();
  });
});

describe("a restored node", () => {
  it("waits for the records that it has forgotten, and then writes in the order of the calls", async () => {
    const a = await openForTest({ listen: LOOPBACK });
    const b = await openForTest({ invite: a.invite() });
    const copy = memoryBackend();
    await b.backup(copy);
    await Promise.all([b.things.put("changed", 1), b.things.put("deleted", 1)]);
    await b.synced();
    await b.close();

    const restored = await openForTest({ store: copy });
    const { put } = restored.things;
    await Promise.all([put("changed", 2), restored.things.delete("deleted"), put("changed", 3)]);
    await expect.poll(() => a.things.list()).toEqual([{ id: "changed", value: 3, owner: b.id }]);
  });

  it("keeps a deletion from before it has met the others, through a further restart", { timeout: 60_000 }, async () => {
    const a = await openForTest({ listen: LOOPBACK });
    const b = await openForTest({ invite: a.invite() });
    const store = memoryBackend();
    await b.backup(store);
    await Promise.all([b.things.put("kept", 1), b.things.put("deleted", 1)]);
    await b.synced();
    await b.close();

    a.setOnline(false);
    const restored = await openForTest({ store });
    const others = Array.from({ length: 1_500 }, (_, at) => `other ${at}`);
    await restored.things.batch(["deleted", ...others].map((id) => ({ type: "delete", id })));
    await restored.close();
    a.setOnline(true);
    await openForTest({ store });
    await expect.poll(() => a.things.list(), { timeout: 20_000 }).toEqual([{ id: "kept", value: 1, owner: b.id }]);
  });
});

it("repeats a shared write that a wrong clock has dated before a write that the restored store lacks", async () => {
  const open = async (options: { store?: Backend; listen?: typeof LOOPBACK; invite?: string }) => {
    const node = await openNode({ shared: { flags: z.string() }, onWarning: () => undefined, ...options });
    closeAfterTest(node);
    return node;
  };
  const a = await open({ listen: LOOPBACK });
  const b = await open({ invite: a.invite({ as: "admin" }) });
  const store = memoryBackend();
  await b.backup(store);
  await b.flags.put("mode", "forgotten");
  await b.close();

  a.setOnline(false);
  const behind = vi.spyOn(clock, "now").mockImplementation(() => Date.now() - 3_600_000);
  onTestFinished(() => behind.mockRestore());
  const restored = await open({ store });
  await restored.flags.put("mode", "new");
  a.setOnline(true);
  await expect
    .poll(() => [a.flags.get("mode"), restored.flags.get("mode")], { timeout: 20_000 })
    .toEqual(["new", "new"]);
});

describe("the list of peers", () => {
  it("follows a node that is connected only through a third", async () => {
    const hub = await openForTest({ name: "hub", listen: LOOPBACK });
    const watcher = await openForTest({ name: "watcher", invite: hub.invite() });
    let alive: readonly string[] = [];
    watcher.onPeers(() => {
      alive = aliveAt(watcher);
    });
    const far = await openForTest({ name: "far", invite: hub.invite() });
    await expect.poll(() => alive).toEqual(["hub", "watcher", "far"]);
    expect(watcher.peers()).toBe(watcher.peers());
    await far.close();
    await expect.poll(() => alive).toEqual(["hub", "watcher"]);
    await hub.close();
    await expect.poll(() => alive).toEqual(["watcher"]);
  });
});

describe("a member whose only server has moved", () => {
  it.each(["an invite", "the option connection", "connect"])(
    "learns the new address by %s, and keeps it",
    async (how) => {
      const serverStore = memoryBackend();
      const store = memoryBackend();
      const before = await openForTest({ store: serverStore, listen: LOOPBACK });
      await (await openForTest({ store, invite: before.invite() })).close();
      await before.close();
      const server = await openForTest({ store: serverStore, listen: { host: "127.0.0.2" } });

      const member = await openForTest({
        store,
        invite: how === "an invite" ? server.invite() : undefined,
        connection: how === "the option connection" ? addressOf(server) : undefined,
      });
      if (how === "connect") member.connect(addressOf(server));
      expect(await member.synced(90_000)).toBe(true);
      await member.close();
      expect(await (await openForTest({ store })).synced(90_000)).toBe(true);
      expect(server.peers()).toHaveLength(2);
    },
  );

  it("is told what an address looks like", async () => {
    const node = await openForTest();
    expect(() => node.connect("https://example.com")).toThrow("write host:port");
  });
});

describe("the kinds of a node", () => {
  it("need names that are allowed and differ", async () => {
    expect(() => defineKind("My service", z.string())).toThrow("lower-case letters");
    await expect(openNode({ kinds: { close: kinds.things } })).rejects.toThrow("a method of this name");
    await expect(openNode({ kinds: { a: kinds.things, b: kinds.things } })).rejects.toThrow(
      "two kinds are called thing",
    );
  });
});

describe("a node that goes offline again and again", () => {
  it.each([
    ["have closed", (node: TestNode) => expect.poll(() => aliveAt(node)).toHaveLength(1)],
    ["are still closing", () => undefined],
  ])("reconnects each time, if its links %s", async (_, whileOffline) => {
    const a = await openForTest({ listen: LOOPBACK });
    const b = await openForTest({ invite: a.invite() });
    // A backoff that doubled after each short link would outlast `synced` in the sixth round.
    for (let port = 0; port < 8; port += 1) {
      b.setOnline(false);
      await whileOffline(b);
      b.setOnline(true);
      await a.services.put("web", { ...web, port });
      expect(await b.synced()).toBe(true);
      expect(b.services.get("web", a.id)?.port).toBe(port);
    }
  });
});
