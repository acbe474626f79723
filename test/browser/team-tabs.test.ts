import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { openTeam, type Team, type TeamOptions } from "@arctic/team";
import { describeInBrowser, freezeTab, launchBrowser } from "@arctic/testkit/base/browser.ts";
import { build } from "esbuild";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import * as z from "zod";

const collections = { notes: z.string() };
type Options = Omit<TeamOptions<typeof collections, number>, "collections">;

/** The globals of the pages. */
declare const team: Team<typeof collections>;
declare function openHere(options: Options): Promise<void>;

const PAGE = `
  import { openTeam } from "@arctic/team";
  import * as z from "zod";
  globalThis.openHere = async (options) => {
    globalThis.team = await openTeam({ store: "app", collections: { notes: z.string() }, ...options });
  };`;

const notesIn = (tab: Page) => tab.evaluate(() => team.notes.list().map(({ id, value }) => `${id}: ${value}`));
const put = (tab: Page, id: string, text = "text") =>
  tab.evaluate((note) => team.notes.put(note.id, note.text), { id, text });

/**
 * Stops all code of a tab without notice, as if its process were suspended, and resolves to a function that resumes it.
 * The tab stops in a task of its own: `Debugger.pause` could stop it while it is still filling a transaction.
 */
async function suspendTab(tab: Page) {
  const devTools = await tab.context().newCDPSession(tab);
  await devTools.send("Debugger.enable");
  await Promise.all([
    once(devTools as never, "Debugger.paused"),
    devTools.send("Runtime.evaluate", { expression: "setTimeout(() => { debugger; })" }),
  ]);
  return () => devTools.detach();
}

