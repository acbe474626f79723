import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { launchBrowser } from "@arctic/testkit/base/browser.ts";
import { clientOf, started, stopped } from "./agent/built.ts";
import { filledAgent } from "./agent/filled.ts";
import { limited, median, type Row, report } from "./support/report.ts";

/**
 * Measures how long the dashboard takes to load and to show a change, on a local agent with 100 peers and 1,000
 * services.
 */
const ROUNDS = 7;

async function measured(): Promise<Row[]> {
  const authority = createAuthority();
  const { agent, made } = await filledAgent(authority, 99, 1000);
  const child = await started(agent.config.stateDir, authority.rootsPath);
  const client = clientOf(child, made);
  const browser = await launchBrowser();
  try {
    const context = await browser.newContext({ ignoreHTTPSErrors: true });
    const page = await context.newPage();
    const { url } = await client.createDashboardLink(false);
    await page.goto(url);
    const isWhole = () => page.getByRole("link", { name: /^100\s*sites/ }).waitFor();
    await isWhole();
    const paints: number[] = [];
    const wholes: number[] = [];
    const changes: number[] = [];
    for (let round = 0; round < ROUNDS; round += 1) {
      const startedAt = performance.now();
      await page.reload();
      await isWhole();
      wholes.push(performance.now() - startedAt);
      paints.push(
        await page.evaluate(() => performance.getEntriesByName("first-contentful-paint")[0]?.startTime ?? Number.NaN),
      );
    }
    await page.getByRole("link", { name: "History" }).click();
    const [target = made.peer_id] = (await client.allPeers()).flatMap(({ id, is_local }) => (is_local ? [] : [id]));
    for (let round = 0; round < ROUNDS; round += 1) {
      const name = `change ${round}`;
      const startedAt = performance.now();
      await client.createService({
        name,
        target_peer_id: target,
        routes: [{ priority: 0, dest_cidr: "192.0.2.0/24" }],
      });
      await page.getByText(name).first().waitFor();
      changes.push(performance.now() - startedAt);
    }
    return [
      limited("first paint", "ms", median(paints), 1000),
      limited("all peers and services are on the page", "ms", median(wholes), 1000),
      limited("another client's change appears on the page", "ms", median(changes), 1000),
    ];
  } finally {
    await browser.close();
    client.close();
    await stopped(child.process);
    await agent.remove();
    authority.remove();
  }
}

report(await measured());
