import { type Effect, type Notice, type PeerBookEntry, recordKey } from "@arctic/core";
import { StoreError } from "@arctic/core/host";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { newClusterId, newIdentity, recordOf } from "@arctic/testkit/agents/records.ts";
import { createMovedClock } from "@arctic/testkit/doubles/moved-clock.ts";
import { silentLog } from "@arctic/testkit/doubles/silent-log.ts";
import { expect, it } from "vitest";
import { EffectExecutor } from "../../../../core/src/host/effect-executor.ts";
import type { StoreChange } from "../../../src/storage/store/store.ts";
import { createMemoryStore } from "../../helpers/doubles/memory-store.ts";

const self = newIdentity();
const other = newIdentity();

/** An executor whose disk syncs on demand. It records events in order. */
function executorOnSlowDisk() {
  const told: string[] = [];
  const clock = createMovedClock();
  let failure: StoreError | undefined;
  let flushes = 0;
  const take = (verb: string, change: StoreChange) => {
    if (failure !== undefined) throw failure;
    const book = (change.book ?? []).flatMap(({ provenAddresses }) => provenAddresses);
    told.push(book.length === 0 ? verb : `${verb} with ${book.join(" ")}`);
  };
  let ending: { resolve: () => void; reject: (error: Error) => void } | undefined;
  const executor = new EffectExecutor({
    self: self.peerId,
    clock,
    log: silentLog,
    store: {
      ...createMemoryStore(),
      commit: (change) => take("committed", change),
      write: (change) => take("written", change),
      flush() {
        flushes += 1;
        return new Promise<void>((resolve, reject) => (ending = { resolve, reject }));
      },
    },
    transport: {
      start: () => undefined,
      dial: ({ dial }) => void told.push(`dialled ${dial}`),
      send: (_, text) => void told.push(`sent ${text}`),
      close: (link) => void told.push(`closed ${link}`),
      stop: () => undefined,
    },
    onNotice: (notice) => void told.push(`told ${notice.type}`),
    onFailure: (error) => void told.push(`failed: ${error.reason}`),
  });
  const happened = () => told.splice(0);
  const diskEnds = async (error?: Error) => {
    if (error === undefined) ending?.resolve();
    else ending?.reject(error);
    await new Promise((resolve) => setImmediate(resolve));
    return happened();
  };
  const fail = (next: StoreError) => (failure = next);
  return { executor, happened, diskEnds, clock, fail, flushes: () => flushes };
}

const persist = (owner: typeof self, ...book: PeerBookEntry[]): Effect => ({
  type: "persist",
  records: [recordOf(owner, "app.note", "one", {})],
  drop: [],
  book,
});
const entry = (of: typeof self, address: string): PeerBookEntry => ({
  peer: of.peerId,
  provenAddresses: [address],
  reachability: "idle",
});
const bookAlone = (of: typeof self, address: string): Effect => ({
  type: "persist",
  records: [],
  drop: [],
  book: [entry(of, address)],
});
const send = (text: string): Effect => ({ type: "send", link: "a link", text });
const notify = (notice: Notice): Effect => ({ type: "notify", notice });
const moved = notify({ type: "cluster_changed", clusterId: newClusterId() });

it("sends own records, and everything after them, only when they are on disk", async () => {
  const { executor, happened, diskEnds } = executorOnSlowDisk();
  executor.executeAsync([persist(self), send("own"), moved]);
  executor.executeAsync([send("later")]);
  executor.deliverNotices();
  expect(happened()).toEqual(["written"]);
  expect(await diskEnds()).toEqual(["sent own", "sent later", "told cluster_changed"]);
  executor.executeAsync([send("much later")]);
  expect(happened()).toEqual(["sent much later"]);
});

it("forwards received records at once, and reports them when they are on disk", async () => {
  const { executor, happened, diskEnds } = executorOnSlowDisk();
  executor.executeAsync([persist(other), send("received"), moved]);
  executor.deliverNotices();
  expect(happened()).toEqual(["written", "sent received"]);
  expect(await diskEnds()).toEqual(["told cluster_changed"]);
});

it("syncs again for changes that were written during a sync", async () => {
  const { executor, happened, diskEnds } = executorOnSlowDisk();
  executor.executeAsync([persist(self), send("one")]);
  executor.executeAsync([persist(self), send("two")]);
  expect(happened()).toEqual(["written", "written"]);
  expect(await diskEnds()).toEqual(["sent one"]);
  expect(await diskEnds()).toEqual(["sent two"]);
});

it("syncs an operator's change at once, and sends earlier messages first", async () => {
  const { executor, happened, diskEnds } = executorOnSlowDisk();
  executor.executeAsync([persist(self), send("one")]);
  executor.executeSync([persist(self), send("two"), moved]);
  executor.deliverNotices();
  expect(happened()).toEqual(["written", "committed", "sent one", "sent two", "told cluster_changed"]);
  expect(await diskEnds()).toEqual([]);
});

