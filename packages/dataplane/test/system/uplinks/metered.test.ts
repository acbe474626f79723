import { setTimeout as sleep } from "node:timers/promises";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { makeNatWorld, type NatWorld } from "@arctic/testkit/dataplanes/nat-world.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

describeUnlessMissing(await missingForWorld(), "a metered site behind a carrier's NAT", () => {
  let sites: NatWorld;
  beforeAll(async () => {
    sites = await makeNatWorld(["open"], ["symmetric"]);
  });
  afterAll(() => sites?.destroy());

  // The site's own keepalives would notice the new address only after `answered` has given up.
  test("is asked to dial again when it has a new address", { timeout: 240_000 }, async () => {
    const [hq] = sites.entries;
    const [branch] = sites.exits;
    if (hq === undefined || branch === undefined) throw new Error("a site is missing");
    await sites.connect(hq, branch, { is_metered: true });
    await sites.answered("tcp", hq, branch);
    await sites.answered("udp", hq, branch);
    await expect.poll(async () => (await sites.peerAt(hq, branch))?.tunnel?.over_links).toBeUndefined();
    // The path rests once the request's bytes no longer pay for its close watch.
    await sleep(30_000);

    await sites.renumber(branch);
    await sites.answered("tcp", hq, branch);
    expect(await sites.peerAt(hq, branch)).toMatchObject({ links_open: expect.toSatisfy((open) => open > 0) });
  });
});
