import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { PeerId } from "@arctic/core";
import { clock } from "@arctic/host/internal";
import { type Backend, type ListenOptions, memoryBackend, openTeam, TeamError, type TeamOptions } from "@arctic/team";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import * as z from "zod";
import { sqliteBackend } from "../../../host/src/store/sqlite.ts";

const collections = {
  items: z.object({ name: z.string(), count: z.number().int().min(0) }),
  status: { schema: z.string(), writers: "author" },
  things: { schema: z.unknown(), maxBytes: 20_000, maxItems: 4 },
  settings: { schema: z.object({ limit: z.number() }), writers: "admins" },
} as const;

type Options = Omit<TeamOptions<typeof collections, number | ListenOptions>, "collections">;
const open = (options: Options = {}) => openTeam({ ...options, collections });
type Team = Awaited<ReturnType<typeof open>>;

const drill = { name: "Drill", count: 2 };

/** Waits until a function no longer throws. */
const until = (check: () => unknown) => vi.waitFor(check, { interval: 10, timeout: 60_000 });

describe("a team of three", () => {
  const folder = mkdtempSync(join(tmpdir(), "arctic-team-"));
  const store = (name: string) => join(folder, `${name}.db`);
  let anna: Team;
  let ben: Team;
  let carl: Team;

  beforeAll(async () => {
    anna = await open({ store: store("anna"), listen: 0, name: "Anna's laptop" });
    ben = await open({ store: store("ben"), invite: anna.invite(), name: "Ben's laptop" });
  });
  afterAll(async () => {
    await Promise.all([anna, ben, carl].map((team) => team?.close()));
    rmSync(folder, { recursive: true, force: true });
  });

  it("shares typed items, and reports each change", async () => {
    const seen: unknown[] = [];
    const stop = ben.items.subscribe(() => seen.push(ben.items.get("drill")));
    await anna.items.put("drill", drill);
    expect(anna.items.get("drill")).toEqual(drill);
    await until(() => expect(seen).toEqual([drill]));
    stop();
    expect(ben.items.list()).toEqual([{ id: "drill", value: drill, by: anna.me, at: expect.any(Date) }]);
    expect(ben.items.list()).toBe(ben.items.list());
  });

  it("lets every member change an item, and the latest change counts", async () => {
    await ben.items.put("drill", { name: "Drill", count: 1 });
    await until(() => expect(anna.items.get("drill")?.count).toBe(1));
    await anna.items.put("drill", { name: "Drill", count: 0 });
    await until(() => expect(ben.items.get("drill")?.count).toBe(0));
    await ben.items.delete("drill");
    await until(() => expect(anna.items.list()).toEqual([]));
    await anna.items.put("drill", drill);
    await until(() => expect(ben.items.get("drill")).toEqual(drill));
  });

  it("waits until connected devices have the same items", async () => {
    for (const count of [1, 2, 3, 4, 5]) {
      await anna.items.put("drill", { name: "Drill", count });
      expect(await ben.synced()).toBe(true);
      expect(ben.items.get("drill")?.count).toBe(count);
    }
    ben.setOnline(false);
    await Promise.all([ben.items.put("tap", drill), anna.items.put("rope", drill)]);
    expect(await ben.synced(100)).toBe(false);
    ben.setOnline(true);
    await ben.synced();
    expect(ben.items.list()).toEqual(anna.items.list());
    await Promise.all([anna.items.delete("tap"), anna.items.delete("rope"), anna.items.put("drill", drill)]);
    await anna.synced();
  });

  it("changes an item that another version of the application has changed before", async () => {
    const id = "hammer";
    for (const count of [1, 2]) {
      const body = { count, value: { title: "Hammer", stock: 5 } };
      ben.core.feed({ type: "write", kind: "app.items!", id: `${id}`, body });
    }
    await anna.synced();
    expect(anna.items.get(id)).toBeUndefined();
    await anna.items.put(id, drill);
    await until(() => expect(ben.items.get(id)).toEqual(drill));
    await anna.items.delete(id);
  });

  it("refuses a value that does not fit the schema, and says where", async () => {
    await expect(anna.items.put("saw", { name: "Saw", count: -1 })).rejects.toThrow(/items saw: count: /);
    expect(anna.items.get("saw")).toBeUndefined();
  });

  it("carries any JSON, up to the limits of its collection", async () => {
    const deep = Array.from({ length: 40 }).reduce<unknown>((inner) => ({ inner: [inner] }), 1.5);
    const values = {
      deep,
      fraction: 0.1,
      odd: JSON.parse('{"__proto__":1,"\\ud800":[null,false,-1e-7]}'),
      long: "x".repeat(15_000),
    };
    for (const [id, value] of Object.entries(values)) await anna.things.put(id, value);
    await until(() => expect(ben.things.list()).toHaveLength(4));
    for (const [id, value] of Object.entries(values)) expect(ben.things.get(id)).toEqual(value);
    await expect(anna.things.put("long", "x".repeat(25_000))).rejects.toThrow(
      /^things long: .* 20000 bytes .* maxBytes/,
    );
    await expect(anna.things.put("fifth", 5)).rejects.toThrow(
      /^things fifth: .* 4 of the collection's items.* maxItems/,
    );
    await anna.things.delete("long");
    await anna.things.put("fifth", 5);
    await anna.things.delete("fifth");
    await anna.things.put("long", values.long);
    await expect(anna.things.put("big", 5n)).rejects.toThrow("not JSON");
    expect(anna.things.get("long")).toBe(values.long);
  });

  it("keeps the items of each member apart if writers is author", async () => {
    await Promise.all([anna.status.put("now", "at work"), ben.status.put("now", "away")]);
    await until(() => expect(anna.status.list()).toHaveLength(2));
    expect([anna.status.get("now"), anna.status.get("now", ben.me)]).toEqual(["at work", "away"]);
  });

  it("lets only admins write if writers is admins", async () => {
    await anna.settings.put("drills", { limit: 5 });
    await until(() => expect(ben.settings.get("drills")).toEqual({ limit: 5 }));
    await expect(ben.settings.put("drills", { limit: 50 })).rejects.toThrow("only admins may change it");
  });

  it("does not let a member block changes to an item", async () => {
    const body = { count: Number.MAX_SAFE_INTEGER, value: { limit: 50, name: "Ben's", count: 50 } };
    for (const [name, id] of Object.entries({ settings: "drills", items: "saw" })) {
      ben.core.feed({ type: "write", kind: `app.${name}!`, id, body });
      await until(() => expect(anna.core.node.registry.get(`app.${name}!`, ben.device as PeerId, id)).toBeDefined());
    }
    await Promise.all([anna.settings.put("drills", { limit: 6 }), anna.items.put("saw", drill)]);
    await until(() => expect([ben.settings.get("drills"), ben.items.get("saw")]).toEqual([{ limit: 6 }, drill]));
    await anna.items.delete("saw");
  });

  it("shows the changes of a collection although a listener of another one throws", async () => {
    const uncaught: unknown[] = [];
    const queue = globalThis.queueMicrotask;
    vi.spyOn(globalThis, "queueMicrotask").mockImplementation((run) =>
      queue(() => {
        try {
          run();
        } catch (error) {
          uncaught.push(error);
        }
      }),
    );
    const error = new Error("a fault of the application");
    const stop = anna.items.subscribe(() => {
      throw error;
    });
    ben.setOnline(false);
    await Promise.all([ben.items.put("saw", drill), ben.things.put("saw", 1), ben.status.put("saw", "sharp")]);
    ben.setOnline(true);
    await until(() => expect([anna.things.get("saw"), anna.status.get("saw", ben.me)]).toEqual([1, "sharp"]));
    await anna.items.delete("saw");
    stop();
    expect(new Set(uncaught)).toEqual(new Set([error]));
    vi.restoreAllMocks();
  });

  it("gives a late joiner everything, by an invite that works once", async () => {
    const invite = anna.invite();
    carl = await open({ invite, name: "Carl's phone" });
    await until(() => expect(carl.items.get("drill")).toEqual(drill));
    await until(() =>
      expect(ben.members().map(({ name }) => name)).toEqual(["Anna's laptop", "Ben's laptop", "Carl's phone"]),
    );
    expect(() => carl.invite()).toThrow("only admins invite others");
    await expect(open({ invite: invite.slice(9) })).rejects.toThrow("not a complete invite");
    const used = { invite, store: store("dora") };
    await expect(open(used)).rejects.toMatchObject({ code: "not_admitted", reason: "used" });
    const dora = await open({ ...used, invite: anna.invite() });
    await until(() => expect(dora.items.get("drill")).toEqual(drill));
    await anna.remove(dora.me);
    await dora.close();
  });

  it("continues after a restart, also with what was written meanwhile", async () => {
    await ben.close();
    await anna.items.put("saw", { name: "Saw", count: 1 });
    ben = await open({ store: store("ben") });
    expect(ben.items.get("drill")).toEqual(drill);
    await until(() => expect(ben.items.get("saw")).toEqual({ name: "Saw", count: 1 }));
    await ben.items.put("saw", { name: "Saw", count: 2 });
    await until(() => expect(anna.items.get("saw")?.count).toBe(2));
    await expect(open({ store: store("ben") })).rejects.toThrow("is open already");
  });

  it("works offline, and sends its changes when it is online again", async () => {
    ben.setOnline(false);
    await until(() => expect(anna.members().map(({ isConnected }) => isConnected)).toEqual([true, false, true]));
    await Promise.all([ben.items.put("ladder", { name: "Ladder", count: 3 }), anna.items.put("saw", drill)]);
    // Wait long enough for any unwanted connection attempts to occur.
    await new Promise((resolve) => setTimeout(resolve, 1_500));
    expect([anna.items.get("ladder"), ben.items.get("saw")?.name]).toEqual([undefined, "Saw"]);
    ben.setOnline(true);
    await anna.items.until((items) => items.some(({ id }) => id === "ladder"));
    await ben.items.until((items) => items.some(({ value }) => value.name === "Drill" && value.count === 2));
    await Promise.all([anna.items.delete("ladder"), anna.items.put("saw", { name: "Saw", count: 2 })]);
  });

  it("lets a member bring another device, and remove it when it is lost", async () => {
    const phone = await open({ invite: ben.invite({ as: "device" }), name: "Ben's phone" });
    expect(phone.me).toBe(ben.me);
    await phone.status.put("now", "on the road");
    await until(() => expect(ben.status.get("now")).toBe("on the road"));
    await ben.remove(phone.device, "lost");
    await until(() => expect(phone.core.node.cluster.standing).toBe("revoked"));
    await expect(phone.status.put("now", "stolen")).rejects.toThrow("lost");
    expect(anna.status.get("now", ben.me)).toBe("on the road");
    await ben.status.put("now", "at home");
    await until(() => expect(anna.status.get("now", ben.me)).toBe("at home"));
    await phone.close();
  });

  it("lets an admin remove only those that it has let in, directly or through others", async () => {
    const dora = await open({ invite: anna.invite({ as: "admin" }) });
    const emil = await open({ invite: dora.invite() });
    await until(() => expect(dora.members().map(({ id }) => id)).toContain(carl.me));
    await expect(dora.remove(carl.me)).rejects.toThrow("only members that you invited");
    await dora.remove(emil.me);
    await until(() => expect(anna.members().map(({ id }) => id)).not.toContain(emil.me));
    await anna.remove(dora.me);
    await Promise.all([dora, emil].map((team) => team.close()));
  });

  it("removes a member with all devices, and keeps the shared items", async () => {
    await anna.remove(ben.me, "left the company");
    await expect(ben.items.put("drill", drill)).rejects.toThrow("left the company");
    await until(() => expect(carl.members().map(({ id }) => id)).toEqual([anna.me, carl.me]));
    // Ben's device keeps trying to connect, and holds different items.
    expect(await anna.synced(20_000)).toBe(true);
    expect(carl.items.get("saw")?.count).toBe(2);
  });

  it("lets a removed device return by a new invite, even if it was away when it was removed", async () => {
    for (const isAway of [false, true]) {
      await ben.close();
      if (isAway) await anna.remove(ben.me);
      ben = await open({ store: store("ben"), invite: anna.invite(), name: `Ben's laptop, away: ${isAway}` });
      await ben.items.put("saw", { name: "Saw", count: isAway ? 4 : 3 });
      await until(() =>
        expect(anna.items.list()).toMatchObject([{}, { value: { count: isAway ? 4 : 3 }, by: ben.me }]),
      );
    }
  });
});

