import { personIdOf } from "@arctic/core/internal";
import { describe, expect, it } from "vitest";
import {
  isDue,
  type LeaseHolder,
  mayRetryRefused,
  planLeases,
  renewalIntervalMs,
} from "../../../src/sign-in/people/leases.ts";

const LEASE_S = 12 * 3_600;
const START = Date.UTC(2027, 0, 1);
const ROUND_MS = 30_000;
const renewedAt = (now: number) => ({ refreshToken: "token", renewedAt: now, endsAt: now + LEASE_S * 1000 });

/** Plays a gateway's rounds, and checks in each round that nobody's published lease exceeds the true lease. */
function gatewayWith(count: number) {
  const ids = Array.from({ length: count }, (_, index) => personIdOf("https://example.com", String(index)));
  let holders: LeaseHolder[] = ids.map((id) => ({ id, until: undefined, renewal: renewedAt(START) }));
  const state = { now: START, common: 0, commonWrites: 0, personWrites: 0, mostPerRound: 0 };
  const run = (seconds: number, isRenewed: (id: string) => boolean) => {
    for (const end = state.now + seconds * 1000; state.now < end; state.now += ROUND_MS) {
      const due = holders.filter(
        ({ id, renewal }) => renewal && isDue(id, renewal, LEASE_S, state.now) && isRenewed(id),
      );
      holders = holders.map((one) => (due.includes(one) ? { ...one, renewal: renewedAt(state.now) } : one));
      const { common, untilById } = planLeases(holders, state.common, LEASE_S, state.now);
      state.mostPerRound = Math.max(state.mostPerRound, due.length);
      state.commonWrites += Number(common !== state.common);
      state.personWrites += holders.filter(({ id, until }) => until !== untilById.get(id)).length;
      state.common = common;
      holders = holders.map((one) => ({ ...one, until: untilById.get(one.id) }));
      if (holders.some(({ until = common, renewal }) => until * 1000 > (renewal?.endsAt ?? 0)))
        throw new Error("too long");
    }
  };
  return {
    ids,
    state,
    run,
    untils: () => holders.flatMap(({ id, until }) => (until === undefined ? [] : { id, until })),
  };
}

describe("renewals", () => {
  it("come often enough for a refusal to take effect within five minutes", () => {
    expect([20, 600, LEASE_S].map(renewalIntervalMs)).toEqual([5_000, 150_000, 270_000]);
  });

  it("spread out, advance the common lease in steps, and rewrite no person", () => {
    const { state, run } = gatewayWith(90);
    run(LEASE_S, () => true);
    expect(state).toMatchObject({ commonWrites: 8, personWrites: 0 });
    expect(state.mostPerRound).toBeLessThan(25);
  });

  it("that fail for one person give that person an own end, until they work again", () => {
    const { ids, run, untils } = gatewayWith(5);
    run(LEASE_S / 4, (id) => id !== ids[0]);
    expect(untils()).toEqual([{ id: ids[0], until: START / 1000 + LEASE_S }]);
    run(60, () => true);
    expect(untils()).toEqual([]);
  });

  it("that fail for everybody leave the leases until their end", () => {
    const { state, run } = gatewayWith(20);
    run(3_600, () => true);
    run(2 * LEASE_S, () => false);
    expect(state.common).toBeGreaterThanOrEqual(START / 1000 + 3_600 + LEASE_S - 300);
    expect(state.personWrites).toBe(0);
  });
});

describe("a published lease", () => {
  const held = START / 1000 + 600;
  const current = { id: "current", until: undefined, renewal: renewedAt(START) };

  it("keeps its end if the gateway has lost its tokens, or never had one", () => {
    const lost = { id: "lost", until: undefined, renewal: undefined };
    const fixed = { id: "fixed", until: undefined, renewal: { ...renewedAt(START), refreshToken: undefined } };
    const { untilById } = planLeases([current, lost, fixed], held, LEASE_S, START);
    expect(Object.fromEntries(untilById)).toEqual({ lost: held, fixed: START / 1000 + LEASE_S });
  });

  it("follows a delegation that shortens leases", () => {
    expect(planLeases([current], held, 60, START)).toEqual({ common: START / 1000 + 60, untilById: new Map() });
  });
});

it("ends a lease at its sign-in's maximum age, without shortening the common lease", () => {
  const now = 10_000_000;
  const holder = (id: string, signedInAt: number) => ({
    id,
    until: undefined,
    renewal: { refreshToken: "token", signedInAt, renewedAt: now, endsAt: now + 100_000 },
  });
  const plan = planLeases([holder("old", now - 990_000), holder("new", now)], 0, 100, now, 1_000);
  expect(plan).toEqual({ common: 10_100, untilById: new Map([["old", 10_010]]) });
});

it("retries a refused token soon at first, and then four times a day", () => {
  const refusal = { refreshToken: "token", renewedAt: START, endsAt: START };
  const times = [START];
  for (let now = START; now < START + 7 * 86_400_000; now += renewalIntervalMs(LEASE_S))
    if (now > START && mayRetryRefused(refusal, times.at(-1) ?? 0, now)) times.push(now);
  expect(times[1]).toBe(START + renewalIntervalMs(LEASE_S));
  expect(times.filter((time) => time >= START + 6 * 86_400_000)).toHaveLength(4);
  expect(times.length).toBeLessThan(45);
});
