import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { TOUR, testPages } from "./support/pages.ts";

/** The page on operators reads a host's recovery token, which works only on that host. */
const PAGES = TOUR.filter(([name]) => name !== "operators");

describeUnlessMissing(await missingForWorld(), "the manual, through a branch behind NAT", () => {
  testPages(
    PAGES.map(([name]) => [name, "exit codes"]),
    {},
    "branch",
  );
});
