/**
 * Responses and events travel on different connections, so an event can overtake an older response. The dashboard must
 * end up with what the API reports. In each test, a peer goes down while a response is on its way.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { ServiceId } from "@arctic/core";
import { describeInBrowser, launchBrowser } from "@arctic/testkit/base/browser.ts";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import type { Browser, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from "vitest";

const PATIENT = { timeout: 30_000 };
/** The time that the page gets to handle an event or a response before the test goes on. */
const HANDLING_MS = 1_000;

describeInBrowser("the dashboard, if an event overtakes a response", () => {
  let office: Office;
  let browser: Browser;
  let page: Page;
  let serviceId: ServiceId;

  const target = () => office.cluster.at(1);
  const readTarget = () => office.client.getPeer(target().made.peer_id);
  const follow = (name: string) => page.getByRole("link", { name, exact: true }).first().click();

  /** Holds back the response to a request that `trigger` causes, until the target peer is down. */
  async function overtake(method: string, path: string, trigger: () => Promise<unknown>): Promise<void> {
    const held = Promise.withResolvers<() => Promise<void>>();
    let isHeld = false;
    await page.route(`**${path}`, async (route) => {
      const request = route.request();
      // The traffic chart polls a named peer.
      if (isHeld || request.method() !== method || "x-arctic-peer" in request.headers()) return route.fallback();
      isHeld = true;
      const response = await route.fetch({ maxRetries: 2 });
      held.resolve(() => route.fulfill({ response }));
    });
    await trigger();
    const release = await held.promise;
    await target().agent.agent.stop();
    await expect.poll(readTarget, PATIENT).toMatchObject({ is_down: true });
    await sleep(HANDLING_MS);
    await release();
    await sleep(HANDLING_MS);
  }

  async function expectReasonOfApi(): Promise<void> {
    const { reason } = await office.client.getService(serviceId);
    expect(reason).toContain("peer-1 is down");
    await expect.poll(() => page.locator(".reason").textContent(), PATIENT).toBe(reason);
  }

  beforeAll(async () => {
    browser = await launchBrowser();
  });
  beforeEach(async () => {
    office = await startOffice(2);
    serviceId = (await office.client.createService({ name: "web", target_peer_id: target().made.peer_id })).id;
    page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
    page.setDefaultTimeout(60_000);
    await page.goto((await office.client.createDashboardLink(false)).url);
    await follow("Services");
    await follow("web");
  });
  afterEach(async () => {
    await page.context().close();
    await office.remove();
  });
  afterAll(() => browser?.close());

  it("shows the new state of a service that it was reading", async () => {
    const edit = () => office.client.updateService(serviceId, { bandwidth_limit_mbps: 5 });
    await overtake("GET", `/v1/services/${serviceId}`, edit);
    await expectReasonOfApi();
  });

  it("shows the new state of a service in a list that it was reading", async () => {
    const returnToTab = () => page.evaluate(() => document.dispatchEvent(new Event("visibilitychange")));
    await overtake("GET", "/v1/services", returnToTab);
    await expectReasonOfApi();
  });

  it("shows the new state of a service that it was saving", async () => {
    await follow("Edit");
    await page.getByLabel("Limit for each direction").fill("5");
    await overtake("PUT", `/v1/services/${serviceId}`, () => page.getByRole("button", { name: "Save" }).click());
    await expectReasonOfApi();
  });

  it("shows when a peer was last seen, although it was reading the peers", async () => {
    await follow("peer-1");
    await overtake("GET", "/v1/peers", () => office.client.putRule("web", { from: ["all"], to: ["hq"] }));
    const lastSeen = await page.evaluate((at) => new Date(`${at}`).toLocaleString(), (await readTarget()).last_seen_at);
    await expect.poll(() => page.locator("dl").first().textContent(), PATIENT).toContain(`Last seen${lastSeen}`);
  });
});
