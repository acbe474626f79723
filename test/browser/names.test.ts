import { describeInBrowser, launchBrowser } from "@arctic/testkit/base/browser.ts";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { reportWith } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, it } from "vitest";

describeInBrowser("the dashboard's names", () => {
  let office: Office;
  let client: Office["client"];
  let browser: Browser;
  let page: Page;
  const pageErrors: string[] = [];

  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const follow = (name: string) => page.getByRole("link", { name, exact: true }).first().click();
  const row = (name: string) => page.getByRole("row", { name: new RegExp(`^${name} `) }).first();
  const field = (name: string) => page.locator(`input[name="${name}"]`);
  const see = (text: string | RegExp) => page.getByText(text).first().waitFor();
  const suggestionsOf = (name: string) =>
    field(name).evaluate((input: HTMLInputElement) => [...(input.list?.options ?? [])].map(({ value }) => value));
  const review = async (fields: Record<string, string>) => {
    for (const [name, value] of Object.entries(fields)) await field(name).fill(value);
    await press("Review");
  };

  beforeAll(async () => {
    [office, browser] = await Promise.all([startOffice(2, 2), launchBrowser()]);
    client = office.client;
    office.dataplanes[1]?.restart(reportWith(["10.2.0.1/24"]));
    await client.putNetwork("lab", { cidr: "10.2.0.0/24", peer_ids: [office.cluster.at(1).made.peer_id] });
    const context = await browser.newContext({ ignoreHTTPSErrors: true });
    context.setDefaultTimeout(60_000);
    page = await context.newPage();
    page.on("pageerror", (error) => pageErrors.push(error.message));
    await page.goto((await client.createDashboardLink(false)).url);
  });
  afterAll(async () => {
    await browser?.close();
    await office?.remove();
  });

  it("names a server, and explains mistakes", async () => {
    await follow("Names");
    await see("No server has a name yet");
    await follow("New server");
    await review({ Name: "wi ki", Addresses: "10.2.0.10" });
    await see("is not a DNS name");
    await review({ Name: "Wiki.arctic.internal.", Addresses: "10.9.0.10" });
    await see("10.9.0.10 is not inside a network");
    await review({ Addresses: "10.2.0.10" });
    await see("wiki.arctic.internal resolves to 10.2.0.10");
    await press("Save");
    await row("wiki").waitFor();
    await row("peer-0.arctic.internal").waitFor();
  });

  it("offers the server in a rule, and shows it in the matrix and the check", async () => {
    await follow("Access");
    await follow("New rule");
    await field("To").fill("lab, wi");
    await expect.poll(() => suggestionsOf("To")).toEqual(["lab, wiki"]);
    await review({ Name: "web", From: "hq", To: "wiki.arctic.internal", Ports: "https" });
    await see(/Opens hq .* → lab \(10\.2\.0\.10\/32\)/);
    await press("Save");
    await see("tcp/443 to wiki");
    for (const [name, value] of Object.entries({ Client: "10.1.0.7", Server: "wiki", Port: "https" }))
      await field(name).fill(value);
    await press("Check");
    await expect.poll(() => page.locator(".verdict").textContent(), { timeout: 60_000 }).not.toBe("");
    expect(await page.locator(".verdict").textContent()).toContain("allowed by the rule web");
  });

  it("shows what a new address opens and closes", async () => {
    await follow("Names");
    await row("wiki").getByRole("link", { name: "Edit" }).click();
    await review({ Addresses: "10.2.0.11" });
    await see(/Opens .*10\.2\.0\.11/);
    await see(/Closes .*10\.2\.0\.10/);
    await press("Save");
    await row("wiki 10.2.0.11").waitFor();
  });

  it("shows the lookup as the first step of a trace", async () => {
    office.dataplane.trace = { hops: [{ name: "destination", status: "ok", text: "works" }] };
    office.dataplane.lookup = () => ({ status: "NOERROR", addresses: ["10.2.0.11"], elapsed_ms: 1 });
    await follow("Trace");
    await field("Client").fill("peer-0.arctic.internal");
    await field("Server").fill("wiki");
    await press("Trace");
    await row("lookup").waitFor();
    await see("10.1.0.1 → 10.2.0.11, via peer-0");
  });

  it("forwards a domain, deletes it, and restores it from the history", async () => {
    await follow("Names");
    await follow("Forward a domain");
    await review({ Domain: "Corp.Example", "DNS servers": "10.2.0.5" });
    await see(/Opens all gateways → lab/);
    await press("Save");
    await row("corp.example").getByRole("button", { name: "Delete" }).click();
    await see(/Closes all gateways → lab/);
    await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
    await see("No domain is forwarded");
    await follow("History");
    await page
      .getByRole("row", { name: /deleted.*corp\.example/i })
      .getByRole("button", { name: "Roll back" })
      .click();
    await page.getByRole("dialog").getByRole("button", { name: "Roll back" }).click();
    await expect.poll(() => client.allDomains(), { timeout: 60_000 }).toMatchObject([{ name: "corp.example" }]);
  });

  it("changes the cluster domain", async () => {
    await follow("Names");
    await follow("Change");
    await review({ Domain: "vpn.internal" });
    await see("the names under arctic.internal stop resolving");
    await press("Save");
    await row("peer-0.vpn.internal").waitFor();
    await follow("History");
    await page.getByRole("button", { name: "Roll back" }).first().click();
    await see("The cluster domain becomes arctic.internal.");
    await press("Cancel");
    await follow("Names");
  });

  it("limits a long list, and finds the other names", async () => {
    const changes = Array.from({ length: 120 }, (_, at) => ({
      type: "server" as const,
      name: `host-${at}`,
      value: { addresses: [`10.2.0.${at + 20}`] },
    }));
    await client.applyChanges(changes);
    await see("Only 50 of 121 are shown");
    await page.getByLabel("Search the names").fill("HOST-119.vpn.internal.");
    await row("host-119").waitFor();
    expect(await row("host-1").count()).toBe(0);
    expect(pageErrors).toEqual([]);
  });
});
