import { readdirSync, readFileSync } from "node:fs";
import { startTestAgent, type TestAgent, until } from "@arctic/testkit/agents/agents.ts";
import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { describeInBrowser, launchBrowser } from "@arctic/testkit/base/browser.ts";
import { spawnArctic } from "@arctic/testkit/cli/arctic.ts";
import type { Browser, BrowserContext, Page } from "playwright-core";
import { afterAll, beforeAll, expect, it } from "vitest";

describeInBrowser("the dashboard, in a real browser with real agents", () => {
  let cluster: TestCluster;
  let newcomer: TestAgent;
  let browser: Browser;
  let context: BrowserContext;
  let page: Page;
  /** Page errors, including violations of the content security policy. */
  const pageErrors: string[] = [];
  const hosts = new Set<string>();

  const openContext = async () => {
    // Browsers do not trust the agent's own certificate.
    const opened = await browser.newContext({ ignoreHTTPSErrors: true, viewport: { width: 1200, height: 800 } });
    opened.setDefaultTimeout(60_000);
    return opened;
  };
  const link = async (isReadOnly = false) => (await cluster.at(0).client.createDashboardLink(isReadOnly)).url;
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const reviewAnd = async (verb: string) => {
    await press("Review");
    await press(verb);
  };
  const follow = (name: string | RegExp) => page.getByRole("link", { name }).first().click();

  beforeAll(async () => {
    [cluster, browser] = await Promise.all([startLoopbackCluster(2), launchBrowser()]);
    newcomer = await startTestAgent(cluster.authority.rootsPath);
    context = await openContext();
    page = await context.newPage();
    page.on("console", (message) => message.type() === "error" && pageErrors.push(message.text()));
    page.on("pageerror", (error) => pageErrors.push(error.message));
    page.on("request", (request) => hosts.add(new URL(request.url()).host));
  });
  afterAll(async () => {
    await browser?.close();
    await newcomer?.remove();
    await cluster?.remove();
  });

  it("signs one browser in by a link, and tells all others how to get one", async () => {
    const url = await link();
    await page.goto(url);
    await page.getByRole("heading", { name: "Sites" }).waitFor();
    expect(page.url()).not.toContain("sec_");
    const other = await openContext();
    const late = await other.newPage();
    await late.goto(url);
    await late.getByText("this link was already used or has expired").waitFor();
    expect(await late.locator("pre").textContent()).toBe(
      `arctic dashboard --url https://${cluster.at(0).agent.address()}`,
    );
    await other.close();
  });

  it("stores nothing that a script could read", async () => {
    const stored = await page.evaluate(() => [document.cookie, { ...localStorage }, { ...sessionStorage }]);
    expect(stored).toEqual(["", {}, {}]);
    const [cookie] = await context.cookies(`https://${cluster.at(0).agent.address()}/v1`);
    expect(cookie).toMatchObject({ httpOnly: true, secure: true, sameSite: "Strict" });
  });

  it("shows the sites, and each change as it happens", async () => {
    for (const name of ["peer-0, up", "peer-1, up"]) await page.getByRole("link", { name }).waitFor();
    await follow("Services");
    await page.getByText("There are no services yet.").waitFor();
    const near = cluster.at(0);
    const far = cluster.at(1);
    const service = await far.client.createService({ name: "seen at once", target_peer_id: near.made.peer_id });
    await page.getByRole("link", { name: "seen at once" }).waitFor();
    await far.client.deleteService(service.id);
    await page.getByText("There are no services yet.").waitFor();
  });

  it("creates a service on another peer, with the checks of the API at each field", async () => {
    await follow("New service");
    await page.getByLabel("Name").fill("office");
    await page.getByLabel("From the clients of").selectOption({ label: "peer-1" });
    await page.getByLabel("To the networks of").selectOption({ label: "peer-0" });
    await page.getByLabel("Destinations").fill("192.168.2.1/24");
    await press("Review");
    await page.getByText("Correct the marked fields").waitFor();
    await page.locator(".wrong", { hasText: "Destinations" }).getByText("or the host 192.168.2.1/32").waitFor();
    await page.locator('[name="Destinations"]').fill("192.168.2.0/255.255.255.0");
    await press("Review");
    await page.getByText(/^Opens .*192\.168\.2\.0\/24/).waitFor();
    await page.getByLabel("Limit for each direction").fill("1.000");
    await press("Review");
    await page.getByText("can mean 1 or 1000").waitFor();
    await page.getByLabel("Limit for each direction").fill("1 Gbit/s");
    await reviewAnd("Save");
    await page.getByRole("heading", { name: "office", level: 1 }).waitFor();
    const [made] = await cluster.at(1).client.allServices();
    expect(made).toMatchObject({
      name: "office",
      bandwidth_limit_mbps: 1000,
      source_peer_id: cluster.at(1).made.peer_id,
    });
    expect(made?.routes).toMatchObject([{ dest_cidr: "192.168.2.0/24" }]);
  });

  it("keeps the weight of a route", async () => {
    const { client } = cluster.at(1);
    const routes = [{ priority: 0, weight: 30, dest_cidr: "192.168.3.0/24" }];
    for (const { id } of await client.allServices()) await client.updateService(id, { routes });
    await page.getByRole("cell", { name: "192.168.3.0/24" }).first().waitFor();
    await follow("Edit");
    await reviewAnd("Save");
    await page.getByRole("heading", { name: "office", exact: true }).waitFor();
    expect(await client.allServices()).toMatchObject([{ routes }]);
  });

  it("does not overwrite a route that a colleague adds while the form is open", async () => {
    const { client } = cluster.at(1);
    await follow("Edit");
    await page.getByLabel("Limit for each direction").fill("9");
    const routes = [{ priority: 0, dest_cidr: "192.168.4.0/24" }];
    for (const { id } of await client.allServices()) await client.addRoutes(id, { routes });
    await page.getByRole("row", { name: /^Destinations of route \d+ empty 192\.168\.4\.0\/24/ }).waitFor();
    await reviewAnd("Save");
    await page.getByText("9 Mbit/s in each direction").waitFor();
    await page.getByRole("cell", { name: "192.168.4.0/24" }).first().waitFor();
  });

  it("does not delete a service that a colleague changes while the question is open", async () => {
    const { client } = cluster.at(1);
    await press("Delete");
    for (const { id } of await client.allServices()) await client.updateService(id, { bandwidth_limit_mbps: 7 });
    await page.getByText("7 Mbit/s in each direction").waitFor();
    await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
    await page.getByText("has changed since it was read").waitFor();
    await press("Cancel");
    expect(await client.allServices()).toHaveLength(1);
  });

  it("changes and deletes it with the keyboard alone", async () => {
    await page.getByRole("link", { name: "Edit" }).focus();
    await page.keyboard.press("Enter");
    await page.getByLabel("Name").press("End");
    await page.keyboard.type(" 2");
    await page.keyboard.press("Enter");
    await page.getByText("What changes").waitFor();
    await page.keyboard.press("Enter");
    await page.getByRole("heading", { name: "office 2", level: 1 }).waitFor();
    await page.getByRole("button", { name: "Delete" }).press("Enter");
    await page.getByRole("dialog").getByRole("button", { name: "Delete" }).press("Enter");
    await page.getByText("There are no services yet.").waitFor();
    await until("the peers agree", async () => (await cluster.at(1).client.allServices()).length === 0);
  });

  it("shows who changed what, also after a reload, and adds new changes", async () => {
    await follow("History");
    await page.reload();
    await page.getByRole("row", { name: /deleted service office 2/ }).waitFor();
    const { client } = cluster.at(0);
    const { id } = await client.createService({ name: "brief", target_peer_id: cluster.at(1).made.peer_id });
    const [{ by_name = "" } = {}] = (await client.getHistory()).changes;
    await page
      .getByRole("row", { name: /created service brief/ })
      .getByRole("cell", { name: by_name })
      .waitFor();
    await client.deleteService(id);
  });

  it("says why it cannot trace a connection", async () => {
    await follow("Trace");
    await page.getByLabel("Server").fill("192.168.2.10");
    await page.getByLabel("Port").fill("70000");
    await press("Trace");
    await page.locator(".wrong", { hasText: "Port" }).waitFor();
    await page.getByLabel("Port").fill("tcp");
    await press("Trace");
    await page.locator(".wrong", { hasText: "is not a single port" }).waitFor();
    await page.getByLabel("Port").fill("tcp/443");
    await press("Trace");
    await page
      .getByRole("alert")
      .getByText(/the data plane of \S+ did not answer/)
      .waitFor();
  });

  it("invites a host, and shows when it has joined", async () => {
    await follow("Peers");
    await follow("Invite a host");
    await page.getByLabel("Addresses").fill("192.168.9.0/24");
    await page.getByLabel("Name of the site").fill("Branch");
    await reviewAnd("Create a ticket");
    const [, ...join] = String(await page.locator("pre").textContent()).split(" ");
    const token = `${newcomer.config.stateDir}/recovery.token`;
    const onNewcomer = ["--url", `https://${newcomer.address()}`, "--recovery-token-file", token];
    expect(await spawnArctic([...join, ...onNewcomer])).toMatchObject({ code: 0 });
    await page.getByText("Branch has joined the cluster").waitFor();
  });

  it("shows who reaches whom, and follows changes of the rules", async () => {
    const { client } = cluster.at(0);
    for (const [index, name] of ["hq", "lab"].entries())
      await client.putNetwork(name, { cidr: `10.${index}.0.0/24`, peer_ids: [cluster.at(index).made.peer_id] });
    await client.putRule("web", { from: ["all"], to: ["hq"], ports: ["tcp/443"] });
    await client.putRule("admin", { from: ["10.0.0.8/29"], to: ["lab"] });
    await follow("Access");
    const matrix = () =>
      page
        .locator(".matrix tbody tr")
        .evaluateAll((rows) => rows.map((row) => [...row.children].map((cell) => cell.textContent)));
    await expect.poll(matrix).toEqual([
      ["branch", "", "tcp/443", "–"],
      ["hq", "–", "", "all ports (depends on the host)"],
      ["lab", "–", "tcp/443", ""],
    ]);
    await client.deleteRule("web");
    await expect.poll(async () => (await matrix()).flat()).not.toContain("tcp/443");
  });

  const confirm = async (row: RegExp, verb: string, effect: string | RegExp) => {
    await page.getByRole("row", { name: row }).first().getByRole("button", { name: verb }).click();
    await page.getByRole("dialog").getByText(effect).waitFor();
    await page.getByRole("dialog").getByRole("button", { name: verb }).click();
    await page.getByRole("dialog").waitFor({ state: "hidden" });
  };

  it("shows a way that only a service opens, and explains it", async () => {
    const { made } = cluster.at(0);
    const { client } = cluster.at(1);
    const routes = [{ priority: 0, dest_cidr: "10.0.0.0/24" }];
    const { id } = await client.createService({
      name: "old way",
      follows_rules: false,
      target_peer_id: made.peer_id,
      routes,
    });
    const cell = page.locator(".matrix tbody tr").last().locator("td").nth(1);
    await cell.getByText("all ports").click();
    await page.getByRole("region", { name: "The chosen cell" }).getByRole("link", { name: "old way" }).waitFor();
    await client.deleteService(id);
    await page.getByText("lab to hq: no rule or service allows it").waitFor();
  });

  it("shows what a rule opens before it is saved, deletes it, and rolls that back", async () => {
    const ssh = async () => (await cluster.at(0).client.allRules()).find(({ name }) => name === "ssh");
    await follow("New rule");
    for (const [name, text] of Object.entries({ Name: "ssh", From: "lab", To: "HQ", Ports: "tcp/70000" }))
      await page.locator(`input[name="${name}"]`).fill(text);
    await press("Review");
    await page.locator(".wrong", { hasText: "Ports" }).waitFor();
    await page.getByLabel("Ports").fill("tcp/22");
    await press("Review");
    await page.getByText(/^Opens lab .* hq .*tcp\/22/).waitFor();
    expect(await ssh()).toBeUndefined();
    await press("Save");
    await confirm(/^ssh /, "Delete", /^Closes lab .*tcp\/22/);
    expect(await ssh()).toBeUndefined();
    await page.getByRole("row", { name: /^ssh / }).waitFor({ state: "hidden" });
    await follow("History");
    await confirm(/deleted rule ssh/, "Roll back", /rule ssh/);
    expect(await ssh()).toMatchObject({ from: ["lab"], to: ["hq"], ports: ["tcp/22"] });
  });

  it("gives a rule an exception, and removes it", async () => {
    const row = page.getByRole("row", { name: /^ssh / });
    const save = async (except: string, effect: RegExp) => {
      await follow("Access");
      await row.getByRole("link", { name: "Edit" }).click();
      await page.locator('input[name="Except"]').fill(except);
      await press("Review");
      await page.getByText(effect).waitFor();
      await press("Save");
      await row.waitFor();
    };
    await save("10.0.0.128/25", /^Closes lab .* hq .*tcp\/22/);
    await row.getByText("10.0.0.128/25").waitFor();
    await save("", /^Opens lab .* hq .*tcp\/22/);
    await row.getByText("10.0.0.128/25").waitFor({ state: "hidden" });
    expect((await cluster.at(0).client.allRules()).map(({ except }) => except)).not.toContainEqual(expect.anything());
  });

  it("renames a network, and its rules follow", async () => {
    await follow("Access");
    await page
      .getByRole("row", { name: /^lab 10\.1/ })
      .getByRole("link", { name: "Edit" })
      .click();
    await page.getByLabel("Name").fill("works");
    await press("Review");
    await page.getByText("This change does not affect access.").waitFor();
    await press("Save");
    await page.getByRole("row", { name: /^ssh works hq/ }).waitFor();
  });

  it("withdraws a ticket", async () => {
    await follow("Peers");
    await follow("Invite a host");
    await reviewAnd("Create a ticket");
    await page.locator("pre").waitFor();
    await follow("Peers");
    await confirm(/^a host/, "Withdraw", "can then no longer be used");
    expect((await cluster.at(0).client.listTickets()).tickets).toEqual([]);
  });

  it("adds no device at a gateway that serves none", async () => {
    await follow("Devices");
    await follow("Add a device");
    await page.getByLabel("Name").fill("phone-1");
    await page.getByLabel("Gateway").selectOption({ label: "peer-0" });
    await press("Review");
    await page.getByRole("alert").getByText("serves no devices").waitFor();
  });

  it("shows what a peer says about itself, and fits a phone", async () => {
    await follow("Peers");
    await follow("peer-1");
    await page.getByText("systemctl start arctic-dataplane", { exact: true }).waitFor();
    await page.setViewportSize({ width: 360, height: 740 });
    for (const path of [
      "#/",
      "#/services",
      "#/services/new",
      "#/peers",
      "#/peers/invite",
      "#/trace",
      "#/access",
      "#/access/network",
      "#/devices",
      "#/names",
      "#/history",
    ]) {
      await page.evaluate((hash) => location.assign(hash), path);
      await page.locator("main :is(h1, h2)").first().waitFor();
      expect([path, await page.evaluate(() => document.documentElement.scrollWidth)]).toEqual([path, 360]);
      if (path !== "#/access") continue;
      await page.getByRole("table", { name: "Rules" }).waitFor();
      expect(await hiddenCells(page)).toEqual([]);
      const edits = page.getByRole("link", { name: "Edit" });
      await edits.first().waitFor();
      for (const edit of await edits.all()) {
        const { x = 0, width = 360 } = (await edit.boundingBox()) ?? {};
        expect(x + width).toBeLessThan(340);
      }
    }
    await page.setViewportSize({ width: 1200, height: 800 });
  });

  it("lets a read-only browser change nothing", async () => {
    const other = await openContext();
    const reader = await other.newPage();
    await reader.goto(await link(true));
    await reader.getByRole("link", { name: "Services" }).first().click();
    await reader.getByText("There are no services yet.").waitFor();
    expect(await reader.getByRole("link", { name: "New service" }).count()).toBe(0);
    const status = await reader.evaluate(async (target_peer_id) => {
      const headers = { "x-arctic-dashboard": "1", "content-type": "application/json" };
      return (await fetch("/v1/services", { method: "POST", headers, body: JSON.stringify({ target_peer_id }) }))
        .status;
    }, cluster.at(1).made.peer_id);
    expect(status).toBe(403);
    await other.close();
  });

  it("shows a dead site as down, and its service in the state that the API gives", async () => {
    const { client } = cluster.at(0);
    const dead = cluster.at(1);
    const { id } = await dead.client.createService({ name: "orphan", target_peer_id: cluster.at(0).made.peer_id });
    await follow("Services");
    await page.getByRole("link", { name: "orphan" }).waitFor();
    await dead.agent.agent.stop();
    await follow("Overview");
    await page.getByRole("link", { name: "peer-1, down" }).waitFor();
    await page.locator(".problems").getByText("peer-1 is down").waitFor();
    const { state, reason = "" } = await client.getService(id);
    expect([state, reason]).toEqual(["inactive", expect.stringContaining("peer-1")]);
    await follow("Services");
    await page.getByRole("row", { name: "orphan inactive" }).getByRole("link").click();
    await page.getByText(reason).waitFor();
  });

  it("loads nothing from elsewhere, and is small", () => {
    expect([...hosts]).toEqual([cluster.at(0).agent.address()]);
    expect(pageErrors.filter((text) => !/status of (400|401|404|409|412|422|50[234])/.test(text))).toEqual([]);
    const folder = new URL("../../packages/dashboard/dist/", import.meta.url);
    const names = readdirSync(folder).filter((name) => name.endsWith(".gz"));
    const sizes = names.map((name) => readFileSync(new URL(name, folder)).length);
    expect(sizes.reduce((sum, size) => sum + size, 0)).toBeLessThan(150_000);
  });

  it("ends the session when the operator signs out", async () => {
    await press("Sign out");
    await page.getByText("open the link that it prints").waitFor();
  });
});

/** Returns the text of each rule cell, network cell and navigation link that is covered or off screen. */
function hiddenCells(page: Page): Promise<(string | null)[]> {
  return page.locator("table:not(.matrix) td, nav a").evaluateAll((cells) => {
    const isHidden = (cell: Element): boolean => {
      cell.scrollIntoView({ block: "center" });
      const { left, right, top, bottom, width } = cell.getBoundingClientRect();
      const isOnTop = (x: number) => cell.contains(document.elementFromPoint(x, (top + bottom) / 2));
      const scroller = cell.closest(".scroll");
      const isScrolled = scroller !== null && scroller.scrollWidth > scroller.clientWidth;
      return width > 0 && (isScrolled || !isOnTop(left + 2) || !isOnTop(right - 2));
    };
    return cells.filter(isHidden).map((cell) => cell.textContent);
  });
}