describe("an invite", () => {
  let anna: Team;
  beforeAll(async () => {
    anna = await open({ listen: 0, name: "anna" });
  });
  afterAll(() => anna.close());
  const isRefused = (invite: string) =>
    expect(open({ invite })).rejects.toMatchObject({ name: "TeamError", code: "not_admitted", reason: "withdrawn" });

  it("can be removed while it is unused, and its maker stays", async () => {
    const used = anna.invite();
    const ben = await open({ invite: used, name: "ben" });
    const unused = [anna.invite(), ben.invite({ as: "device" })];
    for (const invite of unused) await until(() => anna.remove(invite));
    await Promise.all(unused.map(isRefused));
    for (const invite of unused) await anna.remove(invite);
    await expect(anna.remove(used)).rejects.toThrow("knows no such unused invite");
    await ben.items.put("drill", drill);
    expect(anna.members().map(({ name }) => name)).toEqual(["anna", "ben"]);
    await anna.remove(ben.me);
    await ben.close();
  });

  it.each([
    ["device", "device"],
    ["member", "me"],
  ] as const)("ends with the %s that made it, and those who joined before stay", async (_, what) => {
    const laptop = await open({ invite: anna.invite({ as: "admin" }), name: "laptop" });
    const phone = await open({ invite: laptop.invite({ as: "device" }), name: "phone" });
    const dora = await open({ invite: laptop.invite(), name: "dora" });
    const unused = (["device", "admin", "member"] as const).map((as) => laptop.invite({ as }));
    await until(() => expect(anna.core.node.registry.hashes).toEqual(laptop.core.node.registry.hashes));
    await anna.remove(laptop[what], "stolen");
    await Promise.all(unused.map(isRefused));
    const names = anna.members().flatMap(({ devices }) => devices.map(({ name }) => name));
    expect(names).toEqual(what === "device" ? ["anna", "phone", "dora"] : ["anna", "dora"]);
    await dora.items.put("drill", { name: what, count: 1 });
    await until(() => expect(anna.items.get("drill")?.name).toBe(what));
    await anna.remove(dora.me);
    if (what === "device") await anna.remove(laptop.me);
    await Promise.all([laptop, phone, dora].map((team) => team.close()));
  });
});

