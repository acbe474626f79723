import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describeInBrowser, launchBrowser } from "@arctic/testkit/base/browser.ts";
import { expect, it, onTestFinished } from "vitest";
import { playTasks } from "./scenario.ts";

describeInBrowser("the React example, in a real browser", () => {
  it("keeps typed text in order, in two tabs, over a reload and for a second person", async () => {
    const folder = mkdtempSync(join(tmpdir(), "arctic-react-"));
    const browser = await launchBrowser();
    onTestFinished(async () => {
      await browser.close();
      rmSync(folder, { recursive: true, force: true });
    });
    await expect(playTasks(browser, join(import.meta.dirname, "main.ts"), folder)).resolves.toBeUndefined();
  }, 300_000);
});