describeInBrowser("the tabs of one browser", () => {
  let browser: Browser;
  let script = "";
  beforeAll(async () => {
    const stdin = { contents: PAGE, resolveDir: import.meta.dirname };
    const { outputFiles } = await build({ stdin, bundle: true, write: false, conditions: ["arctic-source"] });
    script = outputFiles[0]?.text ?? "";
    browser = await launchBrowser();
  });
  afterAll(() => browser?.close());

  /** A member that runs in Node and also serves the page, and a new browser profile. */
  async function site() {
    const web = createServer(({ url }, response) =>
      response.end(
        url === "/page.js" ? script : '<!doctype html><meta charset="utf-8"><script src="/page.js"></script>',
      ),
    ).listen(0, "127.0.0.1");
    await once(web, "listening");
    const address = `127.0.0.1:${(web.address() as AddressInfo).port}`;
    const server = await openTeam({ collections, listen: { server: web, address } });
    const profile = await browser.newContext();
    const complaints: string[] = [];
    profile.on("weberror", (error) => complaints.push(error.error().message));
    profile.on("console", (line) => line.text().startsWith("@arctic") && complaints.push(line.text()));
    onTestFinished(async () => {
      await profile.close();
      await server.close();
      web.close();
    });
    const openTab = async (options: Options = {}) => {
      const tab = await profile.newPage();
      await tab.goto(`http://${address}/`);
      await tab.evaluate((given) => openHere(given as Options), options as object);
      return tab;
    };
    return { server, profile, complaints, openTab };
  }

  it("are one device, even if they open with one invite at the same time", async () => {
    const { server, complaints, openTab } = await site();
    const options = { invite: server.invite(), listen: 1 };
    const tabs = await Promise.all([openTab(options), openTab(options), openTab(options)]);
    await Promise.all(tabs.flatMap((tab, at) => [put(tab, `own ${at}`), put(tab, "shared", `by ${at}`)]));
    await server.notes.put("server's", "text");
    for (const tab of [...tabs, ...tabs]) expect(await tab.evaluate(() => team.synced(90_000))).toBe(true);
    const expected = server.notes.list().map(({ id, value }) => `${id}: ${value}`);
    expect(expected).toHaveLength(5);
    for (const tab of tabs) {
      expect(await notesIn(tab)).toEqual(expected);
      expect(await tab.evaluate(() => team.members().map(({ isConnected }) => isConnected))).toEqual([true, true]);
    }
    expect([server.members().flatMap(({ devices }) => devices).length, complaints]).toEqual([2, []]);
  });

  it("share changes and the wish to be offline, and go on when the first tab closes", async () => {
    const { server, complaints, openTab } = await site();
    const first = await openTab({ invite: server.invite() });
    const second = await openTab();
    await second.evaluate(() => team.setOnline(false));
    await expect.poll(() => server.members()[1]?.isConnected).toBe(false);
    await put(first, "offline");
    await expect.poll(() => notesIn(second)).toEqual(["offline: text"]);
    await first.close();
    await second.evaluate(() => team.setOnline(true));
    await server.notes.until((notes) => notes.length === 1);
    expect(complaints).toEqual([]);
  });

  it.each([
    ["frozen", freezeTab],
    ["suspended", suspendTab],
  ])("take the connections from a tab that is %s", async (_, stop) => {
    const { server, openTab } = await site();
    const first = await openTab({ invite: server.invite() });
    const second = await openTab();
    await first.evaluate(() => team.synced(90_000));
    const resume = await stop(first);
    await put(second, "meanwhile");
    await expect.poll(() => server.notes.list()).toHaveLength(1);
    await resume();
    await put(first, "thawed");
    await server.notes.until((notes) => notes.length === 2);
    await expect.poll(() => notesIn(first)).toEqual(["meanwhile: text", "thawed: text"]);
  });

  it("save beside a frozen tab, without waiting until the browser aborts its reads", async () => {
    const { openTab } = await site();
    const first = await openTab();
    const second = await openTab();
    const aborted = await second.evaluateHandle(() => {
      const modes: string[] = [];
      const { transaction } = IDBDatabase.prototype;
      IDBDatabase.prototype.transaction = function (...given) {
        const begun = transaction.apply(this, given);
        begun.addEventListener("abort", () => modes.push(begun.mode));
        return begun;
      };
      return modes;
    });
    const resume = await freezeTab(second);
    for (let at = 0; at < 20; at += 1) await put(first, `note ${at}`);
    await resume();
    await expect.poll(() => notesIn(second)).toHaveLength(20);
    expect(await aborted.jsonValue()).toEqual([]);
  });

  it.each([
    ["with", 0],
    ["without", 1],
  ])("deliver what the tab %s the connections writes as it is frozen", async (_, at) => {
    const { server, openTab } = await site();
    const tabs = [await openTab({ invite: server.invite() }), await openTab()];
    const writer = tabs[at] as Page;
    await writer.evaluate(() => team.synced(90_000));
    await writer.evaluate(() => document.addEventListener("freeze", () => void team.notes.put("draft", "text")));
    await freezeTab(writer);
    await expect.poll(() => server.notes.list().map(({ id }) => id)).toEqual(["draft"]);
  });

  it("find a change whose announcement was lost", async () => {
    const { openTab } = await site();
    const first = await openTab();
    const second = await openTab();
    await second.evaluate(() => {
      const { postMessage } = BroadcastChannel.prototype;
      BroadcastChannel.prototype.postMessage = function (message) {
        if (message.keys === undefined) postMessage.call(this, message);
      };
    });
    await put(second, "unannounced");
    await expect.poll(() => notesIn(first)).toEqual(["unannounced: text"]);
  });

  it("invite and remove from any tab", async () => {
    const { server, openTab } = await site();
    const first = await openTab({ invite: server.invite({ as: "admin" }) });
    const second = await openTab();
    const guest = await openTeam({ collections, invite: await second.evaluate(() => team.invite()) });
    onTestFinished(() => guest.close());
    await expect.poll(() => second.evaluate(() => team.members().length)).toBe(3);
    await second.evaluate((id) => team.remove(id), guest.me);
    expect(await first.evaluate(() => team.members().length)).toBe(2);
    await expect.poll(() => server.members()).toHaveLength(2);
  });

  it("reopen a database that the browser has closed, but not one that was deleted", async () => {
    const { openTab } = await site();
    const tab = await openTab();
    await tab.evaluate(async () => {
      const { transaction } = IDBDatabase.prototype;
      IDBDatabase.prototype.transaction = function (...given) {
        IDBDatabase.prototype.transaction = transaction;
        this.close();
        return transaction.apply(this, given);
      };
      await team.notes.put("saved", "text");
    });
    expect(await notesIn(await openTab())).toEqual(["saved: text"]);
    await tab.evaluate(
      () => new Promise((resolve) => indexedDB.deleteDatabase("app").addEventListener("success", resolve)),
    );
    await expect(put(tab, "lost")).rejects.toThrow("the database was deleted");
    expect(await notesIn(tab)).toEqual(["saved: text"]);
  });
});
