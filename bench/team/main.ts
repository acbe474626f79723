import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { openTeam } from "@arctic/team";
import { launchBrowser } from "@arctic/testkit/base/browser.ts";
import { build } from "esbuild";
import * as z from "zod";
import { limited, median, report } from "../support/report.ts";

const ROUNDS = 9;
const DAY_MS = 86_400_000;
const CHANGES = 500;
const collections = { items: z.object({ count: z.number() }) };
const listen = { host: "127.0.0.1" };
const folder = mkdtempSync(join(tmpdir(), "arctic-bench-team-"));
const realNow = Date.now;

interface Options {
  readonly name: string;
  readonly listen?: typeof listen & { readonly port?: number };
  readonly invite?: string;
}
type Team = Awaited<ReturnType<typeof open>>;
const open = ({ name, ...options }: Options) =>
  openTeam({ ...options, store: join(folder, `${name}.db`), collections });

/** Resolves to the time until a team has an item. */
async function msUntil(team: Team, id: string): Promise<number> {
  const startedAt = performance.now();
  while (team.items.get(id) === undefined) await new Promise((resolve) => setImmediate(resolve));
  return performance.now() - startedAt;
}

const putAll = (team: Team, word: string) =>
  Promise.all(Array.from({ length: CHANGES }, (_, count) => team.items.put(`${word} ${count}`, { count })));

/**
 * Measures the first contact of two devices: how long the second device takes to open, and then to get the first item.
 */
async function meeting(round: number) {
  const anna = await open({ name: `anna-${round}`, listen });
  const startedAt = performance.now();
  const ben = await open({ name: `ben-${round}`, invite: anna.invite() });
  const joined = performance.now() - startedAt;
  const [received] = await Promise.all([msUntil(ben, "first"), anna.items.put("first", { count: 1 })]);
  await Promise.all([ben.close(), anna.close()]);
  return { joined, received };
}

/**
 * Closes one of two devices and advances the clock by a day. Measures how long it then takes until each device has the
 * other's changes.
 */
async function reunion(away: "dialling" | "listening") {
  const port = 20_000 + (process.pid % 10_000);
  const anna = { name: `anna-${away}`, listen: { ...listen, port } };
  const ben = { name: `ben-${away}` };
  const listening = await open(anna);
  const dialling = await open({ ...ben, invite: listening.invite() });
  await putAll(listening, "before");
  await msUntil(dialling, `before ${CHANGES - 1}`);
  const [gone, stayed] = away === "dialling" ? [dialling, listening] : [listening, dialling];
  await gone.close();
  await putAll(stayed, "meanwhile");
  // Long enough for the remaining device to reach its longest backoff.
  await new Promise((resolve) => setTimeout(resolve, 20_000));
  Date.now = () => realNow() + DAY_MS;
  const startedAt = performance.now();
  const back = await open(away === "dialling" ? ben : anna);
  await Promise.all([putAll(back, "afterwards"), msUntil(back, `meanwhile ${CHANGES - 1}`)]);
  await msUntil(stayed, `afterwards ${CHANGES - 1}`);
  const ms = performance.now() - startedAt;
  Date.now = realNow;
  await Promise.all([stayed.close(), back.close()]);
  return ms;
}

/**
 * A page joins a team and receives all items. Returns the longest time for which the page is unresponsive and,
 * separately, the time that noble takes to precompute its curve tables.
 */
async function pagePauses(): Promise<{ tablesMs: number; longestMs: number }> {
  const server = createServer((_, response) => response.end("<!doctype html>")).listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const anna = await openTeam({ collections, listen: { server, address } });
  await putAll(anna, "item");
  const script = await build({
    stdin: { contents: joining, resolveDir: fileURLToPath(new URL("../..", import.meta.url)), loader: "ts" },
    bundle: true,
    conditions: ["arctic-source", "browser"],
    format: "iife",
    write: false,
  });
  const browser = await launchBrowser();
  try {
    const tab = await browser.newPage();
    await tab.goto(`http://${address}/`);
    await tab.evaluate(script.outputFiles[0]?.text ?? "");
    // A browser that has just started keeps both cores busy.
    await tab.waitForTimeout(1_500);
    return await tab.evaluate(`pagePauses(${JSON.stringify(anna.invite())}, ${CHANGES})`);
  } finally {
    // Without a store, anna needs the page to confirm her writes.
    await anna.close().finally(() => browser.close());
    server.close();
  }
}

/** A message that a page posts to itself arrives only when the page's event loop is free to handle input. */
const joining = `
  import { nobleCrypto } from "@arctic/core";
  import { openTeam } from "@arctic/team";
  import * as z from "zod";
  globalThis.pagePauses = async (invite, count) => {
    const collections = { items: z.object({ count: z.number() }) };
    const startedAt = performance.now();
    nobleCrypto.publicKeyOf(new Uint8Array(32));
    const tablesMs = performance.now() - startedAt;
    const { port1, port2 } = new MessageChannel();
    let longest = 0;
    let before = performance.now();
    port1.onmessage = () => {
      const now = performance.now();
      longest = Math.max(longest, now - before);
      before = now;
      port2.postMessage("");
    };
    port2.postMessage("");
    const team = await openTeam({ store: "page", invite, collections });
    await team.items.until((items) => items.length === count);
    return { tablesMs, longestMs: longest };
  };
`;

try {
  const meetings = [];
  for (let round = 0; round < ROUNDS; round += 1) meetings.push(await meeting(round));
  const pages = [];
  for (let round = 0; round < 5; round += 1) pages.push(await pagePauses());
  const pauses = pages.map(({ longestMs }) => longestMs);
  report([
    limited("a new device joins, median", "ms", median(meetings.map(({ joined }) => joined)), 300),
    limited("the first item arrives, median", "ms", median(meetings.map(({ received }) => received)), 100),
    limited(`sync after a day offline, with ${CHANGES} changes on each side`, "ms", await reunion("dialling"), 3_000),
    limited("the same, if the listening device was offline", "ms", await reunion("listening"), 3_000),
    limited(`longest pause of a page that joins and gets ${CHANGES} items, median of 5`, "ms", median(pauses), 16),
    limited("the same, worst of 5", "ms", Math.max(...pauses), 16),
    limited(
      "before the join, once per page: noble precomputes its curve tables",
      "ms",
      median(pages.map(({ tablesMs }) => tablesMs)),
      16,
    ),
  ]);
} finally {
  rmSync(folder, { recursive: true, force: true });
}
