/**
 * `WRITE_SCREENSHOTS=1 npm test -- test/browser/link-history.test.ts` also regenerates docs/images/link-history.png.
 */
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Client } from "@arctic/client";
import { ROLES } from "@arctic/core";
import { clientOf, until } from "@arctic/testkit/agents/agents.ts";
import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { describeInBrowser, launchBrowser } from "@arctic/testkit/base/browser.ts";
import { type Person, personWith } from "@arctic/testkit/cli/arctic.ts";
import { recordDay } from "@arctic/testkit/doubles/recorded-day.ts";
import type { Browser } from "playwright-core";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { withCluster } from "../../packages/cli/src/config/config.ts";
import { readConfig, writeConfig } from "../../packages/cli/src/config/config-file.ts";
import { clusterFrom } from "../../packages/cli/src/session/bootstrap.ts";

const SCREENSHOT = fileURLToPath(new URL("../../docs/images/link-history.png", import.meta.url));

vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 });

describeInBrowser("a viewer's link history, in the API, the dashboard and the CLI", () => {
  let cluster: TestCluster;
  let browser: Browser;
  let viewer: Client;
  let person: Person;
  const lyon = () => cluster.at(1).made.peer_id;

  beforeAll(async () => {
    [cluster, browser] = await Promise.all([startLoopbackCluster(2), launchBrowser()]);
    const { agent, client, made } = cluster.at(0);
    await client.updatePeer(made.peer_id, { name: "hq" });
    await cluster.at(1).client.updatePeer(lyon(), { name: "lyon" });
    const credential = await client.createCredential({ name: "viewer", scopes: [...ROLES.viewer] });
    await agent.restart(() => recordDay(agent.config.stateDir, lyon()));
    await cluster.settle();
    viewer = clientOf(agent, credential);
    const configPath = join(agent.config.stateDir, "viewer.yaml");
    const { client_id, client_secret } = credential;
    const known = clusterFrom({ ...made, client_id, client_secret }, "hq", agent.address());
    writeConfig(configPath, withCluster(readConfig(configPath), known, "make_current"));
    person = personWith(() => ({ ARCTIC_CONFIG: configPath }));
  });
  afterAll(async () => {
    viewer?.close();
    await browser?.close();
    await cluster?.remove();
  });

  it("has the measurements of another running agent, and refuses a reversed period", async () => {
    const query = { since: "1h", peer_id: cluster.at(0).made.peer_id };
    await until("lyon has recorded a round trip", async () => {
      const { links } = await viewer.viaPeer(lyon()).getLinkHistory(query);
      return links[0]?.rtt_ms !== undefined;
    });
    await expect(viewer.getLinkHistory({ since: "1h", until: "2h" })).rejects.toMatchObject({
      code: "INVALID_REQUEST",
    });
  });

  it("draws an outage and a gap, each in its own color", async () => {
    const context = await browser.newContext({
      ignoreHTTPSErrors: true,
      viewport: { width: 1280, height: 1000 },
      colorScheme: "light",
    });
    context.setDefaultTimeout(60_000);
    const page = await context.newPage();
    const errors: string[] = [];
    page.on("pageerror", (error) => errors.push(error.message));
    await page.goto((await viewer.createDashboardLink(true)).url);
    const outage = page.getByRole("listitem").filter({ hasText: /\d outages?, 40 min/ });
    await outage.getByRole("link", { name: "lyon" }).click();
    const card = page.locator("section", { has: page.getByRole("heading", { name: "Link history" }) });
    await card.getByLabel("hq → lyon").waitFor();
    await card.getByRole("row", { name: /^outage.* 40 min$/ }).waitFor();
    await card.getByRole("row", { name: /^no data.* 1 h 30 min$/ }).waitFor();
    const shadedHours = async (): Promise<number[]> =>
      card
        .locator("canvas")
        .first()
        .evaluate((canvas: HTMLCanvasElement) => {
          const row = canvas.getContext("2d")?.getImageData(0, 22, canvas.width, 1).data ?? [];
          const widthOf = (red: number) => [...row].filter((value, index) => index % 4 === 0 && value === red).length;
          return [widthOf(0xf4), widthOf(0xd9)].map((width) => (24 * width) / (canvas.width - 115));
        });
    await until("the chart is drawn", async () => (await shadedHours()).every((hours) => hours > 0));
    const [outageHours, gapHours] = await shadedHours();
    expect(outageHours).toBeCloseTo(0.7, 0);
    expect(gapHours).toBeCloseTo(1.6, 0);
    if (process.env.WRITE_SCREENSHOTS === "1") {
      const { y = 0, height = 0 } = (await card.boundingBox()) ?? {};
      const clip = { x: 0, y: y - 12, width: 1280, height: height + 24 };
      await page.screenshot({ path: SCREENSHOT, fullPage: true, clip });
    }
    await card.getByLabel("lyon → hq").check();
    await card.getByText("not measured by this gateway").first().waitFor();
    expect(errors).toEqual([]);
    await context.close();
  });

  it("shows the other gateway's view while the site is down, and says that its own is missing", async () => {
    await cluster.at(1).agent.agent.stop();
    await until("hq has recorded the outage", async () => {
      const { links } = await viewer.getLinkHistory({ peer_id: lyon() });
      return links[0]?.outages.at(-1)?.outcome === "ongoing";
    });
    const text = await person.ok("peers", "get", "lyon", "--since", "24h");
    expect(text).toMatch(/^outage +hq → lyon .* still down /m);
    expect(text).toMatch(/^no data +hq → lyon .* 1 h 30 min$/m);
    expect(text).toContain("lyon is down, so its own measurements are missing.");
    const { link_history } = await person.json("peers", "get", "lyon", "--since", "24h");
    expect(link_history).toMatchObject({
      links: [{ name: "hq → lyon", step_seconds: 300 }],
      warnings: [{ gateway: { id: lyon() }, code: "down" }],
    });
  });
});
