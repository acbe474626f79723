import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pino } from "pino";
import { expect, onTestFinished, test } from "vitest";
import type { FlowQuery } from "../../../src/monitoring/traffic/contract.ts";
import { FlowFile } from "../../../src/monitoring/traffic/flow-file.ts";
import type { StoredFlow } from "../../../src/monitoring/traffic/flow-tracker.ts";
import { packed, storedFlow } from "./flows.ts";

function newFile(limitBytes = 16e6): { file: FlowFile; path: string } {
  const folder = mkdtempSync(join(tmpdir(), "arctic-flows-"));
  const path = join(folder, "flows.db");
  const file = new FlowFile(path, limitBytes, pino({ level: "silent" }));
  onTestFinished(() => {
    file.close();
    rmSync(folder, { recursive: true });
  });
  return { file, path };
}

function batch(scannedAt: number, ended: readonly StoredFlow[], open: readonly StoredFlow[] = []) {
  return { scannedAt, ended, open, closedKeys: [], hasAllOpen: false };
}

test.each<[Partial<FlowQuery>, number[]]>([
  [{}, [4, 3, 2, 1]],
  [{ destinations: ["10.2.0.9"] }, [4, 1]],
  [{ destinations: ["203.0.113.0/24"] }, [2]],
  [{ destinations: ["0.0.0.0/0"] }, [4, 2, 1]],
  [{ sources: ["::/0"] }, [3]],
  [{ sources: ["fd00:0:0:1::/64"] }, []],
  [{ traffic: [{ protocol: 1 }] }, [3]],
  [{ traffic: [{ protocol: 17, ports: { first: 50, last: 60 } }, { protocol: 47 }] }, [2]],
  [{ sides: ["exit"] }, [2]],
  [{ since: 2_001 }, [4]],
  [{ until: 2 }, [2, 1]],
  [{ limit: 2 }, [4, 3]],
])("the search %j finds the flows that began at %j", async (query, starts) => {
  const { file } = newFile();
  const forwarded = { destination: packed("10.2.0.10"), dialled: packed("203.0.113.1") };
  const ipv6 = { source: packed("fd00::1"), destination: packed("fd00::2"), dialled: packed("fd00::2") };
  const ended = [
    storedFlow({ startedAt: 3, protocol: 58, ...ipv6 }),
    storedFlow({ startedAt: 1 }),
    storedFlow({ startedAt: 2, protocol: 17, port: 53, side: "exit", ...forwarded }),
  ];
  await file.write(batch(5_000, ended, [storedFlow({ key: 2 ** 53 - 1, startedAt: 4, endedAt: undefined })]), 0);
  const found = await file.search({ limit: 10, ...query }, true, 5_000);
  expect(found.flows.map(({ started_at }) => started_at)).toEqual(starts);
  expect(found.has_more).toBe(query.limit === 2);
});

test("a full log drops the oldest flows, keeps the open ones, and says from when on it is complete", async () => {
  const { file } = newFile(2e6);
  await file.write(batch(1, [], [storedFlow({ startedAt: 0, endedAt: undefined })]), 0);
  const flows = Array.from({ length: 60_000 }, (_, at) => storedFlow({ startedAt: at + 1, endedAt: at + 1 }));
  await file.write(batch(60_001, flows), 0);
  file.close();
  const { complete_since = 0, size_bytes } = await file.search({ limit: 1 }, true, 60_001);
  expect(size_bytes).toBeLessThan(2e6);
  expect(complete_since).toBeGreaterThan(1);
  const oldest = await file.search({ until: complete_since, limit: 10 }, true, 60_001);
  expect(oldest.flows.map(({ started_at }) => started_at)).toEqual([complete_since, 0]);
});

test("a damaged file stops the recording until it is deleted", async () => {
  const { file, path } = newFile();
  writeFileSync(path, "not a database".repeat(1_000));
  file.resume(1_000);
  await file.write(batch(2_000, [storedFlow(), storedFlow()]), 0);
  const failing = { state: "failing", problem: expect.stringContaining("delete the file"), dropped: 2 };
  expect(await file.search({ limit: 10 }, true, 2_000)).toMatchObject(failing);
  rmSync(path);
  await file.write(batch(3_000, [storedFlow()]), 0);
  expect(await file.search({ limit: 10 }, true, 3_000)).toMatchObject({ state: "on", flows: [{}], dropped: 2 });
});

test("overload and the time since the log was switched off are gaps", async () => {
  const { file } = newFile();
  expect(await file.search({ limit: 10 }, false, 500)).toMatchObject({ state: "off", size_bytes: 0, gaps: [] });
  file.resume(1_000);
  await file.write(batch(2_000, [], [storedFlow({ endedAt: undefined })]), 3);
  await file.write(batch(3_000, []), 4);
  expect(await file.search({ limit: 10 }, false, 9_000)).toMatchObject({
    flows: [{ ended_at: 3_000 }],
    gaps: [
      { from: 1_000, to: 3_000, reason: "overload", dropped: 7 },
      { from: 3_000, to: 9_000, reason: "off" },
    ],
  });
});

test("an invalid address is refused, and is not a failure of the file", async () => {
  const { file } = newFile();
  await expect(file.search({ sources: ["hq"], limit: 1 }, true, 0)).rejects.toThrow("neither an address nor a CIDR");
  expect(file.problem).toBeUndefined();
});
