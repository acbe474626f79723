import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, test } from "vitest";
import { copyFile, eventually, must } from "./support/commands.ts";
import type { Actions } from "./support/follow-page.ts";
import { FIRST_PAGE_ACTIONS } from "./support/from-first-page.ts";
import { testPages } from "./support/pages.ts";
import { publishNames } from "./support/spare-machines.ts";

const readdress = (link: string, address: string, router?: string): string =>
  `ip address flush ${link}; ip address add ${address}/24 dev ${link}${router ? `; ip route replace default via ${router}` : ""}`;

const actions: Actions = {
  ...FIRST_PAGE_ACTIONS,
  "move the public host": async (sites) => {
    await must(sites, "cloud-router", readdress("wan0", "203.0.113.50", "203.0.113.254"));
    await publishNames(sites.world, "203.0.113.50");
  },
  "renumber the office": async (sites) => {
    await must(sites, "south-router", readdress("br0", "10.20.0.1"));
    await must(sites, "south", readdress("eth0", "10.20.0.5", "10.20.0.1"));
    await must(sites, "south-pc", readdress("eth0", "10.20.0.10", "10.20.0.1"));
  },
};

describeUnlessMissing(await missingForWorld(), "everyday changes after the first page", () => {
  const current = testPages(
    [
      ["first-network", "exit codes"],
      ["everyday-changes", "output"],
    ],
    actions,
    "spare-machines",
  );
  const reachesWiki = () => eventually(current(), "laptop", "curl -sfm 2 http://wiki/");

  test("the owner of a laptop renews its file with the printed commands, and keeps its key", async () => {
    const output = await must(
      current(),
      "cloud",
      "arctic devices update laptop --mtu 1200 --new-file --out fresh.conf",
    );
    await copyFile(current(), "cloud", "fresh.conf", "laptop", /as (\S+)\. Then/.exec(output)?.[1]);
    for (const line of output.match(/^ {4}.+/gm) ?? []) await must(current(), "laptop", line);
    expect(await must(current(), "laptop", "ip link show laptop")).toContain("mtu 1200");
    await reachesWiki();
  });

  test("a new file keeps the key of the file that it replaces, and replaces no other file", async () => {
    await must(current(), "cloud", "arctic devices update laptop --mtu 1100 --out laptop.conf");
    expect((await current().run("cloud", "arctic devices update laptop --out fresh.conf")).output).toContain(
      "exists already",
    );
    await must(current(), "laptop", "wg-quick down ./laptop.conf");
    await copyFile(current(), "cloud", "laptop.conf", "laptop");
    expect(await must(current(), "laptop", "wg-quick up ./laptop.conf")).toContain("mtu 1100");
    await reachesWiki();
  });
});
