/**
 * A program that reads the dashboard in Chromium. It runs on the wire, and answers each JSON line on its input with
 * one on its output.
 */
import { createInterface } from "node:readline";
import { launchBrowser } from "@arctic/testkit/base/browser.ts";

/** What a view displays, as one line for each item. */
export type Shown = Record<"problems" | "sites" | "map" | "networks" | "services" | "matrix", string[]>;

export interface Screenshot {
  readonly page: string;
  readonly path: string;
  readonly width: number;
  readonly height: number;
  readonly colorScheme: "light" | "dark";
  /** The page is complete when this selector matches. */
  readonly selector: string;
}

const [link = ""] = process.argv.slice(2);
const browser = await launchBrowser();
const page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
page.setDefaultTimeout(60_000);
await page.goto(link);
await page.getByRole("heading", { name: "Sites" }).waitFor();

for await (const line of createInterface({ input: process.stdin })) {
  const [name, parameter] = JSON.parse(line);
  console.log(JSON.stringify(name === "screenshot" ? await screenshot(parameter) : await read()));
}
await browser.close();

async function read(): Promise<Shown> {
  await open("#/", "Overview");
  const problems = await page.locator(".problems .finding > span").allTextContents();
  const map = await page.locator(".map .site").evaluateAll((sites) => sites.map((site) => `${site.ariaLabel}`));
  await open("#/peers", "Peers");
  const sites = await rowsOf("Peers", ["Name", "State", "Path"]);
  await open("#/services", "Services");
  const services = await rowsOf("Services", ["Name", "State"]);
  await open("#/access", "Access");
  await page.locator(".matrix, .card > .trouble").first().waitFor();
  const networks = await rowsOf("Networks", ["Name", "State"]);
  const matrix = await page.locator(".matrix td[class]").evaluateAll((cells: HTMLTableCellElement[]) =>
    cells.map((cell) => {
      const from = cell.parentElement?.firstChild?.firstChild?.textContent;
      const to = cell.closest("table")?.rows[0]?.cells[cell.cellIndex]?.firstChild?.textContent;
      return [from, to, cell.className, cell.textContent].join(", ");
    }),
  );
  return { problems, sites, map, networks, services, matrix };
}

async function open(hash: string, heading: string): Promise<void> {
  await page.evaluate((target) => location.assign(target), hash);
  await page.getByRole("heading", { name: heading, level: 1, exact: true }).waitFor({ state: "attached" });
}

/** The first text of each of these columns, for each row of a table. */
function rowsOf(caption: string, heads: readonly string[]): Promise<string[]> {
  return page
    .locator(`table:has(> caption:text-is("${caption}")) tbody tr`)
    .evaluateAll(
      (rows, wanted) =>
        rows.map((row) =>
          wanted.map((head) => row.querySelector(`[data-head="${head}"]`)?.firstChild?.textContent).join(", "),
        ),
      heads,
    );
}

async function screenshot({ page: hash, path, width, height, colorScheme, selector }: Screenshot): Promise<null> {
  await page.setViewportSize({ width, height });
  await page.emulateMedia({ colorScheme });
  await page.evaluate((target) => location.assign(target), hash);
  await page.locator(selector).first().waitFor({ state: "attached" });
  await page.screenshot({ path });
  return null;
}
