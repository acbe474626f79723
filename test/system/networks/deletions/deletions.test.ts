import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, test } from "vitest";
import { compareDeletions } from "./compare.ts";
import { SITUATIONS } from "./situations.ts";

describeUnlessMissing(await missingForWorld(), "deletions under running flows, beside plain NAT routers", () => {
  test("each flow goes on as between routers, and none leaves with its private source", async () => {
    expect(await compareDeletions()).toEqual(SITUATIONS.map(({ name }) => ({ name, differences: [] })));
  }, 600_000);
});
