/** The forms save what they show, and a refused form changes nothing. */
import { createDeviceKeys } from "@arctic/client/internal";
import { describeInBrowser, launchBrowser } from "@arctic/testkit/base/browser.ts";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, it } from "vitest";

describeInBrowser("the dashboard's forms", () => {
  let office: Office;
  let client: Office["client"];
  let browser: Browser;
  let page: Page;

  const open = (hash: string) => page.evaluate((target) => location.assign(target), hash);
  const field = (name: string) => page.locator(`main [name="${name}"]`);
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const see = (text: string | RegExp) => page.getByText(text).first().waitFor();
  const wrong = (label: string, text: string) => page.locator(".wrong", { hasText: label }).getByText(text).waitFor();
  const rule = async (name: string) => (await client.allRules()).find((one) => one.name === name);
  const fill = async (values: Record<string, string>) => {
    for (const [name, value] of Object.entries(values)) await field(name).fill(value);
  };
  const save = async () => {
    await press("Save");
    await page.getByRole("heading", { name: "Access", exact: true }).waitFor();
  };

  beforeAll(async () => {
    [office, browser] = await Promise.all([startOffice(2), launchBrowser()]);
    client = office.client;
    const { peer_id } = office.cluster.at(0).made;
    const laptops = Array.from({ length: 25 }, (_, at) => ({
      type: "device" as const,
      name: `laptop-${at}`,
      value: { peer_id, groups: ["staff"], public_key: createDeviceKeys().public_key },
    }));
    await client.applyChanges(laptops);
    page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
    page.setDefaultTimeout(60_000);
    await page.goto((await client.createDashboardLink(false)).url);
    await page.locator("nav").waitFor();
  });
  afterAll(async () => {
    await browser?.close();
    await office?.remove();
  });

  it("saves a port that was typed while the review was on its way", async () => {
    const typed = Promise.withResolvers<void>();
    await page.route("**/changes/check", (route) => typed.promise.then(() => route.continue()), { times: 1 });
    await open("#/access/rule");
    await fill({ From: "staff", To: "hq", Name: "web" });
    await press("Review");
    await fill({ Ports: "tcp/80" });
    const answered = page.waitForResponse("**/changes/check");
    typed.resolve();
    await answered;
    await press("Review");
    await save();
    expect(await rule("web")).toMatchObject({ ports: ["tcp/80"] });
  });

  it("shows what opens and what closes, and the rest on request", async () => {
    await open("#/access/rule/web");
    await fill({ Ports: "tcp/443" });
    await press("Review");
    await see(/^Closes .*tcp\/80/);
    await page.getByText("15 more").first().click();
    await expect.poll(() => page.getByText(/^Opens .*tcp\/443/).count()).toBe(25);
    await fill({ Ports: "" });
    await press("Review");
    await see("all ports; open already: tcp/80");
  });

  it("shows a colleague's version, keeps the input, and then saves both changes", async () => {
    await fill({ Ports: "tcp/22", Expires: "30d" });
    await client.putRule("web", { from: ["staff"], to: ["hq"], ports: ["tcp/8080"], description: "theirs" });
    await page.getByRole("row", { name: "Ports tcp/80 tcp/8080 tcp/22" }).waitFor();
    await press("Review");
    await save();
    expect(await rule("web")).toMatchObject({ ports: ["tcp/22"], description: "theirs" });
  });

  it("says that a rule becomes permanent, and that a deleted rule is gone", async () => {
    await open("#/access/rule/web");
    await fill({ Expires: "" });
    await press("Review");
    await see("The rule no longer expires.");
    await client.deleteRule("web");
    await see("The rule web was deleted or renamed while you were editing it.");
    await page.reload();
    await see("The rule web does not exist");
  });

  it("puts the agent's refusals at their fields", async () => {
    await open("#/access/rule");
    await fill({ From: "staff", To: "nowhere" });
    await press("Review");
    await wrong("To", "nowhere");
    await open(`#/peers/${office.cluster.at(1).made.peer_id}/edit`);
    await fill({ Name: "peer-0" });
    await press("Review");
    await press("Save");
    await wrong("Name", "another peer has the name peer-0");
  });

  it("leaves no ticket behind a refused invitation, and shows when a ticket is withdrawn", async () => {
    await open("#/peers/invite");
    await fill({ "Name of the site": "lyon", Addresses: "10.9.0/24" });
    await press("Review");
    await wrong("Addresses", "10.9.0/24");
    await fill({ Addresses: "10.9.0.0/24" });
    await press("Review");
    await page.route("**/v1/networks/lyon", (route) => route.abort(), { times: 1 });
    await press("Create a ticket");
    await see("The agent is not responding.");
    expect((await client.listTickets()).tickets).toEqual([]);
    await press("Review");
    await press("Create a ticket");
    await see("Waiting for the host");
    for (const { id } of (await client.listTickets()).tickets) await client.deleteTicket(id);
    await see("It was withdrawn");
  });

  it("keeps a new key through a rename, and asks before it discards the key", async () => {
    await open("#/devices/show/laptop-1");
    await press("New key");
    await page.getByRole("dialog").getByRole("button", { name: "New key" }).click();
    const file = await page.locator("pre.ticket").textContent();
    await press("Rename");
    await page.getByLabel("New name").fill("anna");
    await page.keyboard.press("Enter");
    await page.waitForURL(/show\/anna$/);
    expect(await page.locator("pre.ticket").textContent()).toBe(file);
    const question = page.waitForEvent("dialog").then(async (dialog) => dialog.dismiss().then(() => dialog.message()));
    await page.getByRole("link", { name: "Peers", exact: true }).click();
    expect(await question).toContain("the only copy");
    expect(page.url()).toMatch(/show\/anna$/);
    await press("Done");
  });

  it("keeps a dialog's effects current", async () => {
    const admin = await client.getDevice("laptop-2");
    await client.putDevice("laptop-2", {
      peer_id: admin.peer_id,
      public_key: admin.public_key,
      groups: ["staff", "admins"],
    });
    await client.putRule("ping", { from: ["admins"], to: ["hq"], ports: ["icmp"] });
    await open("#/access");
    await page
      .getByRole("row", { name: /^ping / })
      .getByRole("button", { name: "Delete" })
      .click();
    await see(/^Closes laptop-2 /);
    const { peer_id, public_key } = await client.getDevice("laptop-3");
    await client.putDevice("laptop-3", { peer_id, public_key, groups: ["staff", "admins"] });
    await see(/^Closes laptop-3 /);
    await press("Cancel");
  });

  it("keeps input with its route if a colleague deletes another route", async () => {
    const routes = ["10.51.0.0/16", "10.52.0.0/16", "10.53.0.0/16"].map((dest_cidr) => ({ priority: 0, dest_cidr }));
    const { id } = await client.createService({
      name: "lab",
      target_peer_id: office.cluster.at(1).made.peer_id,
      routes,
    });
    await open(`#/services/${id}/edit`);
    await fill({ "Destinations of route 2": "10.52.1.0/24" });
    await client.deleteRoute(id, 1);
    await see("was changed while you were editing it");
    await press("Review");
    await press("Save");
    await page.getByRole("heading", { name: "lab", exact: true }).waitFor();
    expect((await client.getService(id)).routes).toMatchObject([
      { dest_cidr: "10.52.1.0/24" },
      { dest_cidr: "10.53.0.0/16" },
    ]);
  });

  it("finds a state only by its first word", async () => {
    await open("#/devices");
    await page.locator("td .state", { hasText: "not seen" }).first().waitFor();
    await page.getByLabel("Search the devices").fill("seen");
    await see("Nothing matches");
    await page.getByLabel("Search the devices").fill("not seen anna");
    await page.getByRole("link", { name: "anna" }).waitFor();
  });

  it("says that it is out of date while the agent hangs", async () => {
    const resumed = Promise.withResolvers<void>();
    await page.route("**/v1/overview", (route) => resumed.promise.then(() => route.continue()));
    await see("What you see may be out of date");
    resumed.resolve();
    await page.getByText("What you see may be out of date").waitFor({ state: "hidden" });
  });

  it("takes a new link in the same tab after the agent has restarted", async () => {
    await office.agent.restart();
    await see("open the link that it prints");
    await page.goto((await client.createDashboardLink(false)).url);
    await page.locator("nav").waitFor();
  });

  it("shows a suspended device's expiry, and a colleague's change of it", async () => {
    await office.founder.ok("devices update laptop-7 --expires 2099-03-15T12:00:00Z");
    await office.founder.ok("devices suspend laptop-7");
    await open("#/devices/show/laptop-7");
    await page.getByRole("button", { name: "Resume" }).waitFor();
    await open("#/devices/edit/laptop-7");
    expect(await field("Expires").inputValue()).toMatch(/^2099-03-1/);
    await fill({ Expires: "2099-06-15" });
    await office.founder.ok("devices update laptop-7 --expires 1h");
    await see("was changed while you were editing it");
    await press("Review");
    await press("Save");
    await page.getByRole("heading", { name: "laptop-7", exact: true }).waitFor();
    expect((await client.getDevice("laptop-7")).suspension?.expires_at).toMatch(/^2099-06-1/);
  });

  it("finds an object's changes from before its rename in the history", async () => {
    await office.founder.ok("networks add 10.1.7.0/24 --peer peer-0 --name oldnet");
    await office.founder.ok("networks update oldnet --name newnet");
    await open("#/history");
    await page.getByLabel("Search the changes").fill("newnet");
    await see("created network oldnet");
  });

  it("shows the rest of a long matrix on request", async () => {
    const { peer_id } = office.cluster.at(0).made;
    const shops = Array.from({ length: 45 }, (_, at) => ({
      type: "network" as const,
      name: `shop-${at}`,
      value: { cidr: `10.9.${at}.0/24`, peer_ids: [peer_id] },
    }));
    await client.applyChanges(shops);
    await open("#/access");
    await page.getByRole("button", { name: /more rows/ }).click();
    await expect.poll(() => page.getByRole("rowheader", { name: /^shop-/ }).count()).toBe(45);
  });

  it("lists all networks of a shortened warning on request", async () => {
    const routes = [1, 3, 5, 7, 9, 11].map((last) => `198.51.100.${last}/32`);
    await office.founder.ok(`devices update laptop-8 --routes ${routes.join(",")}`);
    await open("#/devices/show/laptop-8");
    await see("198.51.100.7/32 and 2 more, which no rule allows");
    await page.getByText("198.51.100.1/32 and 5 more").click();
    await see(routes.join(", "));
  });
});
