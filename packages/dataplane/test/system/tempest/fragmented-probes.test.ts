import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { PEER_A, PEER_B, planOf, planPeer, routed } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, onTestFinished, test } from "vitest";

const ADDRESSES = {
  4: { a: "10.71.2.1", b: "10.71.2.2" },
  6: { a: "fd71:2::1", b: "fd71:2::2" },
} as const;

describeUnlessMissing(await missingForWorld(), "a path that fragments the tunnel's packets in one direction", () => {
  /** Only the path from a to b is narrow. So a's probes are fragmented, and so are the answers to b's probes. */
  async function startNarrowPair(family: 4 | 6, pathMtu: number) {
    const pair = await startPair();
    onTestFinished(() => pair.destroy());
    const { a, b } = ADDRESSES[family];
    await pair.world.inside("a", "ip", "route", "add", b, "dev", "wan0", "mtu", String(pathMtu));
    const identityA = await pair.client("a").identity();
    const identityB = await pair.client("b").identity();
    await pair.client("b").apply(planOf(PEER_B, [planPeer(PEER_A, "a", [a], identityA)], [routed("exit")]));
    await pair.client("a").apply(planOf(PEER_A, [planPeer(PEER_B, "b", [b], identityB)], [routed("entry")]));
    const mtuOf = async (host: "a" | "b") => (await pair.client(host).observe()).peers[0]?.tunnel?.mtu;
    return {
      mtus: async () => [await mtuOf("a"), await mtuOf("b")],
      ping: (bytes: number) =>
        pair.world.inside("client", "sh", "-c", `ping -n -c 1 -W 2 -M do -s ${bytes - 28} 10.71.3.2; true`),
      countFragmented: async () => {
        const counters = await pair.world.inside("a", "nstat", "-asz", family === 4 ? "IpFragOKs" : "Ip6FragOKs");
        return Number(/FragOKs\s+(\d+)/.exec(counters)?.[1]);
      },
    };
  }

  test.each([
    { family: 4, pathMtu: 1460, tunnelMtu: 1322 },
    { family: 6, pathMtu: 1492, tunnelMtu: 1338 },
  ] as const)("lowers the MTU of both ends to $tunnelMtu for $pathMtu bytes of IPv$family", async (path) => {
    const { mtus, ping } = await startNarrowPair(path.family, path.pathMtu);
    await expect.poll(mtus).toEqual([path.tunnelMtu, path.tunnelMtu]);
    await expect.poll(() => ping(path.tunnelMtu)).toContain("1 received");
    await expect.poll(() => ping(path.tunnelMtu + 1)).toMatch(new RegExp(`mtu ?= ?${path.tunnelMtu}`));
  });

  test("carries the smallest MTU in fragments if even that does not fit", async () => {
    const { mtus, ping, countFragmented } = await startNarrowPair(4, 1400);
    await expect.poll(mtus).toEqual([1280, 1280]);
    const before = await countFragmented();
    for (let count = 0; count < 20; count += 1) await expect.poll(() => ping(1280)).toContain("1 received");
    expect((await countFragmented()) - before).toBeGreaterThanOrEqual(20);
  });
});
