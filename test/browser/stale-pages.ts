/**
 * Searches for stale pages. Each page stays open in a tab of its own through drawn changes and outages, while responses
 * arrive late and out of order. After each round, every tab must come to show what a fresh load of its page shows.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "@arctic/client";
import { createDeviceKeys } from "@arctic/client/internal";
import { prepareTicket } from "@arctic/client/portable";
import { entriesOf } from "@arctic/controlplane";
import { launchBrowser } from "@arctic/testkit/base/browser.ts";
import { createRandom, type Random } from "@arctic/testkit/base/random.ts";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import type { BrowserContext, Page } from "playwright-core";

const MAX_DELAY_MS = 600;
/** The link history is sampled, and then polled. This only ends the wait for a page that stays stale. */
const PATIENCE_MS = 45_000;
/** A dozen tabs load slowly on a busy machine. */
const LOAD_LIMIT_MS = 120_000;
/** Each outage must last long enough for the link history to sample it. */
const OUTAGE_MS = 6_000;

interface Scene {
  readonly office: Office;
  readonly client: Client;
  readonly random: Random;
  /** Returns a name that is new. */
  fresh(stem: string): string;
}

const peerAt = ({ office }: Scene, index: number) => office.cluster.at(index).made.peer_id;
const laptop = (scene: Scene) => ({
  peer_id: peerAt(scene, 0),
  groups: ["staff"],
  public_key: createDeviceKeys().public_key,
});

const CHANGES = {
  rule: ({ client, random }) =>
    client.putRule("web", { from: ["staff"], to: ["hq"], ports: [`tcp/${Math.floor(random.between(1, 999))}`] }),
  "other rule": async ({ client, fresh }) => {
    for (const { name } of await client.allRules()) if (name !== "web") await client.deleteRule(name);
    await client.putRule(fresh("rule"), { from: ["lab"], to: ["hq"] });
  },
  network: (scene) =>
    scene.client.putNetwork("lab", {
      cidr: "10.2.0.0/24",
      peer_ids: [peerAt(scene, 1)],
      groups: [scene.fresh("group")],
    }),
  server: ({ client, fresh, random }) =>
    client.putServer(fresh("host"), { addresses: [`10.1.0.${Math.floor(random.between(9, 99))}`] }),
  suspension: async ({ client }) => {
    const { suspension } = await client.getDevice("phone");
    await client.applyChanges([{ type: "suspension", name: "phone", value: suspension ? null : {} }]);
  },
  handshake: async ({ client, office, random }) => {
    const { public_key } = await client.getDevice("phone");
    const handshakes = { [public_key]: new Date(Date.now() - random.between(1, 9) * 86_400_000).toISOString() };
    office.dataplane.deviceReport = { history: { complete_since: new Date(0).toISOString(), handshakes } };
  },
  import: (scene) => {
    const changes = Array.from(
      { length: 120 },
      () => ({ type: "device", name: scene.fresh("laptop"), value: laptop(scene) }) as const,
    );
    return scene.office.clientFor("devices import").applyChanges(changes);
  },
  defaults: ({ client, random }) => client.putDeviceDefaults({ mtu: Math.floor(random.between(1300, 1400)) }),
  service: async ({ client, random }) => {
    for (const { id } of await client.allServices())
      await client.updateService(id, { bandwidth_limit_mbps: Math.ceil(random.between(1, 99)) });
  },
  ticket: async ({ client }) => {
    for (const { id } of (await client.listTickets()).tickets) await client.deleteTicket(id);
    await client.createTicket(prepareTicket(Date.now()).body);
  },
  rename: (scene) => scene.client.updatePeer(peerAt(scene, 0), { name: scene.fresh("site") }),
  outage: async (scene) => {
    const isDown = async () => (await scene.client.getPeer(peerAt(scene, 1))).is_down === true;
    const wasDown = await isDown();
    const { agent } = scene.office.cluster.at(1);
    await (wasDown ? agent.restart() : agent.agent.stop());
    while ((await isDown()) === wasDown) await sleep(200);
    await sleep(OUTAGE_MS);
  },
} satisfies Record<string, (scene: Scene) => Promise<unknown>>;

type Change = keyof typeof CHANGES;

export interface History {
  readonly seed: number;
  readonly text: string;
  readonly rounds: readonly (readonly Change[])[];
}

/** Every change takes part. The other site fails in the first round, and returns in the second. */
export function drawHistory(seed: number): History {
  const random = createRandom(seed);
  const others = (Object.keys(CHANGES) as Change[]).filter((change) => change !== "outage");
  const drawn = others.map((change) => ({ change, round: Math.floor(random.between(0, 2)) }));
  const rounds = [0, 1].map((at) =>
    [...drawn.flatMap(({ change, round }) => (round === at ? change : [])), "outage" as const]
      .map((change) => ({ change, rank: random.next() }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ change }) => change),
  );
  return { seed, rounds, text: rounds.map((round) => round.join(", ")).join("; ") };
}

