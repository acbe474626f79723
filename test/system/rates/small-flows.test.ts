/** Loss repair selects the packets of small flows by their socket priority, so every link that carries such flows needs it. */
import { fileURLToPath } from "node:url";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { arcticGateways } from "@arctic/testkit/sites/gateways.ts";
import {
  addressOf,
  emulateUplink,
  GATEWAYS,
  type Gateway,
  makeSites,
  type Sites,
  shell,
  wireUp,
} from "@arctic/testkit/sites/sites.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

const MESSAGES = fileURLToPath(new URL("./messages.py", import.meta.url));
const LINE = { roundTripMs: 100, lossPercent: 0, downMbit: 50, upMbit: 50, queueMs: 100 };
const LINK_PORT = 61_000;
/** This many connections get a message channel for every three of them. */
const CONNECTIONS = 30;
const COUNTED_PACKETS = 1_000;

describeUnlessMissing(await missingForWorld(), "many small flows on a long and lossy path", () => {
  let sites: Sites;

  beforeAll(async () => {
    sites = await makeSites(1, ["line"]);
    await wireUp(sites, 1);
    const uplink = await emulateUplink(sites, LINE);
    await arcticGateways(sites).connect();
    uplink.change({ lossPercent: 1 });
  }, 300_000);
  afterAll(() => sites?.destroy());

  async function countLinks(): Promise<number> {
    const filter = `sport = :${LINK_PORT} or dport = :${LINK_PORT}`;
    return Number(await shell(sites, "entry", `ss -Htn state established '${filter}' | wc -l`));
  }

  /** Counts the next packets with messages that a gateway sends on its uplink. */
  async function countPackets(gateway: Gateway): Promise<{ labelled: number; others: number }> {
    // A bare acknowledgement is shorter than a message, and a link's padding fills whole packets.
    const rules = [
      "oifname != eth0 accept",
      "meta l4proto != tcp accept",
      "meta length != 300-1200 accept",
      "meta priority 0:6 counter accept",
      "meta priority != 0:6171 counter",
    ];
    const chain = `type filter hook postrouting priority 0; ${rules.join("; ")};`;
    await sites.inside(gateway, "nft", `table inet counted { chain sent { ${chain} }; }`);
    const read = async () => {
      const listed = await sites.inside(gateway, "nft", "list table inet counted");
      const [labelled = 0, others = 0] = (listed.match(/(?<=packets )\d+/g) ?? []).map(Number);
      return { labelled, others };
    };
    await expect
      .poll(() => read().then(({ labelled, others }) => labelled + others), { interval: 500 })
      .toBeGreaterThan(COUNTED_PACKETS);
    return read();
  }

  test("leave both gateways with the priority of small flows", { timeout: 300_000 }, async () => {
    const server = addressOf("server0");
    await expect.poll(() => shell(sites, "client0", `ping -nqc 1 -W 1 ${server}`)).toContain(" 1 received");
    await sites.start("server0", "python3", MESSAGES, "serve", server, "7000").waitFor(/listening/);
    sites.start("client0", "python3", MESSAGES, "ask", server, "7000", String(CONNECTIONS));
    await expect.poll(countLinks, { interval: 500 }).toBeGreaterThan(CONNECTIONS / 3);
    for (const gateway of GATEWAYS) {
      const { labelled, others } = await countPackets(gateway);
      // Gossip and the handshakes of further links have no label.
      expect(others, `unlabelled packets of the ${gateway}`).toBeLessThan(labelled / 10);
    }
  });
});
