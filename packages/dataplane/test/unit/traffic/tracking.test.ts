import { expect, test } from "vitest";
import { FlowLines } from "../../../src/monitoring/traffic/flow-lines.ts";
import { FlowTracker, MAX_ENDED_FLOWS } from "../../../src/monitoring/traffic/flow-tracker.ts";
import { topReport } from "../../../src/monitoring/traffic/top.ts";
import type { UserFlow } from "../../../src/monitoring/traffic/user-flow.ts";
import { packed, storedFlow, userFlow } from "./flows.ts";

const TIMEOUTS = { timeWaitS: 120, closeS: 10 };
const CLOSED = { tcpState: 7, remainingS: 116 };
const newTracker = () => new FlowTracker({ recordedUntil: undefined, open: [] });

function scan(tracker: FlowTracker, now: number, ...flows: readonly UserFlow[]) {
  tracker.beginScan(now, TIMEOUTS);
  for (const flow of flows) tracker.seen(flow, now);
  tracker.endScan();
  return tracker.takeChanges("new");
}

test("a connection ends once, at the time of its close", () => {
  const tracker = newTracker();
  const closed = userFlow(1, { startedAt: 1_000, ...CLOSED });
  expect(scan(tracker, 10_000, userFlow(1, { startedAt: 1_000 })).open).toHaveLength(1);
  expect(scan(tracker, 20_000, closed, closed)).toMatchObject({ ended: [{ endedAt: 16_500 }], closedKeys: [1] });
  expect(scan(tracker, 30_000, closed).ended).toEqual([]);
  tracker.destroyed(closed, 35_000);
  expect(scan(tracker, 40_000).ended).toEqual([]);
});

test("a scan that still lists a destroyed flow does not bring it back", () => {
  const tracker = newTracker();
  const flow = userFlow(1, { startedAt: 1_000 });
  tracker.beginScan(10_000, TIMEOUTS);
  tracker.destroyed(flow, 10_001);
  tracker.seen(flow, 10_002);
  tracker.endScan();
  expect(tracker.takeChanges("all")).toMatchObject({ open: [], ended: [{ key: 1 }] });
  expect(scan(tracker, 20_000).ended).toEqual([]);
});

test("after a restart, the flows that the last run has not recorded end, and no others", () => {
  const open = [1, 2, 3].map((key) => storedFlow({ key, endedAt: undefined }));
  const tracker = new FlowTracker({ recordedUntil: 5_000, open });
  const changes = scan(
    tracker,
    20_000,
    userFlow(1, { startedAt: 1_000 }),
    userFlow(2, { startedAt: 1_000, ...CLOSED }),
    userFlow(4, { startedAt: 1_000, ...CLOSED }),
    userFlow(5, { startedAt: 6_000, ...CLOSED }),
  );
  expect(changes.ended.map(({ key, endedAt }) => [key, endedAt])).toEqual([
    [2, 16_500],
    [5, 16_500],
    [3, 5_000],
  ]);
  expect(changes).toMatchObject({ open: [], closedKeys: [2, 3] });
});

test("the flows beyond the limit of one batch are counted", () => {
  const tracker = newTracker();
  const flow = userFlow(1, { startedAt: 1_000 });
  for (let count = 0; count < MAX_ENDED_FLOWS + 3; count += 1) tracker.destroyed(flow, 2_000);
  expect(tracker.takeChanges("new").dropped).toBe(3);
});

test("top counts only the bytes within the measurement", () => {
  const byKey = (...flows: UserFlow[]) => new Map(flows.map((flow) => [flow.key, flow]));
  const before = byKey(userFlow(1, { startedAt: 1, bytesSent: 5_000 }), userFlow(2, { startedAt: 1, bytesSent: 9 }));
  const after = byKey(
    userFlow(1, { startedAt: 1, bytesSent: 5_100 }),
    userFlow(2, { startedAt: 1, bytesSent: 9 }),
    userFlow(3, { startedAt: 1_500, bytesReceived: 700, source: packed("fd00::1"), protocol: 58 }),
    userFlow(4, { startedAt: 1, bytesSent: 1e9 }),
    userFlow(5, { startedAt: 2_001, bytesSent: 1e9 }),
    userFlow(6, { hasCounters: false }),
  );
  const report = topReport({ from: 1_000, to: 2_000, durationMs: 1_000, before, after, isComplete: true }, 1);
  expect(report).toMatchObject({ clients: [{ address: "fd00::1" }], uncounted_flows: 1 });
  expect(report.totals).toEqual([{ side: "entry", bytes_sent: 100, bytes_received: 700, flows: 2 }]);
  expect(report.ports).toEqual([{ side: "entry", protocol: 58, bytes_sent: 0, bytes_received: 700, flows: 1 }]);
});

test("each line of Pegasus cancels one line of conntrack", () => {
  const written: object[] = [];
  const lines = new FlowLines((fields) => written.push(fields));
  const proxied = { source: "10.1.0.5:40000", destination: "10.2.0.9:443", reset: "refused" };
  lines.addProxied(proxied);
  lines.addProxied(proxied);
  for (let count = 0; count < 3; count += 1) lines.addTracked(storedFlow(), undefined);
  expect(written).toMatchObject([proxied, proxied, { source: proxied.source, bytes_in: 100, duration_ms: 1_000 }]);
});