it("sends nothing that could not be stored, and reports the error to the caller", async () => {
  const { executor, happened, diskEnds } = executorOnSlowDisk();
  executor.executeAsync([persist(self), send("own")]);
  happened();
  expect(await diskEnds(new StoreError("failed", "the disk is gone"))).toEqual(["failed: failed"]);
  executor.clear();
  executor.executeAsync([send("again")]);
  expect(happened()).toEqual(["sent again"]);
});

it("syncs in the foreground if too many effects wait for the disk", () => {
  const { executor, happened } = executorOnSlowDisk();
  executor.executeAsync([persist(self)]);
  executor.executeAsync(Array.from({ length: 10_000 }, (_, index) => send(String(index))));
  expect(happened()).toEqual(["written"]);
  executor.executeAsync([send("one more")]);
  expect(happened().slice(0, 2)).toEqual(["committed", "sent 0"]);
});

it("defers peer book entries until the next write, and keeps a peer's newest entry", () => {
  const { executor, happened, clock, flushes } = executorOnSlowDisk();
  executor.executeAsync([bookAlone(self, "a:old"), bookAlone(other, "b:old"), send("at once")]);
  executor.executeAsync([bookAlone(self, "a:new")]);
  expect(happened()).toEqual(["sent at once"]);
  expect(flushes()).toBe(0);
  executor.executeAsync([persist(other, entry(other, "b:new"))]);
  expect(happened()).toEqual(["written with a:new b:new"]);
  executor.executeAsync([bookAlone(self, "a:newest")]);
  executor.executeSync([persist(self)]);
  expect(happened()).toEqual(["committed with a:newest"]);
  executor.executeAsync([persist(other)]);
  clock.pass(5000);
  expect(happened()).toEqual(["written"]);
});

it("writes the peer book a second after the first deferred entry", async () => {
  const { executor, happened, diskEnds, clock, flushes } = executorOnSlowDisk();
  executor.executeAsync([bookAlone(self, "a:1")]);
  clock.pass(600);
  executor.executeAsync([bookAlone(other, "b:1")]);
  clock.pass(399);
  expect(happened()).toEqual([]);
  clock.pass(1);
  expect(happened()).toEqual(["written with a:1 b:1"]);
  expect(flushes()).toBe(1);
  executor.executeAsync([moved]);
  executor.deliverNotices();
  expect(happened()).toEqual([]);
  expect(await diskEnds()).toEqual(["told cluster_changed"]);
  clock.pass(5000);
  expect(happened()).toEqual([]);
  executor.executeAsync([bookAlone(self, "a:2")]);
  clock.pass(600);
  executor.executeAsync([persist(other), bookAlone(self, "a:3")]);
  expect(happened()).toEqual(["written with a:2"]);
  clock.pass(999);
  expect(happened()).toEqual([]);
  clock.pass(1);
  expect(happened()).toEqual(["written with a:3"]);
});

it("writes a change at once if it has more than peer book entries", () => {
  const { executor, happened } = executorOnSlowDisk();
  const authority = createAuthority();
  const license = authority.issue();
  authority.remove();
  for (const more of [{ drop: [recordKey(recordOf(other, "app.note", "one", {}))] }, { license }, { flags: {} }]) {
    executor.executeAsync([{ ...bookAlone(self, "a:1"), ...more } as Effect]);
    expect(happened()).toEqual(["written with a:1"]);
  }
});

it("writes deferred peer book entries once when it stops", () => {
  const idle = executorOnSlowDisk();
  idle.executor.stop();
  expect(idle.happened()).toEqual([]);
  const { executor, happened, clock } = executorOnSlowDisk();
  executor.executeAsync([bookAlone(self, "a:1")]);
  executor.stop();
  expect(happened()).toEqual(["written with a:1"]);
  clock.pass(5000);
  expect(happened()).toEqual([]);
});

it("drops deferred peer book entries when the store is cleared", () => {
  const { executor, happened, clock } = executorOnSlowDisk();
  executor.executeAsync([bookAlone(self, "a:1")]);
  executor.clear();
  clock.pass(5000);
  expect(happened()).toEqual([]);
  executor.executeAsync([persist(other)]);
  expect(happened()).toEqual(["written"]);
});

it("reports a failed write of the peer book, except while it stops", () => {
  const { executor, happened, clock, fail } = executorOnSlowDisk();
  executor.executeAsync([bookAlone(self, "a:1")]);
  fail(new StoreError("full", "there is no space on the disk"));
  clock.pass(1000);
  expect(happened()).toEqual(["failed: full"]);
  executor.executeAsync([bookAlone(self, "a:2")]);
  executor.stop();
  expect(happened()).toEqual([]);
});
