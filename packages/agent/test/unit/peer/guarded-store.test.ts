import { recordKey, type SignedRecord, versionAt } from "@arctic/core";
import { StoreError } from "@arctic/core/host";
import { metadataOf, newIdentity, recordOf } from "@arctic/testkit/agents/records.ts";
import { silentLog } from "@arctic/testkit/doubles/silent-log.ts";
import { describe, expect, it } from "vitest";
import type { Clock } from "../../../src/base/host/clock.ts";
import { createMeters } from "../../../src/monitoring/metrics/meters.ts";
import { GuardedStore } from "../../../src/storage/store/guarded-store.ts";
import type { Store } from "../../../src/storage/store/store.ts";
import { createMemoryStore } from "../../helpers/doubles/memory-store.ts";

/** A disk with space for `room` changes. The reserve takes the space of one change and can be released. */
function smallDisk(room: number) {
  const memory = createMemoryStore();
  let free = room;
  let isReserved = false;
  let timers: (() => void)[] = [];
  const take = () => {
    if (free <= 0) throw new StoreError("full", "there is no space on the disk");
    free -= 1;
  };
  const store: Store = {
    ...memory,
    commit(change) {
      take();
      memory.commit(change);
    },
    write(change) {
      take();
      memory.write(change);
    },
    probe() {
      if (free <= 0) throw new StoreError("full", "there is no space on the disk");
    },
  };
  const reserve = {
    fill() {
      if (isReserved) return;
      take();
      isReserved = true;
    },
    release() {
      if (isReserved) free += 1;
      isReserved = false;
    },
  };
  const clock: Clock = {
    now: () => 0,
    elapsedMs: () => 0,
    after(_, callback) {
      timers.push(callback);
      return () => {
        timers = timers.filter((other) => other !== callback);
      };
    },
    every: () => () => undefined,
  };
  const own = newIdentity();
  const metadata = metadataOf(own);
  const stored = { ...memory.load(), metadata };
  const guarded = new GuardedStore({ store, reserve, clock, log: silentLog, meters: createMeters(), stored });
  const fire = () => {
    const due = timers;
    timers = [];
    for (const timer of due) timer();
  };
  const stranger = newIdentity();
  const record = (who: "own" | "foreign", id: string): SignedRecord =>
    recordOf(who === "own" ? own : stranger, "app.note", id, {}, versionAt(Date.now()));
  const idsOnDisk = () =>
    memory
      .load()
      .records.map(({ id }) => id)
      .sort();
  return { guarded, record, idsOnDisk, fire, give: (more: number) => (free += more) };
}

describe("the guarded store", () => {
  it("stores the change that finds no space in the reserve, and refuses writes from then on", () => {
    const { guarded, record, idsOnDisk } = smallDisk(2);
    guarded.commit({ records: [record("own", "a")] });
    expect(guarded.refusal).toBeUndefined();
    guarded.commit({ records: [record("own", "b")] });
    expect(idsOnDisk()).toEqual(["a", "b"]);
    expect(guarded.refusal?.reason).toBe("full");
  });

  it("keeps what it received in memory while there is no space, and stores it all once there is", () => {
    const { guarded, record, idsOnDisk, fire, give } = smallDisk(1);
    guarded.write({ records: [record("foreign", "a")] });
    guarded.write({ records: [record("foreign", "b")], drop: [] });
    expect(idsOnDisk()).toEqual([]);
    fire();
    expect(guarded.refusal?.reason).toBe("full");
    give(2);
    fire();
    expect(idsOnDisk()).toEqual(["a", "b"]);
    expect(guarded.refusal).toBeUndefined();
  });

  it("stores the peer's own records at once or throws", () => {
    const { guarded, record, idsOnDisk } = smallDisk(1);
    guarded.write({ records: [record("foreign", "a")] });
    guarded.commit({ records: [record("own", "b")] });
    expect(idsOnDisk()).toEqual(["b"]);
    expect(() => guarded.commit({ records: [record("own", "c")] })).toThrow(StoreError);
    expect(() => guarded.commit({ flags: { hasLeft: true } })).toThrow(StoreError);
  });

  it("keeps the node's own writes and flags in memory once the reserve is used up", () => {
    const { guarded, record, idsOnDisk, fire, give } = smallDisk(0);
    guarded.write({ records: [record("own", "renewed")], flags: { erasedUntil: 1 } });
    expect(idsOnDisk()).toEqual([]);
    give(2);
    fire();
    expect(idsOnDisk()).toEqual(["renewed"]);
    expect(guarded.load().flags).toEqual({ erasedUntil: 1 });
  });

  it("refuses writes at the start if the reserve does not fit, and recovers by itself", () => {
    const { guarded, fire, give } = smallDisk(0);
    expect(guarded.refusal?.reason).toBe("full");
    give(2);
    fire();
    expect(guarded.refusal).toBeUndefined();
  });

  it("stores the latest of each key, and nothing that was dropped meanwhile", () => {
    const { guarded, record, idsOnDisk, fire, give } = smallDisk(1);
    const a = record("foreign", "a");
    const b = record("foreign", "b");
    guarded.write({ records: [a, b] });
    guarded.write({ drop: [recordKey(a)] });
    guarded.write({ records: [record("foreign", "c")] });
    give(3);
    fire();
    expect(idsOnDisk()).toEqual(["b", "c"]);
  });
});
