import { expect, it } from "vitest";
import { type MaxAge, TunnelCounters } from "../../../src/paths/activity/tunnel-counters.ts";
import { vxlanName } from "../../../src/plan/desired/names.ts";

const PEER = "peer_01CX5ZZKBKACTAV9WEVGEMMVR1";

/** Returns a function that asks a cache how often it has read a namespace with this many interfaces. */
function readCountWith(interfaces: number): (maxAge: MaxAge, nowMs: number) => number | undefined {
  let reads = 0;
  const counters = new TunnelCounters(() => {
    reads += 1;
    const packetsOut = reads;
    return {
      size: interfaces,
      get: (name: string) => (name === vxlanName(PEER) ? { packetsOut } : undefined),
    } as never;
  });
  return (maxAge, nowMs) => counters.get(PEER, maxAge, nowMs)?.packetsOut;
}

it.each([
  { interfaces: 4, maxAge: { perInterfaceMs: 5 }, limitMs: 20 },
  { interfaces: 4, maxAge: { perInterfaceMs: 5, leastMs: 150 }, limitMs: 150 },
  { interfaces: 100, maxAge: { perInterfaceMs: 5, leastMs: 150 }, limitMs: 500 },
])("the counters of $interfaces interfaces are cached for $limitMs ms", ({ interfaces, maxAge, limitMs }) => {
  const readCount = readCountWith(interfaces);
  expect([0, limitMs, limitMs + 1].map((nowMs) => readCount(maxAge, nowMs))).toEqual([1, 1, 2]);
});

it("each call's own limit decides whether the cached counters are too old", () => {
  const readCount = readCountWith(4);
  expect(readCount({ perInterfaceMs: 5 }, 0)).toBe(1);
  expect(readCount({ perInterfaceMs: 0.25 }, 2)).toBe(2);
  expect(readCount({ perInterfaceMs: 5 }, 22)).toBe(2);
});
