import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, test } from "vitest";
import { playHistories } from "./run.ts";

/**
 * This seed's history has two metered gateways that fail over, sites with the same addresses, internet access and a
 * flow log.
 */
const SEED = 37;

describeUnlessMissing(await missingForWorld(), "networks and rules beside plain routers", () => {
  test("after each step of a history, probes see what they see between fresh routers", async () => {
    const results = await playHistories([SEED], { jobs: 1, settleLimitMs: 60_000 });
    expect(results).toEqual([{ seed: SEED, report: [] }]);
  }, 400_000);
});
