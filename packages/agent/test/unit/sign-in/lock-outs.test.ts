import { expect, it } from "vitest";
import { lockOutFaults } from "../../../src/sign-in/people/lock-outs.ts";
import type { Roster } from "../../../src/sign-in/people/roster.ts";

const NOW = 1_800_000_000_000;
const HOUR_MS = 3_600_000;

it.each([
  [2, 3, 1, []],
  [3, 10, 1, ["many_refused"]],
  [3, 10, 25, []],
  [10, 500, 1, []],
  [20, 500, 1, ["many_refused"]],
])("%i of %i people who were refused %i hours ago cause the warnings %j", (refused, all, hours, causes) => {
  const renewedAt = NOW - hours * HOUR_MS;
  const people = Array.from({ length: all }, (_, at) => {
    const endsAt = at < refused ? renewedAt : NOW + HOUR_MS;
    return { id: String(at), devices: [{}], until: endsAt / 1000, refreshToken: "token", renewedAt, endsAt };
  });
  const byId = new Map(people.map((person) => [person.id, person]));
  const roster = { entryById: byId, common: 0 } as unknown as Roster;
  expect(lockOutFaults(roster, byId, new Set(), NOW).map(({ facts }) => facts.cause)).toEqual(causes);
  expect(lockOutFaults(roster, byId, new Set(byId.keys()), NOW)).toEqual([]);
});