describe("a device whose opening failed", () => {
  const folder = mkdtempSync(join(tmpdir(), "arctic-team-failed-"));
  const store = (name: string) => join(folder, `${name}.db`);
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  it("joins by the same invite once a member can be reached", async () => {
    let anna = await open({ store: store("anna"), listen: 0 });
    const port = Number(anna.core.node.registry.live("peer")[0]?.body.addresses?.toString().split(":").at(-1));
    const ben = { store: store("ben"), invite: anna.invite() };
    await anna.close();
    // Speed up the clock, so that the ten-second wait takes one second.
    vi.spyOn(clock, "elapsedMs").mockImplementation(() => 10 * performance.now());
    await expect(open(ben)).rejects.toThrow("no member of the team can be reached");
    vi.restoreAllMocks();
    anna = await open({ store: store("anna"), listen: port });
    const joined = await open(ben);
    await joined.items.put("drill", drill);
    await until(() => expect(anna.items.get("drill")).toEqual(drill));
    expect(anna.members()).toHaveLength(2);
    await Promise.all([anna.close(), joined.close()]);
  });

  it("does not keep running in the background, and leaves its store as it was", async () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    const backend = memoryBackend();
    await expect(open({ store: backend, name: "x".repeat(10_000) })).rejects.toThrow(TeamError);
    expect(vi.getTimerCount()).toBe(0);
    expect([...(await backend.read()).keys()]).toEqual([]);
    vi.useRealTimers();
  });
});

