import { afterAll, beforeAll, expect, test } from "vitest";
import { describeUnlessMissing } from "../../../../../test/support/needs.ts";
import { type Pair, startCarryingPair } from "../support/pair.ts";
import { missingForWorld } from "../support/world.ts";

describeUnlessMissing(await missingForWorld(), "a path that drops large packets without a word", () => {
  let pair: Pair;

  beforeAll(async () => {
    pair = await startCarryingPair();
  });
  afterAll(() => pair?.destroy());

  /** Gives the links between the hosts this MTU, and drops what is longer than `most`, before fragments are put together. */
  const narrow = async (mtu: number, most: number): Promise<void> => {
    const drop = `table inet path { chain in { type filter hook prerouting priority -450; iifname wan0 meta length > ${most} drop; }; }`;
    for (const host of ["a", "b"] as const) {
      await pair.world.inside(host, "ip", "link", "set", "wan0", "mtu", String(mtu), "gso_max_segs", "1");
      await pair.world.inside(host, "sh", "-c", `nft delete table inet path 2>&-; nft '${drop}'`);
    }
  };
  const ping = (bytes: number): Promise<string> =>
    pair.world.inside("client", "sh", "-c", `ping -n -c 3 -i 0.2 -W 2 -s ${bytes} 10.71.3.2 || true`);

  test.each([
    [1500, 1280],
    [9000, 1500],
  ])("carries everything when hosts with an MTU of %i have a path of %i bytes", async (mtu, most) => {
    await narrow(mtu, most);
    await expect.poll(() => pair.ask("tcp", "10.71.3.2", 3_000_000)).toMatchObject({ outcome: "answered" });
    for (const bytes of [1_252, 4_000]) await expect.poll(() => ping(bytes)).toContain("3 received");
  });
});
