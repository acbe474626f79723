/** Replicas that share one secret or one invite, and come and go. */

import { createSecret, memoryBackend, openNode } from "@arctic/host";
import { type SteppedClock, startSteppedClock } from "@arctic/testkit/doubles/stepped-clock.ts";
import { beforeAll, describe, expect, test } from "vitest";
import { clock } from "../../src/base/clock.ts";
import { addressOf, closeAfterTest, kinds, LOOPBACK, openForTest, type TestNode } from "../support/nodes.ts";

const WEB = { host: "10.0.0.5", port: 443 };
const SHORT = { afterMs: 1_500 };

let time: SteppedClock;
beforeAll(() => {
  const real = { ...clock };
  time = startSteppedClock();
  Object.assign(clock, { elapsedMs: time.elapsedMs, after: time.after });
  return () => {
    time.stop();
    Object.assign(clock, real);
  };
});

const server = (options: Parameters<typeof openForTest>[0] = {}) => openForTest({ listen: LOOPBACK, ...options });
const namesAt = (node: TestNode) =>
  node
    .peers()
    .map(({ name }) => name)
    .sort();
const idsAt = (node: TestNode) => node.services.list().map(({ id }) => id);
const heldBy = (node: TestNode) => node.core.node.registry.size;
const refusalOf = (joining: Promise<unknown>) =>
  joining.then(
    () => "joined",
    (error) => error.reason ?? error.message,
  );

describe("an invite for many nodes", () => {
  test("admits as many as it says, although all start at once", async () => {
    const seed = await server();
    const invite = seed.invite({ uses: 3 });
    const outcomes = await Promise.all([1, 2, 3, 4, 5].map(() => refusalOf(server({ invite }))));
    expect(outcomes.sort()).toEqual(["joined", "joined", "joined", "used", "used"]);
    expect(seed.peers()).toHaveLength(4);
  });

  test.each([
    ["ephemeral", true],
    ["lasting", false],
  ])("expires or is withdrawn, and its %s members stay", async (_, ephemeral) => {
    const seed = await server();
    const [expiring, withdrawn] = [seed.invite({ uses: 9, expiresInMs: 60_000 }), seed.invite({ uses: 9 })];
    const options = { ephemeral: ephemeral && SHORT };
    const [a, b] = await Promise.all([
      server({ invite: expiring, ...options }),
      server({ invite: withdrawn, ...options }),
    ]);
    await seed.remove(withdrawn);
    expect(await refusalOf(server({ invite: withdrawn, ...options }))).toBe("withdrawn");
    time.skip(60_000);
    expect(await refusalOf(server({ invite: expiring, ...options }))).toBe("expired");

    await Promise.all([a.services.put("a", WEB), b.services.put("b", WEB)]);
    const late = await server({ invite: seed.invite() });
    await expect.poll(() => idsAt(late)).toEqual(["a", "b"]);
  });

  test("is honoured and withdrawn by a member that its text does not name, after its creator has left", async () => {
    const seed = await server();
    const invite = seed.invite({ uses: Number.POSITIVE_INFINITY });
    const first = await server({ invite, name: "first" });
    await first.synced();
    expect(await seed.leave()).toBe(true);
    const second = await server({ invite, name: "second", seeds: [addressOf(first)] });
    await expect.poll(() => namesAt(second)).toEqual(["first", "second"]);
    await first.remove(invite);
    expect(await refusalOf(server({ invite, seeds: addressOf(first) }))).toBe("withdrawn");
  });

  test("outlasts the invite that it replaces", async () => {
    const founder = await server();
    const old = founder.invite({ uses: 9, as: "admin" });
    const replica = await server({ invite: old });
    await founder.leave();
    const invite = replica.invite({ uses: 9, as: "admin" });
    await replica.remove(old);
    expect([
      await refusalOf(server({ invite: old, seeds: addressOf(replica) })),
      await refusalOf(server({ invite })),
    ]).toEqual(["withdrawn", "joined"]);
  });

  test("outlasts the removal of its creator and of a node that used it", async () => {
    const seed = await server();
    const invite = seed.invite({ uses: 9, as: "admin" });
    const [old, next] = [await server({ invite, ephemeral: false }), await server({ invite, ephemeral: false })];
    await next.synced();
    await next.remove(old.id);
    await next.remove(seed.id);
    expect(await refusalOf(server({ invite, seeds: addressOf(next) }))).toBe("joined");
  });
});

describe("a secret", () => {
  test("makes one cluster of replicas that started apart", async () => {
    const secret = createSecret();
    const [a, b] = await Promise.all([server({ secret, name: "a" }), server({ secret: `${secret}\n`, name: "b" })]);
    expect(await a.synced()).toBe(true);
    await Promise.all([a.services.put("a", WEB), b.services.put("b", WEB)]);
    const seeds = [addressOf(a).replace("127.0.0.1", "localhost"), addressOf(b)].join(", ");
    const c = await server({ secret, name: "c", seeds });
    for (const node of [a, b, c]) await expect.poll(() => idsAt(node)).toEqual(["a", "b"]);
    expect(namesAt(a)).toEqual(["a", "b", "c"]);
  });

  test("keeps another secret's node out, and can be withdrawn", async () => {
    const secret = createSecret();
    const a = await server({ secret });
    const stranger = await server({ secret: createSecret(), seeds: addressOf(a) });
    expect([a.peers().length, stranger.peers().length]).toEqual([1, 1]);
    await a.remove(secret);
    expect(await refusalOf(server({ secret, seeds: addressOf(a) }))).toBe("withdrawn");
  });
});

