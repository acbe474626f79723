/** What a fleet keeps through deploys, over real sockets. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { createSecret, type HostWarning, memoryBackend, openNode } from "@arctic/host";
import { expect, onTestFinished, test, vi } from "vitest";
import * as z from "zod";
import { addressOf, closeAfterTest, kinds, LOOPBACK } from "../support/nodes.ts";

async function start(options: object) {
  const warnings: string[] = [];
  const onWarning = ({ code }: HostWarning) => void warnings.push(code);
  const node = await openNode({ kinds, shared: { flags: z.string() }, listen: LOOPBACK, onWarning, ...options });
  closeAfterTest(node);
  return { ...node, warnings, address: addressOf(node) };
}
type Replica = Awaited<ReturnType<typeof start>>;

async function replace(old: Replica, options: object): Promise<Replica> {
  const fresh = await start({ seeds: old.address, ...options });
  expect(await fresh.synced()).toBe(true);
  await old.leave();
  return fresh;
}

test("a shared value outlives its writers, and passes through a replica that does not list it", async () => {
  const secret = createSecret();
  const first = await start({ secret });
  await first.flags.put("switch", "on");
  await first.flags.put("gone", "soon");
  const relay = await start({ secret, seeds: first.address, shared: {} });
  await relay.synced();
  await first.flags.put("switch", "off");
  await first.flags.delete("gone");
  await first.leave();
  const last = await replace(relay, { secret });
  expect(last.flags.list()).toMatchObject([{ id: "switch", value: "off" }]);
  const worker = await start({ invite: last.invite({ uses: 2 }) });
  await worker.flags.until((items) => items.length === 1);
  await expect(worker.flags.put("switch", "on")).rejects.toMatchObject({ code: "write_refused" });
  await expect(last.flags.put("switch", 1 as never)).rejects.toMatchObject({ code: "value_refused" });
});

test("the secret changes twice, without a split or a loss, and the earlier secrets then admit nobody", async () => {
  const secrets = [createSecret(), createSecret(), createSecret()];
  let replica = await start({ secret: secrets[0] });
  const store = memoryBackend();
  let stored = await start({ secret: secrets[0], seeds: replica.address, store });
  const device = await start({ invite: replica.invite({ uses: 2 }) });
  await replica.flags.put("kept", "yes");
  for (const secret of [[secrets[1], secrets[0]], secrets[1], [secrets[2], secrets[1]], [secrets[2], undefined]]) {
    replica = await replace(replica, { secret });
    await stored.close();
    stored = await start({ secret, store, seeds: replica.address });
    await stored.flags.put("secret", String(secret));
    await expect
      .poll(() => [replica, device].map(({ flags }) => flags.get("secret")))
      .toEqual([String(secret), String(secret)]);
  }
  expect([replica.flags.get("kept"), replica.warnings]).toEqual(["yes", []]);
  for (const secret of [secrets[0], [secrets[1], secrets[0]]])
    await expect(start({ secret, seeds: replica.address })).rejects.toMatchObject({ reason: "withdrawn" });
  expect((await start({ secret: secrets[1], seeds: replica.address })).warnings).toEqual(["secret_differs"]);
});

test("a device with a store teaches a restarted fleet its own admission, the removals and the shared values", async () => {
  const secret = createSecret();
  const old = await start({ secret });
  const invite = old.invite({ uses: 5, expiresInMs: 3_600_000 });
  const [kept, sold] = [
    await start({ invite, store: memoryBackend() }),
    await start({ invite, store: memoryBackend() }),
  ];
  await Promise.all([kept.synced(), sold.synced()]);
  sold.setOnline(false);
  await old.flags.put("switch", "off");
  await old.remove(sold.id);
  await old.leave();
  expect(old.warnings).toEqual([]);
  const { now } = Date;
  const later = vi.spyOn(Date, "now").mockImplementation(() => now() + 7_200_000);
  onTestFinished(() => later.mockRestore());
  const fresh = await start({ secret });
  kept.connect(fresh.address);
  await expect.poll(() => fresh.flags.get("switch")).toBe("off");
  await fresh.synced();
  await fresh.things.put("new", 1);
  sold.setOnline(true);
  sold.connect(fresh.address);
  await expect.poll(() => sold.core.node.cluster.standing).toBe("revoked");
  expect(sold.things.list()).toEqual([]);
});

test("seeds need a secret, and a warning names a removal that no store holds", async () => {
  const admin = await start({ secret: createSecret() });
  for (const options of [{ seeds: admin.address }, { secret: createSecret(), seeds: "" }])
    await expect(start(options)).rejects.toMatchObject({ code: "option_invalid" });
  const { id } = await start({ invite: admin.invite({ uses: 2 }) });
  await admin.remove(id);
  await admin.remove(id);
  expect(admin.warnings).toEqual(["removal_not_stored"]);
});

test.each([true, false])("equalAdmins: %s decides whether an admin can remove its inviter", async (equalAdmins) => {
  const founder = await start({ equalAdmins });
  const senior = await start({ equalAdmins, invite: founder.invite({ as: "admin" }) });
  const junior = await start({ equalAdmins, invite: senior.invite({ as: "admin" }) });
  await junior.synced();
  expect(
    await junior.remove(senior.id).then(
      () => true,
      () => false,
    ),
  ).toBe(equalAdmins);
});

test("close delivers a backlog, and deleted entries leave no records behind", async () => {
  const secret = createSecret();
  const server = await start({ secret });
  const job = await start({ secret, seeds: server.address });
  await job.synced();
  const { size } = job.core.node.registry;
  for (let at = 0; at < 200; at += 1) await job.things.put(`job ${at}`, 1).then(() => job.things.delete(`job ${at}`));
  expect(job.core.node.registry.size).toBe(size + 1);
  for (let at = 0; at < 100; at += 1) await job.things.put(`file ${at}`, "x".repeat(30_000));
  await job.close();
  expect(server.things.list()).toHaveLength(100);
});

test("both sides of a long list catch up after changes, additions and deletions on each", async () => {
  const secret = createSecret();
  const a = await start({ secret });
  const b = await start({ secret, seeds: a.address });
  const write = (node: Replica, from: number, length: number, value?: number) =>
    node.things.batch(
      Array.from({ length }, (_, at) => ({ type: value ? "put" : "delete", id: `${from + at}`, value })),
    );
  await Promise.all([write(a, 0, 4_000, 1), write(b, 0, 100, 1)]);
  await b.synced(100_000);
  b.setOnline(false);
  await Promise.all([write(a, 3_950, 100, 2), write(a, 0, 30), write(b, 90, 20, 3)]);
  b.setOnline(true);
  await expect.poll(() => b.core.node.registry.hashes.others === a.core.node.registry.hashes.others).toBe(true);
  expect(await b.synced()).toBe(true);
  expect(b.things.list()).toEqual(a.things.list());
  let seen = 0;
  b.things.subscribe(({ length }) => {
    seen = length;
  });
  for (const id of "xyz") await b.things.put(id, 1);
  expect(seen).toBe(4_020 + 110 + 3);
});

test("replicas that found a cluster with a later secret move into the fleet of a store that only dials", async () => {
  const [old, next] = [createSecret(), createSecret()];
  const [stored, newStore] = [memoryBackend(), memoryBackend()];
  const holder = await start({ secret: [next, old], store: stored });
  await holder.flags.put("before", "the outage");
  await holder.close();
  const early = await start({ secret: next, store: newStore });
  await early.flags.put("during", "the outage");
  await early.things.put("own", 1);
  const returned = await openNode({
    kinds,
    shared: { flags: z.string() },
    secret: next,
    store: stored,
    seeds: early.address,
  });
  closeAfterTest(returned);
  expect(await returned.synced()).toBe(true);
  expect(returned.things.get("own", early.id)).toBe(1);
  expect(returned.flags.list().map(({ id }) => id)).toEqual(["before", "during"]);
  expect(await early.synced()).toBe(true);
  await early.close();
  const again = await start({ secret: next, store: newStore });
  expect([again.id, again.core.node.cluster.id]).toEqual([early.id, returned.core.node.cluster.id]);
  expect(again.flags.list().map(({ id }) => id)).toEqual(["before", "during"]);
});

test("a seed that never answers delays only synced, which is false and names the seed", async () => {
  const sockets: Socket[] = [];
  const silent = createServer((socket) => void sockets.push(socket.on("error", () => undefined))).listen(
    0,
    "127.0.0.1",
  );
  await once(silent, "listening");
  onTestFinished(() => {
    silent.close();
    for (const socket of sockets) socket.destroy();
  });
  const node = await start({ secret: createSecret(), seeds: `127.0.0.1:${(silent.address() as AddressInfo).port}` });
  await vi.waitFor(
    async () => {
      expect(await node.synced(2_000)).toBe(false);
      expect(node.warnings).toEqual(["seed_silent"]);
    },
    { timeout: 60_000 },
  );
});

test("shared values tell their listeners what records tell theirs", async () => {
  const node = await start({ secret: createSecret() });
  const calls = [];
  for (const values of [node.things, node.flags] as const) {
    const seen: unknown[] = [];
    await values.put("a", "1");
    values.subscribe((all) => seen.push(all.map(({ id, value }) => `${id}=${value}`)));
    values.onChange(({ type, id, previous }) => seen.push({ type, id, previous }));
    await values.batch([
      { type: "put", id: "a", value: "2" },
      { type: "delete", id: "unknown" },
      { type: "delete", id: "a" },
    ]);
    const refused = values.batch([
      { type: "put", id: "b", value: "3" },
      { type: "put", id: "", value: "4" },
    ]);
    await expect(refused).rejects.toMatchObject({ code: "value_refused" });
    calls.push(seen);
  }
  expect(calls[0]).toHaveLength(5);
  expect(calls[1]).toEqual(calls[0]);
});

test("old deletions expire, and no value returns, even if an earlier secret has written it", async () => {
  const [old, next] = [createSecret(), createSecret()];
  const first = await start({ secret: old });
  await first.flags.put("old", "value");
  const second = await replace(first, { secret: [next, old] });
  await second.flags.delete("old");
  await second.flags.batch(Array.from({ length: 13_000 }, (_, at) => ({ type: "delete", id: `${at}` }) as const));
  await vi.waitFor(() => expect(second.core.node.registry.size).toBeLessThan(12_000), { timeout: 60_000 });
  expect(second.flags.list()).toEqual([]);
});

test("values that another admin has replaced do not stay", async () => {
  const first = await start({});
  const second = await start({ invite: first.invite({ as: "admin" }) });
  const fill = (value: string) =>
    Array.from({ length: 100 }, (_, at) => ({ type: "put", id: `${at}`, value }) as const);
  await first.flags.batch(fill("x".repeat(5_000)));
  await second.flags.until((items) => items.length === 100);
  await second.flags.batch(fill("done"));
  const held = () => JSON.stringify(first.core.node.registry.live("app.flags!")).length;
  await expect.poll(held, { timeout: 60_000 }).toBeLessThan(200_000);
  expect(first.flags.list().map(({ value }) => value)).toEqual(Array(100).fill("done"));
});

test("the last replica keeps the shared values in its store when it leaves", async () => {
  const options = { secret: createSecret(), store: memoryBackend() };
  const last = await start(options);
  await last.flags.put("switch", "on");
  expect(await last.leave()).toBe(false);
  expect((await start(options)).flags.get("switch")).toBe("on");
});

test("the values that another admin has deleted leave the writer's records", async () => {
  const producer = await start({});
  const worker = await start({ invite: producer.invite({ as: "admin" }) });
  const ids = Array.from({ length: 30 }, (_, at) => `job${at}`);
  await producer.flags.batch(ids.map((id) => ({ type: "put", id, value: "x".repeat(50_000) })));
  await worker.synced();
  await worker.flags.batch(ids.map((id) => ({ type: "delete", id })));
  await expect.poll(() => JSON.stringify([...producer.core.node.registry.all()]).length).toBeLessThan(1_000_000);
  await expect.poll(() => producer.flags.list()).toEqual([]);
});

test("an invited replica with a store starts while no other replica runs", async () => {
  const first = await start({ secret: createSecret() });
  const options = { invite: first.invite({ uses: 2 }), seeds: first.address, store: memoryBackend() };
  await first.flags.put("switch", "on");
  const invited = await start(options);
  await invited.synced();
  await invited.close();
  await first.close();
  const alone = await start(options);
  expect([await alone.synced(), alone.flags.get("switch")]).toEqual([true, "on"]);
});
