import { existsSync } from "node:fs";
import { type Browser, chromium } from "playwright-core";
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
