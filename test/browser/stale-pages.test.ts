import { describeInBrowser } from "@arctic/testkit/base/browser.ts";
import { expect, it } from "vitest";
import { drawHistory, findStalePages } from "./stale-pages.ts";

describeInBrowser("pages that stay open through changes and an outage", () => {
  it("show what a fresh load shows", async () => {
    expect(await findStalePages(drawHistory(1))).toEqual([]);
  });
});