describe("a device whose disk is full", () => {
  it("rejects changes that are not saved, and works again later", async () => {
    const folder = mkdtempSync(join(tmpdir(), "arctic-team-full-"));
    const path = join(folder, "anna.db");
    const disk = await sqliteBackend(path);
    let isFull = false;
    const write: Backend["write"] = (entries) =>
      isFull ? Promise.reject(new Error("database or disk is full")) : disk.write(entries);
    let anna = await open({ store: { ...disk, write } });
    await anna.items.put("drill", drill);
    isFull = true;
    const puts = await Promise.allSettled(["rope", "saw"].map((id) => anna.items.put(id, drill)));
    expect(puts.map(({ status }) => status)).toEqual(["rejected", "rejected"]);
    await expect(anna.items.put("saw", drill)).rejects.toThrow("disk is full");
    expect(anna.items.list().map(({ id }) => id)).toEqual(["drill"]);
    isFull = false;
    await vi.waitFor(() => anna.items.put("saw", drill), { timeout: 60_000 });
    await anna.close();
    anna = await open({ store: path });
    expect(anna.items.list().map(({ id }) => id)).toEqual(["drill", "saw"]);
    await anna.close();
    rmSync(folder, { recursive: true, force: true });
  });
});

describe("a device that was away for 40 days", () => {
  const folder = mkdtempSync(join(tmpdir(), "arctic-team-away-"));
  const store = (name: string) => join(folder, `${name}.db`);
  afterAll(() => {
    vi.restoreAllMocks();
    rmSync(folder, { recursive: true, force: true });
  });

  it("catches up, sends its changes, and does not restore deleted items", async () => {
    const anna = await open({ store: store("anna"), listen: 0 });
    let ben = await open({ store: store("ben"), invite: anna.invite() });
    for (const id of ["drill", "saw"]) await anna.items.put(id, drill);
    await until(() => expect(ben.items.list()).toHaveLength(2));
    await ben.items.put("kept by ben", drill);
    await until(() => expect(anna.items.list()).toHaveLength(3));
    await ben.close();

    await anna.items.delete("saw");
    const now = Date.now.bind(Date);
    vi.spyOn(Date, "now").mockImplementation(() => now() + 40 * 86_400_000);
    await anna.items.put("crane", drill);
    ben = await open({ store: store("ben") });
    await ben.items.put("whale", drill);
    const ids = ["crane", "drill", "kept by ben", "whale"];
    for (const team of [anna, ben]) await until(() => expect(team.items.list().map(({ id }) => id)).toEqual(ids));
    await Promise.all([anna, ben].map((team) => team.close()));
  });
});

