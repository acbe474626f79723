import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed } from "@arctic/testkit/dataplanes/plans.ts";
import { SET_LINUX_DEFAULTS } from "@arctic/testkit/hosts/namespaces.ts";
import { makeHosts, missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, onTestFinished, test } from "vitest";

/** What Docker, Kubernetes, wg-quick and hardening guides set in a machine's first namespace. New namespaces copy it. */
const INHERITED = [
  ...["all", "default", "lo"].flatMap((link) =>
    [
      ...["forwarding", "rp_filter", "src_valid_mark", "route_localnet", "proxy_arp", "arp_filter"].map(
        (on) => `${on}=1`,
      ),
      ...["arp_ignore=2", "arp_announce=2", "ignore_routes_with_linkdown=1", "send_redirects=0", "accept_redirects=0"],
    ].map((setting) => `net.ipv4.conf.${link}.${setting}`),
  ),
  "net.ipv4.conf.default.forwarding=0",
  "net.ipv6.conf.default.disable_ipv6=1",
];

describeUnlessMissing(await missingForWorld(), "settings that a namespace has inherited", () => {
  test("do not stop the traffic through the inner namespace, or open its loopback addresses", async () => {
    const pair = await startPair();
    onTestFinished(() => pair.destroy());
    for (const host of ["a", "b"] as const) await pair.world.behindVeth(host, "sysctl", "-qw", ...INHERITED);
    await pair.apply([routed("entry")], [routed("exit")]);
    await Promise.all([pair.active("a"), pair.active("b")]);
    for (const server of ["10.71.3.2", "fd71:3::2"]) {
      expect(await pair.ask("tcp", server, 1000), server).toMatchObject({ outcome: "answered" });
      expect(await pair.ask("udp", server, 10), server).toMatchObject({ outcome: "answered" });
    }
    const opened = "grep -l 1 /proc/sys/net/ipv4/conf/*/route_localnet | grep -v /default/ || true";
    expect(await pair.world.behindVeth("a", "sh", "-c", opened)).toBe("");
  });

  test("are gone from the hosts of tests", async () => {
    const world = await makeHosts(["plain", "heir"]);
    onTestFinished(() => world.destroy());
    await world.inside("heir", "sysctl", "-qw", ...INHERITED);
    await world.inside("heir", ...SET_LINUX_DEFAULTS);
    const settingsOf = (host: "plain" | "heir") => world.inside(host, "sysctl", "-a", "-r", "^net.ipv[46].conf");
    expect(await settingsOf("heir")).toBe(await settingsOf("plain"));
  });
});
