import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { TOUR, testPages } from "./support/pages.ts";

describeUnlessMissing(await missingForWorld(), "the manual, through a branch behind NAT", () => {
  testPages(
    TOUR.map(([name]) => [name, "exit codes"]),
    {},
    "branch",
  );
});
