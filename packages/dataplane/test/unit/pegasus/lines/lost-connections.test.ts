import { expect, test } from "vitest";
import { type Options, simulate } from "./simulated-lines.ts";
import type { Line } from "./simulated-network.ts";

const SECOND = 1000;

/** Opens three connections, from ports 1 to 3. The second connection ends, and then the path fails. */
function afterLineDied(options: Options) {
  const line: Line = { roundTripMs: 40, mbit: 100, dead: [] };
  const world = simulate([line], options);
  const flows = [world.connect(), world.connect(), world.connect()];
  flows[1]?.near.reset("cancelled");
  world.time.run(SECOND);
  line.dead = [0, 1];
  return { ...world, line, flows };
}

test.each<[string, number, Options]>([
  ["half a minute", 30, {}],
  ["an hour, which ends the session at the exit", 3600, {}],
  ["half a minute, and opens its links on first use", 30, { otherPeers: 40 }],
  ["half a minute, and cannot dial", 30, { hidden: 1 }],
])("an entry that was off for %s learns of its lost connections", (_, offS, options) => {
  const { time, line, flows, aborted, rebootEntry } = afterLineDied(options);
  time.run(offS * SECOND);
  // The server has given up meanwhile, but the client does not know.
  flows[2]?.far.reset("cancelled");
  rebootEntry();
  time.run(20 * SECOND);
  line.dead = [];
  time.run(60 * SECOND);
  expect(aborted).toEqual({ atEntry: [1, 3], atExit: [] });
});

test("an exit that has lost its session learns of the connections", () => {
  const { time, line, exit, aborted } = afterLineDied({});
  exit.close("the host has lost its power");
  time.run(30 * SECOND);
  line.dead = [];
  time.run(60 * SECOND);
  expect(aborted.atExit).toEqual([1, 3]);
});

test("an outage that the session survives loses no connection, even if one was moved to another exit", () => {
  const { time, line, flows, aborted } = afterLineDied({});
  flows[0]?.near.reset("link_lost");
  time.run(120 * SECOND);
  line.dead = [];
  time.run(60 * SECOND);
  expect(aborted).toEqual({ atEntry: [], atExit: [] });
});

test("an entry that is back before the exit has noticed the dead link learns of its lost connections", () => {
  const { time, line, aborted, rebootEntry } = afterLineDied({});
  rebootEntry();
  time.run(SECOND);
  line.dead = [];
  time.run(60 * SECOND);
  expect(aborted).toEqual({ atEntry: [1, 3], atExit: [] });
});
