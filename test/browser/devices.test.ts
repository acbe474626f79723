import { readFileSync } from "node:fs";
import type { Device } from "@arctic/client";
import { createDeviceKeys } from "@arctic/client/internal";
import { wireguardPublicKey } from "@arctic/core/access";
import { describeInBrowser, launchBrowser } from "@arctic/testkit/base/browser.ts";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import jsQR from "jsqr";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, it } from "vitest";

const PATIENT = { timeout: 60_000 };
const LAPTOPS = 50;

describeInBrowser("the dashboard's devices, on a peer that is not their gateway", () => {
  let office: Office;
  let client: Office["client"];
  let browser: Browser;
  let page: Page;
  const pageErrors: string[] = [];

  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const reviewAnd = async (verb: string) => {
    await press("Review");
    await press(verb);
  };
  const follow = (name: string) => page.getByRole("link", { name, exact: true }).first().click();
  const row = (name: string) => page.getByRole("row", { name: new RegExp(`^${name} `) });
  const device = (name: string): Promise<Device> => client.getDevice(name);
  const download = async () => {
    const [saved] = await Promise.all([
      page.waitForEvent("download"),
      page.getByRole("button", { name: /^Download/ }).click(),
    ]);
    return { name: saved.suggestedFilename(), text: readFileSync(await saved.path(), "utf8") };
  };
  const publicKeyIn = (file: string) =>
    wireguardPublicKey(Buffer.from(/^PrivateKey = (.*)$/m.exec(file)?.[1] ?? "", "base64"));
  const open = async (isReadOnly: boolean) => {
    const context = await browser.newContext({ ignoreHTTPSErrors: true, timezoneId: "Asia/Tokyo" });
    context.setDefaultTimeout(PATIENT.timeout);
    const opened = await context.newPage();
    opened.on("pageerror", (error) => pageErrors.push(error.message));
    await opened.goto((await client.createDashboardLink(isReadOnly)).url);
    await opened.getByRole("link", { name: "Devices" }).first().click();
    return opened;
  };

  beforeAll(async () => {
    [office, browser] = await Promise.all([startOffice(2), launchBrowser()]);
    client = office.cluster.at(1).client;
    office.dataplane.deviceReport = { history: { complete_since: new Date(0).toISOString(), handshakes: {} } };
    await client.putNetwork("lab", { cidr: "10.2.0.0/24", peer_ids: [office.cluster.at(1).made.peer_id] });
    page = await open(false);
  });
  afterAll(async () => {
    await browser?.close();
    await office?.remove();
  });

  it("hands a new file over with its warnings, as a QR code and as a download with a usable name", async () => {
    await follow("Add a device");
    await page.getByLabel("Name").fill("phone-of-a-long-name");
    await page.getByLabel("Gateway").selectOption({ label: "peer-0" });
    await page.getByLabel("Groups").fill("phones");
    await reviewAnd("Add");
    const file = await download();
    const added = await device("phone-of-a-long-name");
    expect([file.name, publicKeyIn(file.text)]).toEqual(["phone-of-a-long.conf", added.public_key]);
    expect(await scanned(page)).toBe(file.text);
    expect(added.file_status).toMatchObject({ state: "current", warnings: [{ code: "endpoint_private" }] });
    const card = page.locator(".card", { hasText: "WireGuard file for" });
    await card.getByText(added.file_status?.warnings[0]?.message ?? "").waitFor();
    await press("Done");
  });

  it("shows that a device has never connected, and then its last handshake", async () => {
    await row("phone-of-a-long-name").getByText("never connected").waitFor();
    const { public_key } = await device("phone-of-a-long-name");
    const handshakes = { [public_key]: new Date(Date.now() - 7_500_000).toISOString() };
    office.dataplane.deviceReport = { history: { complete_since: new Date(0).toISOString(), handshakes } };
    await row("phone-of-a-long-name").getByText("offline 2 h ago").waitFor();
  });

  it("edits the defaults, marks the file that they outdate, and clears the mark with a download", async () => {
    await follow("Defaults");
    await page.getByLabel("DNS servers").fill("10.1.0.53, nonsense");
    await press("Review");
    await page.locator(".wrong", { hasText: "DNS servers" }).waitFor();
    await page.getByLabel("DNS servers").fill("10.1.0.53");
    await page.getByLabel("MTU").fill("1380");
    await reviewAnd("Save");
    await row("phone-of-a-long-name").getByText("outdated").waitFor();
    expect(await client.getDeviceDefaults()).toMatchObject({ dns: ["10.1.0.53"], mtu: 1380 });
    await follow("phone-of-a-long-name");
    const { file_status } = await device("phone-of-a-long-name");
    await page.getByText(file_status?.reasons[0]?.message ?? "a reason").waitFor();
    await press("Show the file");
    expect((await download()).text).toMatch(/^# PrivateKey.*DNS = 10\.1\.0\.53\nMTU = 1380/ms);
    await page.getByText("current", { exact: true }).waitFor();
  });

  it("sets an expiry in local time, overrides a default, and keeps the other settings", async () => {
    const before = await device("phone-of-a-long-name");
    await follow("Edit");
    await page.getByLabel("Expires").fill("2001-01-01T09:00");
    await press("Review");
    await page.getByText("this time has passed").waitFor();
    await page.getByLabel("Expires").fill("2099-01-01T09:00");
    await page.getByLabel("DNS servers").fill("none");
    await reviewAnd("Save");
    await page.getByRole("heading", { name: "State" }).waitFor();
    const { address, public_key, groups, peer_id } = before;
    const after = await device("phone-of-a-long-name");
    expect(after).toMatchObject({ address, public_key, groups, peer_id, dns: [] });
    expect([after.expires_at, after.mtu]).toEqual(["2099-01-01T00:00:00.000Z", undefined]);
  });

  it("does not overwrite a colleague's change", async () => {
    await follow("Edit");
    await page.getByLabel("Description").fill("mine");
    await office.founder.ok("devices update phone-of-a-long-name --group phones,sales");
    await office.cluster.settle();
    await page.getByRole("row", { name: "Groups phones phones, sales" }).waitFor();
    await reviewAnd("Save");
    await page.getByText("mine").waitFor();
    await page.getByText("phones, sales").waitFor();
  });

  it("gives a device a new key, and revokes the old one", async () => {
    const before = await device("phone-of-a-long-name");
    await press("New key");
    await page.getByRole("dialog").getByRole("button", { name: "New key" }).click();
    const public_key = publicKeyIn((await download()).text);
    expect(await device(before.name)).toMatchObject({ public_key, dns: [], expires_at: before.expires_at });
    expect(await client.allRevokedKeys()).toMatchObject([{ public_key: before.public_key }]);
  });

  it("deletes a device, and rolls the defaults back", async () => {
    await press("Delete");
    await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
    await page.getByText("There are no devices yet").waitFor();
    await client.putDeviceDefaults({ mtu: 1400 });
    await follow("History");
    await page
      .getByRole("row", { name: /1380 → 1400/ })
      .getByRole("button", { name: "Roll back" })
      .click();
    await page.getByRole("dialog").getByRole("button", { name: "Roll back" }).click();
    await expect.poll(() => client.getDeviceDefaults(), PATIENT).toMatchObject({ dns: ["10.1.0.53"], mtu: 1380 });
  });

  it("has one row for fifty laptops in the matrix, and agrees with access check", async () => {
    const { peer_id } = office.cluster.at(0).made;
    for (let number = 1; number <= LAPTOPS; number += 1) {
      const groups = number <= 2 ? ["staff", "admins"] : ["staff"];
      await client.putDevice(`laptop-${number}`, { peer_id, groups, public_key: createDeviceKeys().public_key });
    }
    const expires_at = new Date(0).toISOString();
    await client.putDevice("gone", {
      peer_id,
      groups: ["staff"],
      expires_at,
      public_key: createDeviceKeys().public_key,
    });
    await client.putRule("web", { from: ["staff"], to: ["hq"], ports: ["tcp/443"] });
    await client.putRule("ssh", { from: ["laptop-7"], to: ["hq"], ports: ["tcp/22"] });
    await client.putRule("support", { from: ["admins"], to: ["staff"], ports: ["tcp/5900"] });
    await follow("Access");
    const matrix = () =>
      page
        .locator(".matrix tr")
        .evaluateAll((rows) => rows.map((one) => [...one.children].map((cell) => cell.textContent)));
    const ofSome = "tcp/5900 only for laptop-1, laptop-2";
    await expect.poll(matrix, PATIENT).toEqual([
      ["from ↓ to →", "hq", "lab", "admins 2 devices", "staff 50 devices"],
      ["hq", "", "–", "–", "–"],
      ["lab", "–", "", "–", "–"],
      ["admins 2 devices", "tcp/443 only for laptop-1, laptop-2", "–", ofSome, "tcp/5900"],
      ["staff 50 devices", "tcp/443; more for laptop-7", "–", ofSome, ofSome],
      ["laptop-7 device", "tcp/22, tcp/443", "–", "–", "–"],
    ]);
    const rows = { hq: "10.1.0.5", lab: "10.2.0.5", admins: "laptop-1", "laptop-7": "laptop-7" };
    const columns = ["10.1.0.6", "10.2.0.6", "laptop-2", "laptop-50"];
    const cells = await matrix();
    for (const [name, source] of Object.entries(rows)) {
      const [, ...texts] = cells.find(([head]) => head?.split(" ")[0] === name) ?? [];
      for (const [at, destination] of columns.entries())
        for (const port of ["tcp/22", "tcp/443", "tcp/5900"]) {
          const { is_allowed, is_unfiltered = false } = await client.checkAccess({ source, destination, port });
          // A network's own cell is blank.
          expect(is_unfiltered).toBe(texts[at] === "");
          expect(is_allowed, `${source} ${destination} ${port}`).toBe(is_unfiltered || texts[at]?.includes(port));
        }
    }
    expect(await page.locator(".matrix .refused").count()).toBe(0);
  });

  it("checks and traces by the name of a device", async () => {
    await page.getByLabel("Client").fill("laptop-7");
    await page.getByLabel("Server").fill("gone");
    await page.getByLabel("Port").fill("icmp");
    await press("Check");
    await page.getByText("not allowed: gone expired at").waitFor();
    office.dataplane.trace = { hops: [{ name: "entry", status: "ok", text: "works" }] };
    await follow("Trace");
    await page.getByRole("heading", { name: "Trace a connection" }).waitFor();
    await page.getByLabel("Client").fill("Laptop-7");
    await page.getByLabel("Server").fill("10.1.0.5");
    await press("Trace");
    await page.getByRole("row", { name: /failing laptop-7 has never connected/ }).waitFor();
    await page.getByRole("heading", { name: /via peer-0/ }).waitFor();
  });

  it("finds devices by their state, and fits a phone", async () => {
    await follow("Devices");
    await page.getByLabel("Search the devices").fill("expired");
    await expect.poll(() => page.locator("tbody a").allTextContents(), PATIENT).toEqual(["gone"]);
    await page.setViewportSize({ width: 360, height: 740 });
    const titleByPath = {
      "#/devices/show/laptop-1": "laptop-1",
      "#/devices/edit/laptop-1": "Edit the device laptop-1",
      "#/devices/defaults": "Defaults for devices",
      "#/access": "Access",
      "#/devices": "Devices",
    };
    for (const [path, name] of Object.entries(titleByPath)) {
      await page.evaluate((hash) => location.assign(hash), path);
      await page.getByRole("heading", { name, exact: true, level: 1 }).waitFor();
      expect([path, await page.evaluate(() => document.documentElement.scrollWidth)]).toEqual([path, 360]);
    }
  });

  it("offers a read-only browser no change", async () => {
    const reader = await open(true);
    await reader.getByRole("link", { name: "laptop-1", exact: true }).click();
    await reader.getByRole("heading", { name: "State" }).waitFor();
    expect(await reader.locator("main :is(button, a)").allTextContents()).toEqual(["Show the file"]);
    await reader.context().close();
  });

  it("says that a gateway cannot be asked", async () => {
    await office.agent.agent.stop();
    await page.getByText("50 devices: the gateway peer-0 cannot be asked").waitFor();
    await row("laptop-1").getByText("unknown").waitFor();
    expect(pageErrors).toEqual([]);
  });
});

/** Decodes the page's QR code, as a camera would. */
async function scanned(page: Page): Promise<string | undefined> {
  const SIDE = 500;
  const pixels = await page.locator(".qr-code").evaluate((svg: SVGSVGElement, side) => {
    const canvas = new OffscreenCanvas(side, side).getContext("2d") as OffscreenCanvasRenderingContext2D;
    canvas.fillStyle = "white";
    canvas.fillRect(0, 0, side, side);
    canvas.fillStyle = "black";
    canvas.scale(side / svg.viewBox.baseVal.width, side / svg.viewBox.baseVal.width);
    canvas.fill(new Path2D(svg.querySelector("path")?.getAttribute("d") ?? ""));
    return canvas.getImageData(0, 0, side, side).data;
  }, SIDE);
  return jsQR(new Uint8ClampedArray(pixels), SIDE, SIDE)?.data;
}
