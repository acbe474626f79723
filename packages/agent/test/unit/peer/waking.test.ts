import type { ClusterNode, Effect } from "@arctic/core";
import { Driver, StoreError } from "@arctic/core/host";
import { newIdentity, recordOf } from "@arctic/testkit/agents/records.ts";
import { createMovedClock } from "@arctic/testkit/doubles/moved-clock.ts";
import { silentLog } from "@arctic/testkit/doubles/silent-log.ts";
import { expect, it } from "vitest";
import { createMemoryStore } from "../../helpers/doubles/memory-store.ts";
import { createMemoryNetwork } from "../../helpers/doubles/memory-transport.ts";

const HOUR_MS = 3_600_000;

/**
 * Creates a driver whose node has just been woken. The node requests a wake-up one second after each wake-up, or at
 * the time that the test chooses.
 */
function sleeper() {
  const clock = createMovedClock();
  const identity = newIdentity();
  const wokenAt: number[] = [];
  let wakeAt = clock.elapsedMs();
  let effects: Effect[] = [];
  let isDiskGone = false;
  const node: Pick<ClusterNode, "handle" | "wakeAt" | "registry"> = {
    handle(input) {
      if (input.type === "wake") {
        wokenAt.push(clock.elapsedMs());
        wakeAt = clock.elapsedMs() + 1000;
      }
      return { effects };
    },
    registry: { all: () => [] } as unknown as ClusterNode["registry"],
    get wakeAt() {
      return wakeAt;
    },
  };
  const driver = new Driver({
    self: identity.peerId,
    createNode: () => node as ClusterNode,
    store: {
      ...createMemoryStore(),
      write() {
        if (isDiskGone) throw new StoreError("failed", "the disk is gone");
      },
    },
    transport: createMemoryNetwork().transport("192.0.2.1:1"),
    clock,
    log: silentLog,
    onNotice: () => undefined,
  });
  driver.start();
  return {
    clock,
    driver,
    wokenAt,
    /** Feeds an input that makes the node request a wake-up in `inMs` milliseconds. */
    ask(inMs: number) {
      wakeAt = clock.elapsedMs() + inMs;
      driver.feed({ type: "sync" });
    },
    loseDisk(isGone: boolean) {
      isDiskGone = isGone;
      const records = [recordOf(identity, "app.note", "one", {})];
      effects = isGone ? [{ type: "persist", records, drop: [], book: [] }] : [];
    },
  };
}

it("inputs that postpone the next wake-up keep the timer, and the node wakes at the last requested time", () => {
  const { clock, wokenAt, ask } = sleeper();
  for (let count = 0; count < 50; count += 1) {
    clock.pass(10);
    ask(1000);
  }
  expect(clock.timersSet).toBe(1);
  clock.pass(999);
  expect(wokenAt).toEqual([0]);
  clock.pass(1);
  expect(wokenAt).toEqual([0, 1500]);
  expect(clock.timersSet).toBe(3);
});

it("an earlier wake-up replaces the timer", () => {
  const { clock, wokenAt, ask } = sleeper();
  ask(100);
  expect(clock.waiting).toBe(1);
  clock.pass(100);
  expect(wokenAt).toEqual([0, 100]);
  clock.pass(1000);
  expect(wokenAt).toEqual([0, 100, 1100]);
  expect(clock.waiting).toBe(1);
});

it.each([-HOUR_MS, HOUR_MS])("a wake-up comes on time if the wall clock is set by %i ms meanwhile", (byMs) => {
  const { clock, wokenAt, ask } = sleeper();
  ask(1700);
  clock.pass(300);
  clock.set(byMs);
  clock.pass(2600);
  expect(wokenAt).toEqual([0, 1700, 2700]);
});

it("wake-ups pause while the disk fails, and resume afterwards", () => {
  const { clock, wokenAt, ask, loseDisk } = sleeper();
  loseDisk(true);
  expect(() => ask(500)).toThrow(StoreError);
  loseDisk(false);
  clock.pass(7000);
  expect(wokenAt).toEqual([0, 5000, 6000, 7000]);
});

it("a stopped driver does not wake its node", () => {
  const { clock, driver, wokenAt } = sleeper();
  driver.stop();
  clock.pass(HOUR_MS);
  expect(wokenAt).toEqual([0]);
});
