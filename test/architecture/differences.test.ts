import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { Observation } from "../system/failures/judge.ts";
import { KNOWN_DIFFERENCES } from "../system/failures/known.ts";
import { FAILURES, type Failure, type FailureName } from "../system/failures/matrix.ts";
import { verdictOf } from "../system/failures/verdict.ts";

test("the manual lists exactly the differences that the failure matrix accepts", () => {
  const page = readFileSync(new URL("../../docs/reference/routing.md", import.meta.url), "utf8");
  const table = page.split("\n\n").find((block) => block.startsWith("| when something fails")) ?? "";
  const rows = table.split("\n").slice(2);
  expect(rows.map((row) => row.split("|")[1]?.trim())).toEqual(KNOWN_DIFFERENCES.map(({ text }) => text));
});

type Side = readonly [outcome: string, seconds: number] | undefined;
const TIMEOUT = "timeout/unreachable";

test.each<[FailureName, string, Observation["observer"], Side, Side]>([
  ["client/power-loss", "idle with server keepalive", "server", [TIMEOUT, 17], undefined],
  ["client/power-loss", "idle with server keepalive", "server", [TIMEOUT, 17], [TIMEOUT, 33]],
  ["server/power-loss", "idle with slow keepalive", "client", [TIMEOUT, 15], undefined],
  ["server/power-loss", "sending", "client", [TIMEOUT, 18], ["reset", 5]],
  ["server/process-stops", "connecting", "client", ["refused", 2], ["opens, then fails", 2]],
  ["wan/reboot", "connecting", "orders", undefined, ["executed", 7]],
  ["wan/reboot", "requesting", "orders", undefined, ["executed twice", 7]],
  ["wan/outage", "idle", "client", ["works", 36], ["reset", 20]],
  ["entry/process-stops", "idle", "client", ["works", 23], ["reset", 0]],
  ["entry/reboot", "idle", "client", ["works", 23], ["reset when used", 23]],
  ["exit/reboot", "idle", "server", ["works", 23], undefined],
  ["exit/reboot", "receiving", "client", ["works", 23], ["closed", 9]],
  ["exit/reboot", "reconnecting", "client", ["works", 6], undefined],
])("no listed difference excuses %s, %s, %s: %j behind routers and %j", (name, state, observer, routers, arctic) => {
  const observed = (side: Side): Observation | undefined =>
    side && { state, observer, outcome: side[0], seconds: side[1] };
  const failure = FAILURES.find((one) => one.name === name) as Failure;
  const cell = { state, observer, routers: observed(routers), arctic: observed(arctic) };
  expect(verdictOf(failure, cell, 15).kind).toBe("fault");
});
