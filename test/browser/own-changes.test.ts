/**
 * The dashboard reports a conflict only if somebody else has made a change that the page has not shown. Here the lists
 * arrive late, as they do over a slow WAN path, and the user acts as soon as the page allows.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { createDeviceKeys } from "@arctic/client/internal";
import { describeInBrowser, launchBrowser } from "@arctic/testkit/base/browser.ts";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import type { Browser, Page, Route } from "playwright-core";
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from "vitest";

const LISTS = /\/v1\/(devices|networks|services|access\/rules|access\/device-defaults)$/;
const LIST_DELAY_MS = 700;

/**
 * Asks the agent at once, and delays its response. The agent may close an idle connection just as it is reused. A
 * browser then repeats the request, whereas Playwright must be told to. `maxRetries` covers only that reset.
 */
async function answerLate(route: Route): Promise<void> {
  const response = await route.fetch({ maxRetries: 2 });
  await sleep(LIST_DELAY_MS);
  await route.fulfill({ response });
}

describeInBrowser("the dashboard, if its lists arrive late", () => {
  let office: Office;
  let client: Office["client"];
  let browser: Browser;
  let page: Page;

  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const follow = (name: string) => page.getByRole("link", { name, exact: true }).first().click();
  const row = (name: string) => page.getByRole("row", { name: new RegExp(`^${name} `) });

  /** Presses a button that sends a change, and expects the agent to accept the change. */
  async function expectAccepted(click: () => Promise<void>): Promise<void> {
    const [response] = await Promise.all([
      page.waitForResponse(
        (response) =>
          ["PUT", "DELETE"].includes(response.request().method()) || response.url().endsWith("/v1/access/changes"),
      ),
      click(),
    ]);
    expect(response.ok(), `${response.url()} answered ${response.status()}`).toBe(true);
  }

  const confirm = (name: string) =>
    expectAccepted(() => page.getByRole("dialog").getByRole("button", { name }).click());

  async function editAndSave(name: string, field: string, value: string): Promise<void> {
    await row(name).getByRole("link", { name: "Edit" }).click();
    await page.locator(`input[name="${field}"]`).fill(value);
    await press("Review");
    await expectAccepted(() => press("Save"));
  }

  beforeAll(async () => {
    [office, browser] = await Promise.all([startOffice(2), launchBrowser()]);
    client = office.client;
  });
  beforeEach(async () => {
    const context = await browser.newContext({ ignoreHTTPSErrors: true });
    context.setDefaultTimeout(60_000);
    page = await context.newPage();
    await page.route(LISTS, (route) => answerLate(route));
    await page.goto((await client.createDashboardLink(false)).url);
  });
  afterEach(async () => {
    await page.unrouteAll({ behavior: "ignoreErrors" });
    await page.context().close();
  });
  afterAll(async () => {
    await browser?.close();
    await office?.remove();
  });

  it("deletes a device to which it has just given a new key", async () => {
    const { peer_id } = office.cluster.at(0).made;
    await client.putDevice("phone", { peer_id, groups: [], public_key: createDeviceKeys().public_key });
    await follow("Devices");
    await follow("phone");
    await press("New key");
    await confirm("New key");
    await press("Delete");
    await confirm("Delete");
    await page.getByText("There are no devices yet").waitFor();
  });

  it("edits a rule twice, and keeps both changes", async () => {
    await client.putRule("web", { from: ["all"], to: ["hq"], ports: ["tcp/80"] });
    await follow("Access");
    await editAndSave("web", "Ports", "tcp/443");
    await editAndSave("web", "To", "all");
    expect(await client.allRules()).toMatchObject([{ to: ["all"], ports: ["tcp/443"] }]);
  });

  it("deletes a network that it has just edited", async () => {
    await client.putNetwork("lab", { cidr: "10.2.0.0/24", peer_ids: [office.cluster.at(0).made.peer_id] });
    await follow("Access");
    await editAndSave("lab", "Groups", "labs");
    await row("lab").getByRole("button", { name: "Delete" }).click();
    await confirm("Delete");
    expect(await client.allNetworks()).toMatchObject([{ name: "hq" }]);
  });

  it("rolls back a colleague's change as soon as the history shows it", async () => {
    await client.putDeviceDefaults({ mtu: 1380 });
    await follow("History");
    await client.putDeviceDefaults({ mtu: 1400 });
    await page
      .getByRole("row", { name: /1380 → 1400/ })
      .getByRole("button", { name: "Roll back" })
      .click();
    expect(await page.getByRole("dialog").getByRole("heading").textContent()).toMatch(/^Undo this change/);
    await confirm("Roll back");
    expect(await client.getDeviceDefaults()).toMatchObject({ mtu: 1380 });
  });
});
