/** A person's browser on the laptop, at a gateway's sign-in page. */
import { readFileSync } from "node:fs";
import { CHROMIUM, launchBrowser } from "@arctic/testkit/base/browser.ts";
import type { Browser, Page } from "playwright-core";
import { expect, vi } from "vitest";
import type { Sites } from "./sites.ts";

export class StaffBrowser {
  readonly page: Page;
  readonly #browser: Browser;
  /** The address, the headers and the body of each request. */
  readonly #requests: Promise<string>[] = [];
  readonly #errors: string[] = [];
  readonly #privateKeys: string[] = [];

  private constructor(browser: Browser, page: Page) {
    this.#browser = browser;
    this.page = page;
    page.setDefaultTimeout(60_000);
    page.on("request", (request) => {
      const headers = request.allHeaders().catch(() => request.headers());
      this.#requests.push(headers.then((all) => [request.url(), JSON.stringify(all), request.postData()].join("\n")));
    });
    page.on("pageerror", (error) => this.#errors.push(String(error)));
    page.on("console", (message) => {
      if (message.text().includes("Content Security Policy")) this.#errors.push(message.text());
    });
  }

  static async open(sites: Sites): Promise<StaffBrowser> {
    const browser = await launchBrowser(await sites.programOn("laptop", CHROMIUM));
    return new StaffBrowser(browser, await browser.newPage({ ignoreHTTPSErrors: true }));
  }

  /** Signs in without an earlier session, and waits until the page shows this text. */
  async signIn(url: string, account: string, expected: string): Promise<void> {
    const { page } = this;
    await page.context().clearCookies();
    // Chromium aborts its requests when it notices that a tunnel has come up.
    await vi.waitFor(() => page.goto(url), { timeout: 60_000, interval: 1_000 });
    await page.getByRole("link", { name: "Sign in" }).click();
    await page.getByLabel("Account").fill(account);
    await page.keyboard.press("Enter");
    await this.sees(expected);
  }

  async sees(text: string): Promise<void> {
    await expect.poll(() => this.page.locator("body").textContent()).toContain(text);
  }

  press(name: string): Promise<void> {
    return this.page.getByRole("button", { name, exact: true }).click();
  }

  /** Downloads the file that the page offers, and closes that view. */
  async download(): Promise<{ readonly name: string; readonly text: string }> {
    const { page } = this;
    const started = page.waitForEvent("download");
    await page.getByRole("button", { name: "Download" }).click();
    const download = await started;
    const text = readFileSync(await download.path(), "utf8");
    const key = /^PrivateKey = (.{44})$/m.exec(text)?.[1];
    if (key === undefined) throw new Error(`the file has no private key:\n${text}`);
    this.#privateKeys.push(key);
    await this.press("I have set it up");
    return { name: download.suggestedFilename(), text };
  }

  /** Asserts that no private key was sent or stored in any common encoding, and that no script has failed. */
  async expectNoLeaks(): Promise<void> {
    const requests = (await Promise.all(this.#requests)).join("\n");
    expect(requests).toContain('"public_key"');
    expect(this.#privateKeys).not.toEqual([]);
    const stored = JSON.stringify(await this.page.context().storageState());
    for (const key of this.#privateKeys) {
      const bytes = Buffer.from(key, "base64");
      for (const form of [key, encodeURIComponent(key), bytes.toString("base64url"), bytes.toString("hex")])
        expect(requests + stored).not.toContain(form);
    }
    expect(this.#errors).toEqual([]);
  }

  close(): Promise<void> {
    return this.#browser.close();
  }
}
