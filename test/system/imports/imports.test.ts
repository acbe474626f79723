import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, test } from "vitest";
import { compareImport } from "./compare.ts";
import { serverOf } from "./servers.ts";

/** The first servers on a router and on a Docker host that have every feature, between them. */
const SERVERS = (["router", "docker"] as const).map((layout) => {
  for (let seed = 0; ; seed += 1) {
    const server = serverOf(seed);
    const { site, isDualStack, hasRouter, isFullTunnel, keepsPhoneAlive, file, exactFile } = server;
    const isOnRouter = layout === "router";
    const hasOwnFeatures =
      isFullTunnel === isOnRouter && keepsPhoneAlive !== isOnRouter && (file === exactFile) === isOnRouter;
    if (site.layout === layout && isDualStack && hasRouter && hasOwnFeatures) return server;
  }
});

describeUnlessMissing(await missingForWorld(), "an imported server beside plain WireGuard", () => {
  test.each(SERVERS)("what worked before works afterwards: $text", { timeout: 240_000 }, async (server) => {
    expect(await compareImport(server)).toEqual([]);
  });
});
