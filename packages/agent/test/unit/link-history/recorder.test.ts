import { existsSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import type { PeerId } from "@arctic/core";
import { createMovedClock } from "@arctic/testkit/doubles/moved-clock.ts";
import { silentLog } from "@arctic/testkit/doubles/silent-log.ts";
import * as fc from "fast-check";
import { afterAll, describe, expect, it } from "vitest";
import type { Reading } from "../../../src/monitoring/link-history/batcher.ts";
import { LinkRecorder } from "../../../src/monitoring/link-history/link-recorder.ts";
import { LinkStore, STORE_LIMITS } from "../../../src/monitoring/link-history/link-store.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../src/monitoring/link-history/measurements.ts";

const PEER = "peer_a" as PeerId;
const START = Date.parse("2027-03-01T00:00:00Z");
const TICK_MS = 5_000;
const folder = mkdtempSync(join(tmpdir(), "arctic-link-history-"));
let files = 0;

afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** A recorder on virtual time, with a real file. */
function createGateway() {
  files += 1;
  const path = join(folder, `${files}.sqlite`);
  const clock = createMovedClock(START);
  const limits = { ...STORE_LIMITS };
  let store = new LinkStore(path, silentLog, limits);
  let recorder = new LinkRecorder(store, clock, silentLog);
  const record = (reading: Partial<Reading> = {}) =>
    recorder.record([{ key: `peer:${PEER}`, isDown: false, ...reading }]);
  const query = (since = START) => recorder.query({ since, peerId: PEER, withPoints: true });
  return {
    path,
    clock,
    limits,
    record,
    query,
    link: (since = START) => query(since).links[0],
    run(ms: number, reading: Partial<Reading> = {}) {
      for (let passed = 0; passed < ms; passed += TICK_MS) {
        clock.pass(TICK_MS);
        record(reading);
      }
    },
    /** Replaces the recorder. A killed recorder does not write its pending data. */
    restart(how: "stopped" | "killed", between?: () => void) {
      if (how === "stopped") recorder.stop();
      store.close();
      between?.();
      store = new LinkStore(path, silentLog, limits);
      recorder = new LinkRecorder(store, clock, silentLog);
    },
    /** Lets time pass while the link's state is unknown. */
    runUnknown(ms: number) {
      for (let passed = 0; passed < ms; passed += TICK_MS) {
        clock.pass(TICK_MS);
        recorder.record([]);
      }
    },
    close: () => store.close(),
  };
}

interface Tick {
  start: number;
  isDown: boolean;
  rttMs: number;
  bytes: number;
  isMinuteOver: boolean;
}

/** Returns the ticks that the store has after a kill. It may lack the last minute, and quiet minutes before that. */
function survivorsOf(ticks: Tick[], stored: { up_seconds: number; down_seconds: number } | undefined) {
  const count = stored === undefined ? 0 : (stored.up_seconds + stored.down_seconds) / 5;
  const survivors = ticks.slice(0, count);
  const lost = ticks.slice(count).filter(({ isMinuteOver }) => isMinuteOver);
  expect(lost.length * TICK_MS).toBeLessThan(10 * MINUTE_MS);
  for (const tick of lost) {
    expect(tick.isDown).toBe(survivors.at(-1)?.isDown);
    expect(tick.bytes).toBeLessThan(1_000);
  }
  return survivors;
}

describe("the link history", () => {
  it("agrees with a list of all readings, whatever interrupts the recording", async () => {
    const phase = fc.record({
      before: fc.constantFrom("nothing", "nothing", "stopped", "killed", "stalled", "clock_set", "counters_reset"),
      isDown: fc.boolean(),
      ticks: fc.integer({ min: 1, max: 30 }),
      rttMs: fc.integer({ min: 1, max: 900 }),
      bytes: fc.oneof(fc.integer({ min: 1, max: 50 }), fc.integer({ min: 1, max: 1_000_000 })),
    });
    const property = fc.property(fc.array(phase, { minLength: 1, maxLength: 10 }), (phases) => {
      const gateway = createGateway();
      let ticks: Tick[] = [];
      // Each reset lowers the counter, which never climbs back to its earlier value.
      let counter = 1e15;
      let isAfterBreak = true;
      for (const [index, { before, isDown, rttMs, bytes, ticks: count }] of phases.entries()) {
        if (before === "stopped" || before === "killed") gateway.restart(before);
        if (before === "killed") ticks = survivorsOf(ticks, gateway.link());
        if (before === "stopped") for (const earlier of ticks) earlier.isMinuteOver = true;
        if (before === "stalled") gateway.clock.pass(45_000);
        if (before === "clock_set") gateway.clock.set(10 * MINUTE_MS);
        if (before === "counters_reset") counter = 1e14 - index * 1e12;
        isAfterBreak ||= before !== "nothing" && before !== "counters_reset";
        for (let tick = 0; tick < count; tick += 1) {
          const start = gateway.clock.now();
          const last = ticks.at(-1)?.start ?? start;
          if (isAfterBreak || Math.floor(start / MINUTE_MS) !== Math.floor(last / MINUTE_MS))
            for (const earlier of ticks) earlier.isMinuteOver = true;
          gateway.clock.pass(TICK_MS);
          counter += bytes;
          gateway.record({ isDown, rttMs, bytes: new Map([["service", [counter, 2 * counter]]]) });
          const counted = tick === 0 && before === "counters_reset" ? 0 : bytes;
          if (!isAfterBreak) ticks.push({ start, isDown, rttMs, bytes: counted, isMinuteOver: false });
          isAfterBreak = false;
        }
      }
      const link = gateway.link();
      gateway.close();
      if (ticks.length === 0) return void expect(link).toBeUndefined();

      const up = ticks.filter(({ isDown }) => !isDown);
      const down = ticks.filter(({ isDown }) => isDown);
      const isDownAt = (start: number) => down.some((tick) => tick.start === start);
      const bytes = ticks.reduce((sum, tick) => sum + tick.bytes, 0);
      expect(link).toMatchObject({
        up_seconds: 5 * up.length,
        down_seconds: 5 * down.length,
        gap_seconds: (gateway.clock.now() - START) / 1000 - 5 * ticks.length,
        worst_rtt_ms: up.length === 0 ? undefined : Math.max(...up.map(({ rttMs }) => rttMs)),
        bytes_sent: bytes || undefined,
        bytes_received: 2 * bytes || undefined,
      });
      expect(link?.outages.map(({ start }) => Date.parse(start))).toEqual(
        down.filter(({ start }) => !isDownAt(start - TICK_MS)).map(({ start }) => start),
      );
      expect(link?.outages.map(({ end }) => Date.parse(end))).toEqual(
        down.filter(({ start }) => !isDownAt(start + TICK_MS)).map(({ start }) => start + TICK_MS),
      );
      for (const point of link?.points ?? []) {
        const within = ticks.filter(({ start }) => start - (start % MINUTE_MS) === Date.parse(point.at));
        expect(point.up_seconds + point.down_seconds).toBe(5 * within.length);
        expect(point.sent_bps === undefined).toBe(within.every((tick) => tick.bytes === 0));
        expect(point.rtt_ms === undefined).toBe(within.every((tick) => tick.isDown));
      }
    });
    await fc.assert(property, { numRuns: 30 });
  });

  it("says whether the start and the end of an outage are known", () => {
    const gateway = createGateway();
    gateway.run(MINUTE_MS);
    gateway.run(MINUTE_MS, { isDown: true });
    gateway.restart("stopped");
    gateway.run(MINUTE_MS, { isDown: true });
    gateway.run(MINUTE_MS);
    gateway.run(3 * MINUTE_MS, { isDown: true });
    expect(gateway.link()?.outages).toMatchObject([
      { is_start_known: true, outcome: "unknown" },
      { is_start_known: false, outcome: "recovered" },
      { is_start_known: true, outcome: "ongoing" },
    ]);
    expect(gateway.link(START + 6 * MINUTE_MS)).toMatchObject({
      down_seconds: 60,
      outages: [{ start: "2027-03-01T00:04:00.000Z", is_start_known: true }],
    });
  });

  it.each([
    [10_000, { down_seconds: 70, gap_seconds: 0 }],
    [120_000, { down_seconds: 60, gap_seconds: 120 }],
  ])("adds an unknown state of %d ms to the following outage only if it is as short as a dial", (ms, expected) => {
    const gateway = createGateway();
    gateway.record();
    gateway.run(MINUTE_MS);
    gateway.runUnknown(ms);
    gateway.run(MINUTE_MS, { isDown: true });
    expect(gateway.link()).toMatchObject(expected);
  });

  it("does not count the return of a counter that could not be read as traffic", () => {
    const gateway = createGateway();
    for (const sent of [9_000_000, 9_000_100, 0, 0, 9_000_300, 9_000_400])
      gateway.run(TICK_MS, { bytes: new Map([["interface", [sent, 0]]]) });
    expect(gateway.link()?.bytes_sent).toBe(200);
  });

  it("measures the loss of each period, and not the loss since the connection opened", () => {
    const gateway = createGateway();
    const tcp = { rttMs: 30, sent: 100_000 };
    const packets = { delivered: 50_000, lost: 50_000 };
    gateway.record({ tcp, packets });
    for (let tick = 0; tick < 24; tick += 1) {
      const lost = tick < 12 ? 0 : 10;
      tcp.sent += 100;
      packets.delivered += 100 - lost;
      packets.lost += lost;
      gateway.run(TICK_MS, { tcp, packets, rttMs: 5 });
    }
    gateway.run(MINUTE_MS, { tcp, packets, rttMs: 5 });
    gateway.run(MINUTE_MS, { rttMs: 5, probeLoss: 0.2 });
    expect(gateway.link()?.points?.map(({ loss, rtt_ms }) => [loss, rtt_ms])).toEqual([
      [0, 30],
      [0.1, 30],
      [undefined, 5],
      [0.2, 5],
    ]);
  });

  it("replaces what it recorded for a time that repeats, because the clock was set back", () => {
    const gateway = createGateway();
    gateway.record();
    gateway.run(70 * MINUTE_MS, { rttMs: 10 });
    gateway.clock.set(-20 * MINUTE_MS);
    gateway.run(25 * MINUTE_MS, { isDown: true });
    expect(gateway.link()).toMatchObject({ up_seconds: 3_005, down_seconds: 1_495, outage_count: 1 });
    expect(gateway.link(START + 51 * MINUTE_MS)?.rtt_ms).toBeUndefined();
  });

  it.each([3_650 * DAY_MS, -START])("keeps its history if the clock is briefly wrong by %d ms", (wrongByMs) => {
    const gateway = createGateway();
    gateway.record();
    gateway.run(5 * MINUTE_MS, { rttMs: 10 });
    gateway.clock.set(wrongByMs);
    gateway.run(5 * MINUTE_MS, { isDown: true });
    gateway.clock.set(-wrongByMs);
    gateway.run(5 * MINUTE_MS, { rttMs: 10 });
    expect(gateway.link()).toMatchObject({ up_seconds: 595, down_seconds: 0, gap_seconds: 305, rtt_ms: 10 });
  });

  it("keeps 30 days, and deletes older data", () => {
    const gateway = createGateway();
    for (let hour = 0; hour < 32 * 24; hour += 1) {
      gateway.run(2 * TICK_MS, { rttMs: 10 });
      gateway.clock.pass(HOUR_MS - 2 * TICK_MS);
    }
    const { since, step_seconds, links } = gateway.query();
    expect([Date.parse(since), step_seconds]).toEqual([START + 2 * DAY_MS, 3_600]);
    expect(links).toMatchObject([{ up_seconds: 720 * 5, rtt_ms: 10, points: { length: 360 } }]);
    gateway.close();
    const database = new DatabaseSync(gateway.path);
    const oldest = database
      .prepare("SELECT min(minute) * 60000 AS bucket, (SELECT min(start) FROM span) AS span FROM bucket")
      .get();
    database.close();
    expect(Math.min(Number(oldest?.bucket), Number(oldest?.span))).toBeGreaterThan(START + DAY_MS);
  });

  it("drops its oldest hours to stay within its size", () => {
    const gateway = createGateway();
    gateway.limits.maxBytes = 80_000;
    for (let tick = 0; tick < 10 * 720; tick += 1) gateway.run(TICK_MS, { isDown: tick % 2 === 0 });
    const link = gateway.link();
    gateway.close();
    expect(statSync(gateway.path).size).toBeLessThan(100_000);
    expect(link?.gaps).toMatchObject([{ start: "2027-03-01T00:00:00.000Z" }]);
    expect(link?.gap_seconds).toBeGreaterThanOrEqual(3_600);
    expect(link?.outage_count).toBeGreaterThan(360);
    expect(link?.outages).toHaveLength(100);
  });

  it("leaves a gap while the disk is full, says why, and resumes", () => {
    const gateway = createGateway();
    gateway.record();
    gateway.run(MINUTE_MS);
    expect(gateway.query().recording_error).toBeUndefined();
    gateway.limits.minFreeBytes = Number.POSITIVE_INFINITY;
    gateway.run(3 * MINUTE_MS);
    expect(gateway.query()).toMatchObject({ recording_error: "the disk is full", links: [{ up_seconds: 60 }] });
    gateway.limits.minFreeBytes = 0;
    gateway.run(MINUTE_MS);
    expect(gateway.query()).toMatchObject({
      recording_error: undefined,
      links: [{ up_seconds: 120, down_seconds: 0, gap_seconds: 180 }],
    });
  });

  it("replaces a damaged file, and a deleted one", () => {
    const gateway = createGateway();
    gateway.run(2 * MINUTE_MS);
    gateway.restart("stopped", () => writeFileSync(gateway.path, "garbage".repeat(1000)));
    gateway.run(MINUTE_MS);
    expect(gateway.link()).toMatchObject({ up_seconds: 55, gap_seconds: 125 });
    expect(existsSync(`${gateway.path}.damaged`)).toBe(true);
    rmSync(gateway.path);
    gateway.run(MINUTE_MS);
    expect(gateway.link()).toMatchObject({ up_seconds: 60 });
  });

  it("leaves the file of a newer agent alone", () => {
    const gateway = createGateway();
    gateway.run(MINUTE_MS);
    gateway.restart("stopped", () => {
      const database = new DatabaseSync(gateway.path);
      database.exec("UPDATE schema_version SET version = 99");
      database.close();
    });
    gateway.run(2 * MINUTE_MS);
    expect(() => gateway.query()).toThrow(/schema version 99/);
  });
});

describe("an idle link", () => {
  it("is written every ten minutes, but an outage within a minute", () => {
    const gateway = createGateway();
    gateway.record();
    gateway.run(2 * MINUTE_MS);
    const writtenBytes = () => statSync(`${gateway.path}-wal`).size;
    const before = writtenBytes();
    gateway.run(8 * MINUTE_MS);
    expect(writtenBytes()).toBe(before);
    gateway.run(4 * MINUTE_MS);
    expect(writtenBytes()).toBeGreaterThan(before);
    gateway.run(MINUTE_MS + 2 * TICK_MS, { isDown: true });
    gateway.restart("killed");
    expect(gateway.link()).toMatchObject({ up_seconds: 14 * 60, down_seconds: 60 });
  });
});
