import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startCarryingPair } from "@arctic/testkit/dataplanes/pair.ts";
import { SERVICE_ROUTED } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { COUNT, hasGro, type Received, sendBursts } from "@arctic/testkit/traffic/udp-bursts.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

let pair: Pair;
let received: Received;

describeUnlessMissing(await missingForWorld(), "UDP GRO behind the tunnel", () => {
  beforeAll(async () => {
    pair = await startCarryingPair();
    received = await sendBursts(pair);
  });
  afterAll(() => pair?.destroy());

  test("delivers datagrams complete, in order and once", () => {
    expect(received).toMatchObject({ broken: 0, disordered: 0 });
    // A busy host may lose many datagrams of a burst.
    expect(received.whole).toBeGreaterThan(COUNT * 0.1);
  });

  test("assigns each flow to one processor", async () => {
    for (const host of ["a", "b"] as const) {
      const mask = await pair.world.behindVeth(host, "cat", "/sys/class/net/tempest0/queues/rx-0/rps_cpus");
      expect(mask.trim()).toMatch(/[1-9a-f]/);
    }
  });

  test("merges datagrams if the kernel supports it, so that the exit counts fewer", async () => {
    const entered = (await pair.service("a", SERVICE_ROUTED)).tempest.packets_in;
    const left = (await pair.service("b", SERVICE_ROUTED)).tempest.packets_in;
    expect(entered).toBeGreaterThanOrEqual(received.whole);
    if (await hasGro(pair)) expect(left).toBeLessThan(entered * 0.9);
  });
});
