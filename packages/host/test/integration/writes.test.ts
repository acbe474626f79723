import { setImmediate as nextTurn } from "node:timers/promises";
import { type Change, memoryBackend, type Operation, openNode } from "@arctic/host";
import { describe, expect, it, onTestFinished } from "vitest";
import { closeAfterTest, kinds, LOOPBACK, openForTest, type TestNode } from "../support/nodes.ts";

const web = { host: "10.0.0.5", port: 443 };

function putsOf(count: number, value: unknown): Operation<unknown>[] {
  return Array.from({ length: count }, (_, at) => ({ type: "put", id: `key${at}`, value }));
}

/** Two nodes whose connection passes each message on after a delay, so that a writer is always ahead. */
async function distantNodes(): Promise<readonly [TestNode, TestNode]> {
  const near = new MessageChannel();
  const far = new MessageChannel();
  near.port2.onmessage = ({ data }) => setTimeout(() => far.port2.postMessage(data), 30);
  far.port2.onmessage = ({ data }) => setTimeout(() => near.port2.postMessage(data), 30);
  onTestFinished(() => {
    near.port2.close();
    far.port2.close();
  });
  const a = await openForTest();
  a.accept(near.port1);
  return [a, await openForTest({ invite: a.invite(), connection: far.port1 })];
}

describe("synced", () => {
  it("covers the earlier writes of both sides while both keep writing", async () => {
    const [a, b] = await distantNodes();
    let count = 0;
    const timer = setInterval(() => {
      count += 1;
      for (const node of [a, b]) void node.things.put("count", count);
    }, 20);
    onTestFinished(() => clearInterval(timer));
    for (const round of [1, 2]) {
      await a.things.batch(putsOf(300, round));
      const before = count;
      const saving = b.things.batch(putsOf(300, round));
      expect(await b.synced(90_000)).toBe(true);
      for (const node of [a, b]) {
        expect(node.things.list().filter(({ id, value }) => id !== "count" && value === round)).toHaveLength(600);
        for (const { id } of [a, b]) expect(node.things.get("count", id)).toBeGreaterThanOrEqual(before);
      }
      await saving;
    }
  });

  it("is false while a member refuses a record", async () => {
    const a = await openForTest({ listen: LOOPBACK });
    const b = await openNode({ invite: a.invite(), kinds: {} });
    closeAfterTest(b);
    expect(await b.synced(90_000)).toBe(true);
    const { node } = b.core;
    const handle = node.handle.bind(node);
    node.handle = (input, now) =>
      handle(input.type === "received" && input.text.includes('"kind":"app.') ? { type: "wake" } : input, now);
    await a.things.put("lost", 1);
    expect(await Promise.all([a.synced(1_000), b.synced(1_000)])).toEqual([false, false]);
  });

  it("compares the hashes of a member that lists no records", async () => {
    const a = await openForTest({ listen: LOOPBACK });
    const b = await openForTest({ invite: a.invite() });
    const { node } = a.core;
    const handle = node.handle.bind(node);
    node.handle = (input, now) =>
      handle(input.type === "received" ? { ...input, text: input.text.replace('"compare"', '"unknown"') } : input, now);
    for (const round of [1, 2]) {
      await Promise.all([a.things.batch(putsOf(50, round)), b.things.put("own", round)]);
      expect(await b.synced(90_000)).toBe(true);
      expect([b.things.get("key49", a.id), a.things.get("own", b.id)]).toEqual([round, round]);
    }
    expect(await b.synced(90_000)).toBe(true);
  });
});

describe("a batch", () => {
  it("is performed in order, before later writes, and is saved when it resolves", async () => {
    const store = memoryBackend();
    const node = await openForTest({ store });
    await Promise.all([
      node.things.batch([...putsOf(500, 1), { type: "delete", id: "key0" }]),
      node.things.put("key499", 2),
    ]);
    expect([...(await store.read()).keys()].filter((key) => key.includes("app.thing"))).toHaveLength(500);
    expect(["key0", "key1", "key499"].map((id) => node.things.get(id))).toEqual([undefined, 1, 2]);
  });

  it("writes nothing if an operation is wrong, and names it", async () => {
    const { services } = await openForTest();
    const good = { type: "put", id: "good", value: web } as const;
    const refused = (operation: unknown) => expect(services.batch([good, operation as never])).rejects;
    await refused({ type: "put", id: "bad", value: {} }).toThrow(/^service bad: host: /);
    await refused({ id: "bad", value: web }).toThrow('service bad: the type must be "put" or "delete"');
    await refused(null).toMatchObject({ code: "value_refused" });
    await expect(services.batch(good as never)).rejects.toThrow("pass a list");
    expect(services.list()).toEqual([]);
  });

  it("reaches the other nodes if its writer closes at once", async () => {
    const a = await openForTest({ listen: LOOPBACK });
    const b = await openForTest({ invite: a.invite() });
    await b.synced(90_000);
    await b.things.batch(putsOf(12, 1));
    await b.close();
    await expect.poll(() => a.things.list()).toHaveLength(12);
  });
});

describe("a loop of awaited puts", () => {
  it("lets timers run", async () => {
    const { things } = await openForTest();
    let hasFired = false;
    setTimeout(() => (hasFired = true));
    for (let count = 0; !hasFired && count < 20_000; count += 1) await things.put("count", count);
    expect(hasFired).toBe(true);
  });
});

describe("the changes of a kind", () => {
  it("include other nodes' writes, and the records that go with a removed node", async () => {
    const a = await openForTest({ listen: LOOPBACK });
    const b = await openNode({ invite: a.invite(), kinds });
    closeAfterTest(b);
    const changes: Change<unknown>[] = [];
    a.things.onChange((change) => changes.push(change));
    for (const value of [1, 2]) {
      await b.things.put("x", value);
      await expect.poll(() => changes).toHaveLength(value);
    }
    await a.remove(b.id);
    await expect
      .poll(() => changes)
      .toEqual([
        { type: "put", id: "x", owner: b.id, value: 1, previous: undefined },
        { type: "put", id: "x", owner: b.id, value: 2, previous: 1 },
        { type: "delete", id: "x", owner: b.id, previous: 2 },
      ]);
  });

  it("reach all listeners in order if a listener writes", async () => {
    const { things } = await openForTest();
    const seen: string[] = [];
    things.onChange(({ type, id }) => type === "put" && void things.delete(id));
    const stop = things.onChange(({ type }) => seen.push(type));
    await things.put("x", 1);
    stop();
    await things.put("y", 1);
    expect(seen).toEqual(["put", "delete"]);
  });

  it("share a subscriber's call in a burst on a long list", async () => {
    const { things } = await openForTest();
    await things.batch(putsOf(1_100, 1));
    await nextTurn();
    const lists: (readonly unknown[])[] = [];
    things.subscribe((all) => lists.push(all));
    for (const id of ["key5", "a", "z"]) void things.put(id, 2);
    await nextTurn();
    expect(lists.map(({ length }) => length)).toEqual([1_100, 1_100, 1_102]);
    const ids = things.list().map(({ id }) => id);
    expect(ids).toEqual(ids.toSorted());
  });
});