describe("a connection of the application's own", () => {
  it("carries a team over a MessagePort", async () => {
    const { port1, port2 } = new MessageChannel();
    const anna = await open();
    anna.accept(port1);
    const ben = await open({ invite: anna.invite(), connection: port2 });
    const lists = ben.items[Symbol.asyncIterator]();
    expect((await lists.next()).value).toEqual([]);
    await anna.items.put("drill", drill);
    expect((await lists.next()).value).toMatchObject([{ id: "drill", value: drill }]);
    await Promise.all([anna.close(), ben.close()]);
    expect((await lists.next()).done).toBe(true);
  });

  it("takes the place of one that has ended, also after a restart", async () => {
    const folder = mkdtempSync(join(tmpdir(), "arctic-team-wire-"));
    const anna = await open();
    const wire = () => {
      const { port1, port2 } = new MessageChannel();
      anna.accept(port1);
      return port2;
    };
    const first = wire();
    const store = join(folder, "new folder", "ben.db");
    let ben = await open({ store, name: "ben", invite: anna.invite(), connection: first });
    const arrives = async (id: string) => {
      await anna.items.put(id, drill);
      await ben.items.until((items) => items.some((item) => item.id === id));
    };
    await arrives("one");
    first.close();
    ben.connect(wire());
    await arrives("two");
    await ben.close();
    ben = await open({ store, connection: wire() });
    await arrives("three");
    expect(anna.members().map(({ name }) => name)).toEqual(["", "ben"]);
    await Promise.all([anna.close(), ben.close()]);
    await expect(ben.items.until((items) => items.length === 4)).rejects.toThrow("closed");
    rmSync(folder, { recursive: true, force: true });
  });
});

describe("a member that is away for five minutes", () => {
  afterAll(() => void vi.useRealTimers());

  it("is redialled repeatedly, also by a device that has another connection", async () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"], shouldAdvanceTime: true });
    const anna = await open({ listen: { port: 0, host: "127.0.0.1" } });
    const { port } = new URL(`http://${anna.core.node.registry.live("peer")[0]?.body.addresses}`);
    const ben = await open({ invite: anna.invite() });
    const carl = await open({ invite: anna.invite() });
    await until(() => expect(carl.members()).toHaveLength(3));
    const { port1, port2 } = new MessageChannel();
    ben.accept(port1);
    carl.connect(port2);
    await until(() => expect(ben.members().map(({ isConnected }) => isConnected)).toEqual([true, true, true]));
    await anna.close();
    let dials = 0;
    const server = createServer((socket) => {
      dials += 1;
      socket.destroy();
    }).listen(Number(port), "127.0.0.1");
    for (let elapsedMs = 0; dials < 30 && elapsedMs < 5 * 60_000; elapsedMs += 250) {
      await vi.advanceTimersByTimeAsync(250);
      // Messages and sockets take real time.
      for (let turn = 0; turn < 5; turn += 1) await new Promise(setImmediate);
    }
    expect(ben.members().map(({ isConnected }) => isConnected)).toEqual([false, true, true]);
    // Two devices may dial in the last step.
    expect(dials).toBeGreaterThanOrEqual(30);
    vi.useRealTimers();
    server.close();
    await Promise.all([ben.close(), carl.close()]);
  });
});
