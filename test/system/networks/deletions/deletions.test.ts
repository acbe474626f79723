import { expect, test } from "vitest";
import { missingForWorld } from "../../../../packages/dataplane/test/system/support/world.ts";
import { describeUnlessMissing } from "../../../support/needs.ts";
import { compareDeletions } from "./compare.ts";
import { SITUATIONS } from "./situations.ts";

describeUnlessMissing(await missingForWorld(), "deletions under running flows, beside plain NAT routers", () => {
  test("each flow goes on as between routers, and none leaves with its private source", async () => {
    expect(await compareDeletions()).toEqual(SITUATIONS.map(({ name }) => ({ name, differences: [] })));
  }, 600_000);
});
