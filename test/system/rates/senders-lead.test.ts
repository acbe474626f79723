/** A sender that is far ahead of its receiver finishes early, and then times out while it waits for the answer. */

import { fileURLToPath } from "node:url";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { sampleOrAll } from "@arctic/testkit/base/repeats.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { arcticGateways, plainRouters } from "@arctic/testkit/sites/gateways.ts";
import { addressOf, emulateUplink, makeSites, type Sites, wireUp } from "@arctic/testkit/sites/sites.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

const STREAMS = fileURLToPath(new URL("./streams.py", import.meta.url));
const LINE = { roundTripMs: 40, lossPercent: 0, downMbit: 4, upMbit: 2, queueMs: 200 };
const SECONDS = 12;
/** Behind routers, the sender's own buffer makes up most of its lead. Each gateway adds small buffers of its own. */
const MOST_EXTRA_BYTES = 300_000;

describeUnlessMissing(await missingForWorld(), "on a slow path", () => {
  let routers: Sites;
  let arctic: Sites;
  let port = 7000;

  beforeAll(async () => {
    [routers, arctic] = await Promise.all([makeSites(1, ["line"]), makeSites(1, ["line"])]);
    for (const sites of [routers, arctic]) {
      await wireUp(sites, 1);
      await emulateUplink(sites, LINE);
    }
    await plainRouters(routers).connect();
    await arcticGateways(arctic).connect();
    await arctic.inside(
      "client0",
      "timeout",
      "90",
      "sh",
      "-c",
      `until ping -nqc 1 -W 1 ${addressOf("server0")}; do sleep 0.2; done`,
    );
  }, 300_000);
  afterAll(() => Promise.all([routers?.destroy(), arctic?.destroy()]));

  /** The bytes by which the average sender is ahead of its receiver. */
  async function leadIn(sites: Sites, sender: "client0" | "server0", count: number, until: number): Promise<number> {
    const start = (host: typeof sender, end: string) =>
      sites.start(
        host,
        "python3",
        STREAMS,
        end,
        host === sender ? "send" : "receive",
        addressOf("server0"),
        ...[port, count, until].map(String),
      );
    const server = start("server0", "listen");
    await server.waitFor(/listening/);
    const client = start("client0", "connect");
    await Promise.all([client.ended, server.ended]);
    const [atClient = 0, atServer = 0] = [client, server].map((one) => Number(/bytes (\d+)/.exec(one.output())?.[1]));
    expect(Math.min(atClient, atServer)).toBeGreaterThan(0);
    return Math.abs(atClient - atServer) / count;
  }

  test.each(
    sampleOrAll([
      ["client0", 6],
      ["server0", 6],
      ["client0", 1],
      ["server0", 20],
    ] as const),
  )(
    "a sender at %s is little further ahead than behind routers, with %i connections",
    async (sender, count) => {
      port += 1;
      const until = Date.now() / 1000 + SECONDS;
      const [plain, proxied] = await Promise.all([
        leadIn(routers, sender, count, until),
        leadIn(arctic, sender, count, until),
      ]);
      expect(proxied).toBeLessThan(plain + MOST_EXTRA_BYTES);
    },
    120_000,
  );
});