describe("the life cycle", () => {
  test("a node that leaves or dies disappears with all of its records", async () => {
    const secret = createSecret();
    const seed = await server({ secret, name: "seed" });
    const before = heldBy(seed);
    const leaving = await server({ secret, seeds: addressOf(seed) });
    const dying = await server({ secret, name: "dying", seeds: addressOf(seed), ephemeral: SHORT });
    await Promise.all([leaving.services.put("leaving", WEB), dying.services.put("dying", WEB)]);
    await expect.poll(() => idsAt(seed)).toEqual(["dying", "leaving"]);
    expect(await leaving.leave()).toBe(true);
    expect([namesAt(seed), idsAt(seed)]).toEqual([["dying", "seed"], ["dying"]]);
    await dying.close();
    await expect.poll(() => [namesAt(seed), idsAt(seed), heldBy(seed)]).toEqual([["seed"], [], before]);
  });

  test("a partitioned node is forgotten, and returns with its records although its invite has expired", async () => {
    const founder = await server();
    const invite = founder.invite({ uses: 2, expiresInMs: 60_000 });
    const [a, b] = await Promise.all([server({ invite, ephemeral: SHORT }), server({ invite, ephemeral: SHORT })]);
    await Promise.all([a.services.put("a", WEB), b.services.put("b", WEB)]);
    for (const node of [a, b]) await expect.poll(() => idsAt(node)).toEqual(["a", "b"]);
    await founder.leave();
    b.setOnline(false);
    await expect.poll(() => [idsAt(a), idsAt(b)]).toEqual([["a"], ["b"]]);
    time.skip(60_000);
    b.setOnline(true);
    for (const node of [a, b]) await expect.poll(() => idsAt(node)).toEqual(["a", "b"]);
  });

  test("a forgotten node is warned if no member remembers it, and its invite has ended", async () => {
    const store = memoryBackend();
    const seed = await server({ store });
    const invite = seed.invite({ uses: 1 });
    const warnings: string[] = [];
    const node = await openForTest({ invite, ephemeral: SHORT, onWarning: ({ code }) => warnings.push(code) });
    node.setOnline(false);
    await expect.poll(() => seed.peers()).toHaveLength(1);
    await seed.remove(invite);
    await seed.close();
    const restarted = await server({ store });
    node.setOnline(true);
    node.connect(addressOf(restarted));
    await expect.poll(() => warnings).toEqual(["not_admitted"]);
    expect(restarted.peers()).toHaveLength(1);
  });

  test("a store whose node has left joins as a new node", async () => {
    const seed = await server();
    const options = { invite: seed.invite({ uses: 2 }), store: memoryBackend() };
    const first = await server(options);
    await first.leave();
    const second = await server(options);
    expect(seed.peers().map(({ id }) => id)).toEqual([seed.id, second.id]);
  });

  test("a replica removes another replica of its invite, which then cannot write", async () => {
    const seed = await server();
    const invite = seed.invite({ uses: 2 });
    const [old, next] = [await server({ invite }), await server({ invite })];
    await next.synced();
    await next.remove(old.id, "replaced");
    await expect.poll(() => refusalOf(old.services.put("web", WEB))).toContain("(replaced)");
    await expect(next.remove(seed.id)).rejects.toMatchObject({ code: "decision_without_right" });
  });

  test("a removal lasts although an admin joins only to make it, and closes at once", async () => {
    const seed = await server({ name: "seed" });
    for (let count = 0; count < 5; count += 1) {
      const old = await server({ invite: seed.invite() });
      await old.close();
      const script = await openForTest({ invite: seed.invite({ as: "admin" }) });
      await expect.poll(() => script.peers().some(({ id }) => id === old.id), { interval: 1 }).toBe(true);
      await script.remove(old.id);
      await script.close();
      expect(seed.peers().map(({ id }) => id)).not.toContain(old.id);
    }
  });

  test("synced() includes the departures that a node has missed", async () => {
    const seed = await server();
    const absent = await openForTest({ invite: seed.invite() });
    const others = await Promise.all([1, 2, 3].map(() => openForTest({ invite: seed.invite() })));
    await absent.synced();
    // Anti-entropy pauses after the first return, so only `synced()` fetches the later departures.
    for (const other of others) {
      absent.setOnline(false);
      const [isHeard] = await Promise.all([other.leave(), other.close()]);
      expect(isHeard).toBe(true);
      await expect.poll(() => seed.peers().map(({ id }) => id), { interval: 5 }).not.toContain(other.id);
      // Let gossip finish, because it offers the latest records on a new link, too.
      await time.pass(200);
      absent.setOnline(true);
      absent.connect(addressOf(seed));
      expect(await absent.synced()).toBe(true);
      expect(absent.peers().map(({ id }) => id)).not.toContain(other.id);
    }
  });

  test("a removal counts if it arrives together with the chain of admins that leads to the removed node", async () => {
    const seed = await server();
    const absent = await openForTest({ invite: seed.invite() });
    absent.setOnline(false);
    const admin = await server({ invite: seed.invite({ as: "admin" }) });
    const removed = await openForTest({ invite: admin.invite() });
    await admin.synced();
    await seed.remove(removed.id);
    absent.core.feed({ type: "merge", records: [...seed.core.node.registry.all()] });
    expect(absent.core.node.peers.list().find(({ peerId }) => peerId === removed.id)?.standing).toBe("revoked");
  });

  test("removed members are forgotten, and stay out even at a node that never knew them", async () => {
    const seed = await server();
    const [store, used] = [memoryBackend(), seed.invite()];
    const first = await openNode({ kinds, store, invite: used });
    await first.close();
    const lasting = await server({ invite: seed.invite(), name: "lasting" });
    const waiting = seed.invite();
    await seed.remove(first.id);
    const sizes: number[] = [];
    for (let count = 0; count < 20; count += 1) {
      const node = await openNode({ kinds, invite: seed.invite() });
      if (count % 2 === 0) await node.leave();
      else await node.close().then(() => seed.remove(node.id));
      sizes.push(heldBy(seed));
    }
    expect(Math.max(...sizes.slice(12))).toBeLessThanOrEqual(Math.max(...sizes.slice(0, 12)) + 1);

    const late = await server({ invite: waiting, name: "late" });
    expect([await late.synced(), await lasting.synced()]).toEqual([true, true]);
    await Promise.all([seed.close(), lasting.close()]);
    const again = await openNode({ kinds, store, connection: addressOf(late) });
    closeAfterTest(again);
    await expect.poll(() => refusalOf(again.services.put("web", WEB))).toContain("was removed");
    expect(await refusalOf(server({ invite: used, seeds: addressOf(late) }))).toBe("refused");
    expect(namesAt(late)).toEqual(["", "lasting", "late"]);
  }, 90_000);

  test.each(["the secret", "an invite"])(
    "a fleet forgets the lasting nodes that joined with %s, and a member that missed their end does not bring them back",
    async (way) => {
      const secret = createSecret();
      const seed = await server({ secret, name: "seed" });
      const seeds = addressOf(seed);
      const join = (store = memoryBackend()) =>
        openNode({ kinds, store, seeds, ...(way === "the secret" ? { secret } : { invite: seed.invite() }) });
      const store = memoryBackend();
      const first = await join(store);
      await first.synced();
      await first.close();
      const absent = await server({ secret, seeds, name: "absent", store: memoryBackend() });
      await absent.synced();
      absent.setOnline(false);
      await seed.remove(first.id);
      const sizes: number[] = [];
      for (let count = 0; count < 21; count += 1) {
        const node = await join();
        await node.synced();
        if (count % 2 === 0) await node.leave();
        else await node.close().then(() => seed.remove(node.id));
        sizes.push(heldBy(seed));
      }
      expect(Math.max(...sizes.slice(12))).toBeLessThanOrEqual(Math.max(...sizes.slice(0, 12)) + 1);
      expect(seed.core.node.registry.live("forgotten!")).toHaveLength(1);

      absent.setOnline(true);
      for (const node of [absent, seed]) await expect.poll(() => namesAt(node)).toEqual(["absent", "seed"]);
      const again = await openNode({ kinds, store, seeds });
      closeAfterTest(again);
      await expect.poll(() => refusalOf(again.services.put("web", WEB))).toContain("was removed");
      expect(namesAt(seed)).toEqual(["absent", "seed"]);
    },
    90_000,
  );
});

test.each([
  [{ secret: "", seeds: [] }, "secret"],
  [{ secret: [createSecret(), "password"], ephemeral: true }, "secret"],
  [{ secret: createSecret(), invite: "x", seeds: [] }, "secret and invite"],
  [{ ephemeral: true }, "ephemeral"],
  [{ secret: createSecret(), ephemeral: { afterMs: 5 } }, "ephemeral"],
  [{ seeds: 7946 }, "seeds"],
  [{ seeds: "a:1, b" }, "b is not an address"],
])("the options %j are refused by name", async (options, name) => {
  const refusal = { code: "option_invalid", message: expect.stringContaining(name) };
  await expect(openForTest(options as never)).rejects.toMatchObject(refusal);
});

test.each([{ uses: 0 }, { uses: 1.5 }, { uses: "3" }, { expiresInMs: -1 }, { uses: 2, as: "device" }])(
  "an invite with %j is refused",
  async (options) => {
    const node = await openForTest();
    expect(() => node.invite(options as never)).toThrow(expect.objectContaining({ code: "option_invalid" }));
  },
);
