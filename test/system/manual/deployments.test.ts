import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { testPages } from "./support/pages.ts";

describeUnlessMissing(await missingForWorld(), "the manual's recipes for deployments, on fresh hosts", () => {
  testPages([["deployments", "exit codes"]], {}, "cloud");
});