/** Returns a line for each page that has stayed stale. */
export async function findStalePages({ seed, rounds }: History): Promise<string[]> {
  const [office, browser] = await Promise.all([startOffice(2, ["10.1.0.1/24", "10.2.0.1/24"]), launchBrowser()]);
  try {
    let count = 0;
    const scene = {
      office,
      client: office.client,
      random: createRandom(seed),
      fresh: (stem: string) => `${stem}-${++count}`,
    };
    const paths = await furnish(scene);
    const [slow, quick] = await Promise.all([0, 1].map(() => browser.newContext({ ignoreHTTPSErrors: true })));
    if (slow === undefined || quick === undefined) throw new Error("a browser context is missing");
    for (const context of [slow, quick]) context.setDefaultTimeout(LOAD_LIMIT_MS);
    const reference = await signIn(quick, office);
    const { origin } = new URL((await signIn(slow, office)).url());
    await slow.pages()[0]?.close();
    await delayResponses(slow, scene.random.fork());
    const errors: string[] = [];
    slow.on("weberror", (failure) => errors.push(failure.error().message));
    for (const path of paths) await (await slow.newPage()).goto(`${origin}/${path}`);
    for (const round of rounds) {
      for (const change of round) await CHANGES[change](scene);
      const deadline = Date.now() + PATIENCE_MS;
      for (const tab of slow.pages()) errors.push(...(await differencesOf(tab, reference, deadline, office.client)));
    }
    await slow.unrouteAll({ behavior: "ignoreErrors" });
    return errors;
  } finally {
    await browser.close();
    await office.remove();
  }
}

/** Gives each page something to show, and returns the pages. */
async function furnish(scene: Scene): Promise<string[]> {
  const { client } = scene;
  await client.putDevice("phone", laptop(scene));
  for (const change of ["network", "rule", "handshake"] as const) await CHANGES[change](scene);
  const { id } = await client.createService({ name: "backup", target_peer_id: peerAt(scene, 1) });
  const ofLists = ["", "access", "devices", "names", "peers", "history", "services"];
  const ofItems = [
    "access/show/lab",
    "access/rule/web",
    "devices/show/phone",
    `peers/${peerAt(scene, 1)}`,
    `services/${id}`,
  ];
  return [...ofLists, ...ofItems].map((path) => `#/${path}`);
}

async function signIn(context: BrowserContext, { client }: Office): Promise<Page> {
  const page = await context.newPage();
  await page.goto((await client.createDashboardLink(false)).url);
  await page.locator("nav").waitFor();
  return page;
}

/** The agent answers at once, so events and later responses can overtake the response. */
async function delayResponses(context: BrowserContext, random: Random): Promise<void> {
  await context.route(/\/v1\/(?!events)/, async (route) => {
    const response = await route.fetch({ maxRetries: 2 }).catch(() => undefined);
    await sleep(random.between(0, MAX_DELAY_MS));
    await (response === undefined ? route.abort() : route.fulfill({ response }));
  });
}

/** Loads the tab's page anew until both show the same, or until the deadline. */
async function differencesOf(tab: Page, reference: Page, deadline: number, client: Client): Promise<string[]> {
  const { hash } = new URL(tab.url());
  for (;;) {
    await reference.goto("about:blank");
    await reference.goto(tab.url());
    await reference.locator("main h1").waitFor({ state: "attached" });
    // Two empty histories would be equal, too.
    const [latest] = hash === "#/history" ? entriesOf((await client.getHistory({ limit: 1_000 })).changes) : [];
    let [kept, fresh] = [[""], [""]];
    const loadedBy = Date.now() + LOAD_LIMIT_MS;
    // The attempts count from the fresh page's last change, because it may still be loading.
    for (let attempt = 0; attempt < 12; attempt += 1) {
      const before = fresh.join();
      await sleep(250);
      [kept, fresh] = await Promise.all([linesOf(tab), linesOf(reference)]);
      if (kept.join() === fresh.join() && (latest === undefined || kept.join().includes(latest.id))) return [];
      if (fresh.join() !== before && Date.now() < loadedBy) attempt = 0;
    }
    if (Date.now() < deadline) continue;
    const only = (lines: string[], others: string[]) =>
      JSON.stringify(lines.filter((line) => !others.includes(line)).slice(0, 5));
    return [`${hash} shows ${only(kept, fresh)}, and a fresh load ${only(fresh, kept)}`];
  }
}

/** The page's text and the values of its fields, without the figures that each moment changes. */
async function linesOf(page: Page): Promise<string[]> {
  const text = await page.locator("main").innerText();
  const values = await page
    .locator("main input")
    .evaluateAll((inputs: HTMLInputElement[]) => inputs.map(({ value }) => value));
  const steady = text.replace(/(\b[\d.]+ (ms|s|min)\b ?)+(ago)?|\bnow\b/g, "TIME").replace(/^TIME$/gm, "");
  return [...steady.split("\n").filter(Boolean), ...values];
}
