import type { FlowSearch, FlowSide, TopReport } from "@arctic/dataplane";
import { describeInBrowser, launchBrowser } from "@arctic/testkit/base/browser.ts";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, it, vi } from "vitest";

const PATIENT = { timeout: 60_000 };
const STARTED_AT = Date.parse("2026-03-03T09:15:00Z");

/** One download from hq to the lab, as measured by the gateway on the given side. */
function topAt(side: FlowSide): TopReport {
  const usage = { side, bytes_sent: 50_000, bytes_received: 2_500_000, flows: 1 };
  return {
    started_at: STARTED_AT,
    duration_ms: 1_000,
    totals: [usage],
    clients: [{ ...usage, address: "10.2.0.7" }],
    servers: [{ ...usage, address: "10.1.0.10" }],
    ports: [{ ...usage, protocol: 6, port: 443 }],
    uncounted_flows: 0,
    is_complete: true,
  };
}

function flowsAt(side: FlowSide): FlowSearch {
  const ends = { protocol: 6, source: "10.2.0.7", source_port: 40_000, destination: "10.1.0.10", port: 443 };
  const times = { started_at: STARTED_AT, ended_at: STARTED_AT + 4_000 };
  return {
    state: "on",
    flows: [{ side, ...ends, ...times, bytes_sent: 200_000, bytes_received: 10_000_000, is_answered: true }],
    has_more: false,
    complete_since: STARTED_AT - 86_400_000,
    gaps: [],
    dropped: 0,
    size_bytes: 4_096,
    size_limit_bytes: 1_000_000,
  };
}

describeInBrowser("traffic and flows, for a viewer, in a cluster with one data plane that does not answer", () => {
  let office: Office;
  let browser: Browser;
  let page: Page;
  const follow = async (name: string) => {
    await page.getByRole("button", { name: "Menu" }).click();
    await page.getByRole("link", { name, exact: true }).click();
  };
  const notes = () => page.getByRole("list", { name: "Gateways" }).textContent();
  const scrollsSideways = () =>
    page.evaluate(
      "[document.documentElement, ...document.querySelectorAll('.scroll')].some((e) => e.scrollWidth > e.clientWidth)",
    );

  beforeAll(async () => {
    [office, browser] = await Promise.all([startOffice(3, 3), launchBrowser()]);
    const { client, cluster, dataplanes } = office;
    Object.assign(dataplanes[0] ?? {}, { top: topAt("exit"), flows: flowsAt("exit") });
    Object.assign(dataplanes[1] ?? {}, { top: topAt("entry"), flows: flowsAt("entry") });
    await client.putNetwork("lab", { cidr: "10.2.0.0/24", peer_ids: [cluster.at(1).made.peer_id] });
    await vi.waitUntil(async () => (await client.allPeers()).every((peer) => peer.has_dataplane), PATIENT);
    await vi.waitUntil(async () => (await cluster.at(1).client.allNetworks()).length === 2, PATIENT);
    const context = await browser.newContext({ ignoreHTTPSErrors: true, viewport: { width: 390, height: 800 } });
    context.setDefaultTimeout(PATIENT.timeout);
    page = await context.newPage();
    await page.goto((await client.createDashboardLink(true)).url);
  });
  afterAll(async () => {
    await browser?.close();
    await office?.remove();
  });

  it("shows the same busiest client as the CLI, and names the gateway that is missing", async () => {
    const viewer = await office.colleague("viewer", "--role viewer");
    const { code, stdout } = await viewer.run("top --timeout 60");
    expect(stdout).toMatch(/^10\.2\.0\.7 +lab +20\.0 Mbit\/s +400 kbit\/s +1 +peer-1$/m);
    expect(code).toBe(6);
    await follow("Traffic");
    await page.getByRole("row", { name: /^10\.2\.0\.7 ?lab peer-1 20\.0 Mbit\/s/ }).waitFor();
    await expect.poll(notes, PATIENT).toMatch(/^peer-2: the data plane of peer-2 did not answer/);
    expect(stdout).toContain(await notes());
    expect(await scrollsSideways()).toBe(false);
  });

  it("finds a flow once, and marks a field that is wrong", async () => {
    await follow("Flows");
    for (const [label, wrong, right] of [
      ["Since", "some day", "2026-03-01"],
      ["Server", "nowhere", "hq"],
    ] as const) {
      await page.getByLabel(label).fill(wrong);
      await page.getByRole("button", { name: "Search", exact: true }).click();
      await page.locator(".wrong", { hasText: wrong }).waitFor();
      await page.getByLabel(label).fill(right);
    }
    await page.getByRole("button", { name: "Search", exact: true }).click();
    await expect.poll(notes, PATIENT).toMatch(/peer-2: .* not searched.*peer-0, peer-1: the log is complete since/s);
    expect(await page.getByRole("row", { name: /10\.2\.0\.7.*10\.1\.0\.10.*tcp\/443/ }).count()).toBe(1);
    expect(await scrollsSideways()).toBe(false);
  });
});
