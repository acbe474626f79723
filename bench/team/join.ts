/** Measures how long a newcomer needs to join a large team and list its items: in Node, and in Chromium. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { type Collection, openTeam } from "@arctic/team";
import { build } from "esbuild";
import { chromium } from "playwright-core";
import * as z from "zod";
import { figure, median, type Row, row } from "../support/report.ts";

const ROOT = join(import.meta.dirname, "../..");
const WRITTEN_AT_ONCE = 500;

/**
 * Both runtimes run this program, with the built packages and a store on disk. `joinTeam` resolves to the
 * milliseconds.
 */
const NEWCOMER = `
  import { openTeam } from "@arctic/team";
  import * as z from "zod";
  globalThis.joinTeam = async ({ store, invite, records }) => {
    const startedAt = performance.now();
    const team = await openTeam({ store, invite, collections: { items: z.object({ count: z.number() }) } });
    await team.items.until((items) => items.length === records);
    const ms = performance.now() - startedAt;
    await team.close();
    return ms;
  };`;

interface Join {
  readonly store: string;
  readonly invite: string;
  readonly records: number;
}

export async function fill(items: Collection<{ count: number }, unknown>, records: number): Promise<void> {
  for (let from = 0; from < records; from += WRITTEN_AT_ONCE) {
    const length = Math.min(WRITTEN_AT_ONCE, records - from);
    await Promise.all(Array.from({ length }, (_, count) => items.put(`item-${from + count}`, { count })));
  }
}

/** The medians of interleaved rounds. The member that sends the items runs in this process. */
export async function joinInChromium(records: number, rounds: number): Promise<Row> {
  const { outputFiles } = await build({
    stdin: { contents: NEWCOMER, resolveDir: ROOT },
    bundle: true,
    write: false,
    logLevel: "error",
  });
  const server = createServer(({ url }, response) =>
    response.end(
      url === "/page.js"
        ? outputFiles[0]?.text
        : '<!doctype html><meta charset="utf-8"><script src="/page.js"></script>',
    ),
  ).listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const folder = mkdtempSync(join(tmpdir(), "arctic-bench-join-"));
  const collections = { items: { schema: z.object({ count: z.number() }), maxItems: records } };
  const anna = await openTeam({ listen: { server, address }, collections });
  try {
    await fill(anna.items, records);
    const nodeMs: number[] = [];
    const chromiumMs: number[] = [];
    for (let round = 0; round < rounds; round += 1) {
      nodeMs.push(await inNode({ store: join(folder, `${round}.db`), invite: anna.invite(), records }));
      const profile = join(folder, `profile-${round}`);
      chromiumMs.push(await inChromium(profile, address, { store: "team", invite: anna.invite(), records }));
    }
    return row(`join in Chromium, ${figure(records)} records`, "ms", median(chromiumMs), "Node", median(nodeMs), {
      atMost: 3,
    });
  } finally {
    await anna.close();
    server.close();
    rmSync(folder, { recursive: true, force: true });
  }
}

async function inNode(options: Join): Promise<number> {
  const program = `${NEWCOMER} console.log(await joinTeam(JSON.parse(process.env.JOIN)));`;
  const env = { ...process.env, NODE_OPTIONS: "", JOIN: JSON.stringify(options) };
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], {
    cwd: ROOT,
    env,
  });
  return Number(stdout);
}

/** The browser gets a profile on disk, because a temporary profile keeps its databases in memory. */
async function inChromium(profile: string, address: string, options: Join): Promise<number> {
  const args = ["--no-sandbox", "--disable-gpu", "--disable-background-networking", "--disable-component-update"];
  const browser = await chromium.launchPersistentContext(profile, { executablePath: "/usr/bin/chromium", args });
  try {
    const page = await browser.newPage();
    await page.goto(`http://${address}/`);
    return await page.evaluate(
      (join) => (globalThis as unknown as { joinTeam(options: Join): Promise<number> }).joinTeam(join),
      options,
    );
  } finally {
    await browser.close();
  }
}
