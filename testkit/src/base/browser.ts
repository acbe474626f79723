import { existsSync } from "node:fs";
import { type Browser, type CDPSession, chromium, type Page } from "playwright-core";
import { describeUnlessMissing } from "./needs.ts";

/** The path of Debian's package chromium. */
export const CHROMIUM = "/usr/bin/chromium";

/** Returns why no browser can run here, or `undefined` if a browser can run. */
export function missingBrowser(): string | undefined {
  return existsSync(CHROMIUM) ? undefined : `there is no ${CHROMIUM}: install Debian's package chromium`;
}

/** A suite that needs a real browser. */
export function describeInBrowser(name: string, body: () => void): void {
  describeUnlessMissing(missingBrowser(), name, body);
}

/** Starts a headless browser. The caller closes it. */
export function launchBrowser(executablePath: string = CHROMIUM): Promise<Browser> {
  // As root, for example in a container, Chromium starts only without its sandbox. It loads only the test's own pages.
  return chromium.launch({
    executablePath,
    headless: true,
    args: ["--no-sandbox", "--allow-loopback-in-peer-connection", "--disable-gpu", "--no-proxy-server"],
  });
}

/** The internals of Playwright that lead to its own DevTools session with a page. */
interface PageInternals {
  readonly _connection: { toImpl(page: Page): { delegate: { _mainFrameSession: { _client: CDPSession } } } };
}

/**
 * Hides a tab and freezes it, as Chromium does to save power. Resolves, after the page's event `freeze`, to a function
 * that resumes the tab.
 */
export async function freezeTab(tab: Page): Promise<() => Promise<void>> {
  // Playwright emulates the focus, which prevents freezing. Only the session that began the emulation can end it.
  const devTools = (tab as unknown as PageInternals)._connection.toImpl(tab).delegate._mainFrameSession._client;
  await devTools.send("Emulation.setFocusEmulationEnabled", { enabled: false });
  await tab.evaluate(() => document.addEventListener("freeze", () => console.debug("frozen"), { once: true }));
  await Promise.all([
    tab.waitForEvent("console", (line) => line.text() === "frozen"),
    devTools.send("Page.setWebLifecycleState", { state: "frozen" }),
  ]);
  return async () => void (await devTools.send("Page.setWebLifecycleState", { state: "active" }));
}
