import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { describeInBrowser, launchBrowser } from "@arctic/testkit/base/browser.ts";
import type { Browser, BrowserContext, Page, Request } from "playwright-core";
import { afterAll, beforeAll, expect, it } from "vitest";

const TABS = 10;
const PATIENT = { timeout: 90_000 };

describeInBrowser("ten tabs of the dashboard in one browser", () => {
  let cluster: TestCluster;
  let browser: Browser;
  let context: BrowserContext;
  const streams = new Set<Request>();
  let renames = 0;

  /** The tabs that hold an event stream. */
  const holders = () => [...streams].map((stream) => stream.frame().page()).filter((page) => !page.isClosed());
  const onlyHolder = async (): Promise<Page> => {
    let found: Page[] = [];
    const count = () => {
      found = holders();
      return found.length;
    };
    await expect.poll(count, PATIENT).toBe(1);
    return found[0] as Page;
  };
  const rename = async (): Promise<string> => {
    const { client, made } = cluster.at(0);
    renames += 1;
    return (await client.updatePeer(made.peer_id, { name: `site-${renames}` })).name;
  };
  const expectLive = async (pages: readonly Page[]) => {
    const name = await rename();
    for (const page of pages) await page.getByRole("link", { name, exact: true }).waitFor();
  };
  const setHidden = (page: Page, isHidden: boolean) =>
    page.evaluate((value) => {
      Object.defineProperty(document, "hidden", { value, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    }, isHidden);

  beforeAll(async () => {
    [cluster, browser] = await Promise.all([startLoopbackCluster(1), launchBrowser()]);
    context = await browser.newContext({ ignoreHTTPSErrors: true });
    context.setDefaultTimeout(PATIENT.timeout);
    context.on("request", (request) => request.url().endsWith("/v1/events") && streams.add(request));
    context.on("requestfailed", (request) => streams.delete(request));
    context.on("requestfinished", (request) => streams.delete(request));
  });
  afterAll(async () => {
    await browser?.close();
    await cluster?.remove();
  });

  it("all follow the cluster over one stream, even if all are visible", async () => {
    const { url } = await cluster.at(0).client.createDashboardLink(false);
    for (let tab = 0; tab < TABS; tab += 1) {
      const page = await context.newPage();
      await page.goto(tab === 0 ? url : new URL(url).origin);
      await page.getByRole("link", { name: "Peers", exact: true }).click();
    }
    await expectLive(context.pages());
    await onlyHolder();
  }, 300_000);

  it("go on after the tab with the stream is closed", async () => {
    await (await onlyHolder()).close();
    await onlyHolder();
    await expectLive(context.pages());
  }, 300_000);

  it("go on while the tab with the stream is frozen without notice, which catches up afterwards", async () => {
    const frozen = await onlyHolder();
    const devtools = await context.newCDPSession(frozen);
    await devtools.send("Debugger.enable");
    await Promise.all([
      new Promise((paused) => devtools.once("Debugger.paused", paused)),
      devtools.send("Debugger.pause"),
    ]);
    await expect.poll(() => holders().some((page) => page !== frozen), PATIENT).toBe(true);
    await expectLive(context.pages().filter((page) => page !== frozen));
    await devtools.detach();
    await expectLive(context.pages());
    await onlyHolder();
  }, 300_000);

  it("hold no stream while they are hidden, and catch up when they are shown", async () => {
    for (const page of context.pages()) await setHidden(page, true);
    await expect.poll(() => holders().length, PATIENT).toBe(0);
    const name = await rename();
    const shown = context.pages()[0] as Page;
    await setHidden(shown, false);
    await shown.getByRole("link", { name, exact: true }).waitFor();
  }, 300_000);
});
