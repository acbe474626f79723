import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { describe } from "vitest";
import { testFromFirstPage } from "./support/from-first-page.ts";
import { TOUR } from "./support/pages.ts";

describeUnlessMissing(await missingForWorld(), "the manual, on the cluster of its first page", () => {
  describe("the tour", () => testFromFirstPage(TOUR.slice(1).map(([name]) => name)));
  describe("names", () => testFromFirstPage(["names"]));
});
