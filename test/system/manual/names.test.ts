import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { testPages } from "./support/pages.ts";

describeUnlessMissing(await missingForWorld(), "the manual's page on names, on fresh hosts", () => {
  testPages(
    [
      ["connect-two-sites", "exit codes"],
      ["names", "output"],
    ],
    {},
    "nat",
  );
});
