import { describe, expect, test } from "vitest";
import { isWorthCollecting, QuietTime, staysWarm } from "../../../src/base/linux/memory-return.ts";
import type { WorkerCounts } from "../../../src/pegasus/metrics/worker-counts.ts";
import { NO_TOTALS, totalOf, totalsAfterDeath, type WorkerTotals } from "../../../src/pegasus/metrics/worker-totals.ts";
import { flowsAtMost } from "../../../src/pegasus/shares/descriptors.ts";
import { workerCommand, workerPathFrom } from "../../../src/pegasus/workers/worker-command.ts";

describe("a worker", () => {
  test("starts in the inner namespace, and can gain no rights", () => {
    expect(workerCommand("/node", "/x/worker.ts", "/proc/1/fd/3").args).toEqual([
      "--no-new-privs",
      "nsenter",
      "--net=/proc/1/fd/3",
      "/node",
      "--conditions=arctic-source",
      "--no-warnings",
      "/x/worker.ts",
    ]);
  });

  test("is started without the flags for sources if it is bundled", () => {
    expect(workerCommand("/node", "/x/pegasus-worker.js", undefined)).toEqual({
      command: "setpriv",
      args: ["--no-new-privs", "/node", "/x/pegasus-worker.js"],
      hasInnerNamespace: false,
    });
  });

  test("is found next to its parent, in the source tree and in the bundle", () => {
    expect(workerPathFrom("file:///x/src/pegasus/workers/worker-command.ts")).toBe("/x/src/pegasus/workers/worker.ts");
    expect(workerPathFrom("file:///x/dist/main.js")).toBe("/x/dist/pegasus-worker.js");
  });
});

test("a worker can hold as many flows as its hard limit of descriptors, minus those that it needs itself", () => {
  const limits = (hard: string) =>
    `Limit                     Soft Limit           Hard Limit           Units\nMax processes             1024                 1024                 processes\nMax open files            1024                 ${hard}                files\n`;
  expect(flowsAtMost(limits("65536"))).toBe(65_280);
  expect(flowsAtMost(limits("100"))).toBe(0);
  expect(flowsAtMost(limits("unlimited"))).toBe(2 ** 30);
});

test("a worker collects garbage if it has grown or most of its flows have ended, and not again and again", () => {
  const size = (megabytes: number, flows: number) => ({ residentBytes: megabytes * 2 ** 20, flows });
  const start = size(60, 0);
  expect(isWorthCollecting(size(300, 0), start, start.residentBytes)).toBe(true);
  expect(isWorthCollecting(size(150, 10), size(150, 10_000), start.residentBytes)).toBe(true);
  expect(isWorthCollecting(size(155, 9000), size(150, 10_000), start.residentBytes)).toBe(false);
  expect(isWorthCollecting(size(90, 0), size(90, 0), start.residentBytes)).toBe(false);
});

test("a worker stays warm through a pause of minutes, unless it has grown much", () => {
  const megabytes = 2 ** 20;
  expect(staysWarm(40 * megabytes, 300_000)).toBe(true);
  expect(staysWarm(40 * megabytes, 900_000)).toBe(false);
  expect(staysWarm(200 * megabytes, 20_000)).toBe(false);
});

test("a quiet process that always grows again collects ever more rarely, but soon after a load", () => {
  const quiet = new QuietTime();
  const collectedAt = [] as number[];
  const loadAt = 200;
  for (let check = 1; check <= 210; check += 1) {
    quiet.note(check !== loadAt);
    if (!quiet.isLongEnough) continue;
    collectedAt.push(check);
    quiet.noteCollection();
  }
  expect(collectedAt).toEqual([1, 5, 21, 85, 149, loadAt + 4, loadAt + 8]);
});

describe("counts", () => {
  const counts = (bytesIn: number, flowsOpen: number, at = 1): WorkerCounts => ({
    services: [
      {
        serviceId: "svc_1",
        role: "entry",
        flowsOpen,
        flowsTotal: 2,
        flowsRefused: 1,
        bytesIn,
        bytesOut: 5,
        connects: { connected: 2, refused: 1 },
        lastRefusal: { at, text: `no ${at}` },
      },
    ],
    links: [{ peerId: "peer_1", open: 2 }],
    servedLinks: [],
    excessClients: [],
    unmatched: { flows: 3 },
  });

  test("of all workers are summed, with the latest refusal", () => {
    const total = totalOf([
      { ...NO_TOTALS, latest: counts(10, 1, 2) },
      { ...NO_TOTALS, latest: counts(20, 2, 1) },
    ]);
    expect(total.services).toEqual([
      {
        serviceId: "svc_1",
        role: "entry",
        flowsOpen: 3,
        flowsTotal: 4,
        flowsRefused: 2,
        bytesIn: 30,
        bytesOut: 10,
        connects: { connected: 4, refused: 2 },
        lastRefusal: "no 2",
      },
    ]);
    expect(total.links).toEqual([{ peerId: "peer_1", open: 4 }]);
    expect(total.unmatched).toEqual({ flows: 6 });
  });

  test("of a worker that died remain, except its open flows", () => {
    let totals: WorkerTotals = { ...NO_TOTALS, latest: counts(10, 1) };
    for (let death = 0; death < 3; death++) totals = { ...totalsAfterDeath(totals), latest: counts(1, 1) };
    const total = totalOf([totals]);
    expect(total.services[0]).toMatchObject({
      flowsOpen: 1,
      flowsTotal: 8,
      bytesIn: 13,
      connects: { connected: 8, refused: 4 },
    });
    expect(total.links).toEqual([{ peerId: "peer_1", open: 2 }]);
  });
});
