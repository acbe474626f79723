/** The dashboard of a company with long lists: its overview, matrix, lists and forms, and the accessibility of each page. */
import { createDeviceKeys, readSharedTicket, sharedSecretOf } from "@arctic/client/internal";
import { wireguardKeyText } from "@arctic/controlplane";
import { nobleCrypto, operatorKeyFrom } from "@arctic/core";
import { describeInBrowser, launchBrowser } from "@arctic/testkit/base/browser.ts";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import axe from "axe-core";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, it } from "vitest";

const PATIENT = { timeout: 60_000 };
const DESKTOP = { width: 1280, height: 800 };
const PHONE = { width: 360, height: 740 };
const NUMBERS = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10];

describeInBrowser("the dashboard of a company", () => {
  let office: Office;
  let client: Office["client"];
  let browser: Browser;
  let page: Page;
  const pageErrors: string[] = [];

  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const field = (name: string) => page.locator(`input[name="${name}"]`);
  const open = async (path: string, title: string) => {
    await page.evaluate((hash) => location.assign(hash), path);
    await page.getByRole("heading", { name: title, level: 1, exact: true }).waitFor({ state: "attached" });
  };
  const cellsOf = (table: string) => page.getByRole("table", { name: table }).getByRole("cell").allTextContents();

  beforeAll(async () => {
    [office, browser] = await Promise.all([startOffice(2, 2), launchBrowser()]);
    client = office.client;
    const { peer_id } = office.cluster.at(0).made;
    await client.applyChanges([
      ...NUMBERS.map((number) => ({
        type: "network" as const,
        name: `shop-${number}`,
        value: { cidr: `10.3.${number}.0/24`, peer_ids: [peer_id], groups: ["shops"] },
      })),
      ...NUMBERS.map((number) => ({
        type: "device" as const,
        name: `laptop-${number}`,
        value: { peer_id, groups: [number < 3 ? "admins" : "staff"], public_key: createDeviceKeys().public_key },
      })),
      { type: "server", name: "wiki", value: { addresses: ["10.1.0.10"] } },
      { type: "server", name: "payroll", value: { addresses: ["10.1.0.11"] } },
      { type: "rule", name: "web", value: { from: ["staff", "admins"], to: ["wiki"], ports: ["tcp/443"] } },
      { type: "rule", name: "ssh", value: { from: ["admins"], to: ["hq"], ports: ["tcp/22"] } },
    ]);
    const context = await browser.newContext({ ignoreHTTPSErrors: true, viewport: DESKTOP });
    context.setDefaultTimeout(PATIENT.timeout);
    page = await context.newPage();
    page.on("pageerror", (error) => pageErrors.push(error.message));
    await page.goto((await client.createDashboardLink(false)).url);
  });
  afterAll(async () => {
    await browser?.close();
    await office?.remove();
  });

  it("counts sites, devices and people, and leaves out services and a valid license", async () => {
    await expect
      .poll(() => page.locator(".tile > span").allTextContents(), PATIENT)
      .toEqual(["sites", "devices", "people", "networks", "between sites"]);
    await client.putRule("ping", { from: ["hq"], to: ["shops"], ports: ["icmp"] });
    await page.locator(".events").getByText("created rule ping").waitFor();
  });

  it("searches and sorts a long list", async () => {
    const names = () => page.locator("tbody a").allTextContents();
    await open("#/devices", "Devices");
    await press("Name");
    await press("Name");
    await expect.poll(names).toEqual(NUMBERS.toReversed().map((number) => `laptop-${number}`));
    await page.getByLabel("Search the devices").fill("ADMINS peer-0");
    await expect.poll(names).toEqual(["laptop-2", "laptop-1"]);
  });

  it("lists a cell's rules and servers, and moves between cells with the arrow keys", async () => {
    await open("#/access", "Access");
    await page.getByTitle(/^staff to hq:/).click();
    await expect.poll(() => cellsOf("Servers of this cell")).toEqual(["wiki", "10.1.0.10", "tcp/443", "web"]);
    expect(await cellsOf("Rules of this cell")).toEqual(["web", "staff, admins", "wiki", "tcp/443"]);
    await page.keyboard.press("ArrowUp");
    await expect
      .poll(() => cellsOf("Servers of this cell"))
      .toEqual(["payroll", "10.1.0.11", "tcp/22", "ssh", "wiki", "10.1.0.10", "tcp/22, tcp/443", "ssh, web"]);
    await page.keyboard.press("ArrowRight");
    await page.getByText("admins to shop-1: no rule or service allows it").waitFor();
  });

  it("starts a rule from the cell, names it, and turns its proxy off and on", async () => {
    const rule = async () => (await client.allRules()).find(({ name }) => name === "admins-to-shop-1");
    const save = async () => {
      await press("Review");
      await press("Save");
      await page.getByRole("heading", { name: "Access", exact: true }).waitFor();
    };
    await page.keyboard.press("Tab");
    await page.keyboard.press("Enter");
    await field("No proxy").check();
    await save();
    expect(await rule()).toMatchObject({ from: ["admins"], to: ["shop-1"], proxy: false });
    await open("#/access/rule/admins-to-shop-1", "Edit the rule admins-to-shop-1");
    await field("No proxy").uncheck();
    await save();
    expect(await rule()).not.toHaveProperty("proxy", false);
  });

  it("starts a network from the gateway that has none, and takes a standby", async () => {
    await open("#/access/network", "New network");
    await field("Addresses").fill("10.2.0.0/24");
    await page.getByLabel("Standby gateway").selectOption({ label: "peer-0" });
    await press("Review");
    await press("Save");
    await page.getByRole("row", { name: /^peer-1 10\.2\.0\.0\/24 peer-1, peer-0/ }).waitFor();
  });

  it("adds a device with its own key and address", async () => {
    const { public_key } = createDeviceKeys();
    const typed = { Name: "router", "Public key": wireguardKeyText(public_key), Address: "10.99.0.7", MTU: "1400" };
    await open("#/devices/new", "Add a device");
    for (const [name, value] of Object.entries(typed)) await field(name).fill(value);
    await press("Review");
    await press("Add");
    await page.getByText("Only the device has its private key").waitFor();
    const { peer_id } = office.cluster.at(0).made;
    expect(await client.getDevice("router")).toMatchObject({ public_key, peer_id, address: "10.99.0.7", mtu: 1400 });
  });

  it("changes another peer's settings", async () => {
    const { peer_id } = office.cluster.at(1).made;
    await open(`#/peers/${peer_id}/edit`, "Edit the peer peer-1");
    await field("Description").fill("rack 4");
    await field("Relay").check();
    await press("Review");
    await press("Save");
    await page.getByText("rack 4").waitFor();
    const changed = { name: "peer-1", is_relay: true, api_access: "full" };
    expect(await office.cluster.at(1).client.getPeer(peer_id)).toMatchObject(changed);
  });

  it("summarises a rollback before it lists the steps", async () => {
    await open("#/history", "History");
    await page
      .getByRole("row", { name: /created rule admins-to-shop-1/ })
      .getByRole("button", { name: "Roll back" })
      .click();
    const dialog = page.getByRole("dialog");
    await dialog.getByText("Deletes 1 rule, 1 device and 1 network.").waitFor();
    expect(await dialog.getByRole("listitem").first().textContent()).toMatch(/^Undoes \d changes/);
    await dialog.getByText("this revokes the key of router").waitFor();
    await dialog.getByRole("region", { name: "Steps" }).getByText("delete device router").waitFor();
    expect(await violationsOn(page)).toEqual([]);
    await page.keyboard.press("Escape");
  });

  it("creates a ticket for several hosts, whose secret stays in the browser", async () => {
    const bodies: string[] = [];
    page.on("request", (request) => bodies.push(request.postData() ?? ""));
    await open("#/peers/invite-many", "Invite several hosts");
    await field("Expires").fill("soon");
    await press("Review");
    await page.locator(".wrong", { hasText: "Expires" }).getByText('"soon"').waitFor();
    await field("Expires").fill("2d");
    await field("Number of hosts").fill("3");
    await press("Review");
    await press("Create a ticket");
    const ticket = readSharedTicket(String(await page.locator("pre.ticket").textContent()));
    if (typeof ticket === "string") throw new Error(`the ticket is ${ticket}`);
    expect((await client.listTickets()).tickets).toMatchObject([{ id: ticket.id, uses: 3, uses_left: 3 }]);
    expect(operatorKeyFrom(nobleCrypto, sharedSecretOf(ticket.secret), { clientId: ticket.id }).keyId).toBe(ticket.id);
    expect(bodies.join()).not.toContain(sharedSecretOf(ticket.secret));
  });

  it("says where to invite a host if this peer has no public address", async () => {
    const { agent, made } = office.cluster.at(1);
    await client.updatePeer(made.peer_id, { is_relay: true, addresses: ["hq.invalid:8080", agent.address()] });
    await open("#/peers/invite", "Invite a host");
    await press("Review");
    await expect.poll(() => page.locator(".lines").textContent()).toContain("use the dashboard of peer-1");
  });

  it("renames a device with its rules", async () => {
    const { public_key, address } = await client.getDevice("router");
    await client.putRule("router-in", { from: ["router"], to: ["hq"] });
    await open("#/devices/show/router", "router");
    await press("Rename");
    await page.getByLabel("New name").fill("kiosk");
    await page.getByRole("dialog").getByRole("button", { name: "Rename" }).click();
    await page.getByRole("heading", { name: "kiosk", level: 1 }).waitFor();
    expect(await client.getDevice("kiosk")).toMatchObject({ public_key, address, mtu: 1400 });
    expect(await client.allRules()).toContainEqual(expect.objectContaining({ name: "router-in", from: ["kiosk"] }));
  });

  it("suspends a device, and resumes it with the expiry that it had", async () => {
    const { expires_at } = await client.getDevice("kiosk");
    const dialog = page.getByRole("dialog");
    await press("Suspend");
    await dialog.getByText("This locks out kiosk.").waitFor();
    await dialog.getByRole("button", { name: "Suspend" }).click();
    await dialog.waitFor({ state: "hidden" });
    await page.locator(".state", { hasText: "suspended" }).waitFor();
    await press("Resume");
    await dialog.getByRole("button", { name: "Resume" }).click();
    await dialog.waitFor({ state: "hidden" });
    expect((await client.getDevice("kiosk")).expires_at).toBe(expires_at);
  });

  it.each([
    ["a desktop in light colours", DESKTOP, "light"],
    ["a phone in dark colours", PHONE, "dark"],
  ] as const)(
    "passes axe-core and fits the window on every page, on %s",
    async (_, size, colorScheme) => {
      const near = office.cluster.at(0).made.peer_id;
      const far = office.cluster.at(1).made.peer_id;
      const service = await client.createService({ name: colorScheme, target_peer_id: far });
      await page.setViewportSize(size);
      await page.emulateMedia({ colorScheme });
      const pages: readonly (readonly [path: string, title: string, selector?: string])[] = [
        ["#/", "Overview", ".events"],
        ["#/access", "Access", ".matrix"],
        ["#/access/rule", "New rule"],
        ["#/access/network", "New network"],
        ["#/access/show/hq", "hq"],
        ["#/devices", "Devices", "td .state"],
        ["#/devices/new", "Add a device"],
        ["#/devices/show/laptop-1", "laptop-1"],
        ["#/devices/edit/laptop-1", "Edit the device laptop-1"],
        ["#/devices/defaults", "Defaults for devices"],
        ["#/people", "People", ".empty"],
        ["#/names", "Names"],
        ["#/names/server", "New server"],
        ["#/names/domain", "Forward a domain"],
        ["#/names/cluster-domain", "Cluster domain"],
        ["#/peers", "Peers"],
        ["#/peers/invite", "Invite a host"],
        ["#/peers/invite-many", "Invite several hosts"],
        [`#/peers/${near}`, "peer-0"],
        [`#/peers/${near}/edit`, "Edit the peer peer-0"],
        ["#/traffic", "Traffic"],
        ["#/flows", "Flows"],
        ["#/trace", "Trace a connection"],
        ["#/history", "History", "table"],
        ["#/services", "Services", "table"],
        ["#/services/new", "New service"],
        [`#/services/${service.id}`, colorScheme],
      ];
      const findings: string[] = [];
      for (const [path, title, selector = "main"] of pages) {
        await open(path, title);
        await page.locator(selector).first().waitFor();
        if (path === "#/access") await page.getByTitle(/^admins to hq:/).click();
        findings.push(...(await violationsOn(page)).map((text) => `${path}: ${text}`));
        const width = await page.evaluate(() => document.documentElement.scrollWidth);
        if (width > size.width) findings.push(`${path} is ${width} pixels wide`);
      }
      expect(findings).toEqual([]);
    },
    300_000,
  );

  it("folds the navigation into a menu on a phone", async () => {
    await page.setViewportSize(PHONE);
    expect((await page.locator("header").boundingBox())?.height).toBeLessThan(70);
    await page.getByRole("button", { name: "Menu" }).press("Enter");
    await page.getByRole("navigation").waitFor();
    await page.keyboard.press("Tab");
    await page.keyboard.press("Enter");
    await page.getByRole("heading", { name: "Sites" }).waitFor();
    await page.getByRole("navigation").waitFor({ state: "hidden" });
    expect(pageErrors).toEqual([]);
  });
});

/** Returns each rule of axe-core that the page breaks, with the first element that breaks it. */
async function violationsOn(page: Page): Promise<string[]> {
  if (!(await page.evaluate(() => "axe" in globalThis))) await page.evaluate(axe.source);
  const { violations } = await page.evaluate<axe.AxeResults>("axe.run({ resultTypes: ['violations'] })");
  return violations.map(({ id, nodes }) => `${id} at ${nodes[0]?.html}`);
}
