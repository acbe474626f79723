import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startCarryingPair } from "@arctic/testkit/dataplanes/pair.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

/** Drops large packets without an ICMP message, and fragments too, as many paths do. */
const NARROW = `table inet narrow { chain narrow { type filter hook prerouting priority -500;
  iifname wan0 meta l4proto udp meta length > 1450 drop; iifname wan0 ip frag-off & 0x3fff != 0 drop; }; }`;

describeUnlessMissing(await missingForWorld(), "the tunnel's MTU", () => {
  let pair: Pair;

  beforeAll(async () => {
    pair = await startCarryingPair();
  });
  afterAll(() => pair?.destroy());

  const ping = (bytes: number, flags = "-M do") =>
    pair.world.inside(
      "client",
      "sh",
      "-c",
      `ip route flush cache; ping -n -c 1 -W 2 ${flags} -s ${bytes - 28} 10.71.3.2; true`,
    );
  const mtu = async () => (await pair.client("a").observe()).peers[0]?.tunnel?.mtu ?? 0;

  test("is 1,350 on a path of 1,500 bytes; a larger packet is answered or fragmented, as by a router", async () => {
    expect(await ping(1350)).toContain("1 received");
    expect(await ping(1351)).toContain("Frag needed and DF set (mtu = 1350)");
    expect(await ping(1500, "-M dont")).toContain("1 received");
  });

  test("follows a path that silently drops large packets, and its recovery", async () => {
    await pair.world.inside("b", "nft", NARROW);
    // Large probes are sent only after traffic with large packets.
    await expect.poll(() => ping(1350).then(mtu), { timeout: 40_000 }).toBeLessThan(1350);
    const lowered = await mtu();
    await expect.poll(() => ping(1350)).toContain(`(mtu = ${lowered})`);
    expect(await ping(lowered)).toContain("1 received");
    await pair.world.inside("b", "nft", "delete table inet narrow");
    await expect.poll(() => ping(lowered).then(() => ping(1350)), { timeout: 40_000 }).toContain("1 received");
  });
});
