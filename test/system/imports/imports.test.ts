import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, test } from "vitest";
import { compareImport } from "./compare.ts";
import { serverOf } from "./servers.ts";

/** The first servers with and without a LAN that have every feature. */
const SERVERS = [0, 1].map((parity) => {
  for (let seed = parity; ; seed += 2) {
    const server = serverOf(seed);
    if (server.isDualStack && server.hasRouter && server.isFullTunnel === (parity === 0)) return server;
  }
});

describeUnlessMissing(await missingForWorld(), "an imported server beside plain WireGuard", () => {
  test.each(SERVERS)("what worked before works afterwards: $text", { timeout: 240_000 }, async (server) => {
    expect(await compareImport(server)).toEqual([]);
  });
});
