import { fileURLToPath } from "node:url";
import type { DataplaneClient } from "@arctic/dataplane";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { dataplanesOn, startCluster } from "@arctic/testkit/cluster/cluster.ts";
import { PEER_A, PEER_B, planOf, planPeer, routed } from "@arctic/testkit/dataplanes/plans.ts";
import { useCubic } from "@arctic/testkit/hosts/congestion-control.ts";
import { type Child, makeHosts, missingForWorld, type World } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

/**
 * Each uplink has a NAT that accepts only addresses from its own network. Host a has a strict reverse path filter and
 * no policy routes.
 *
 *     client ── a ── wan0 10.70.0.2 ── nat0 198.18.0.10 ──┬── 198.18.0.2 b ── server
 *                 └─ wan1 10.70.1.2 ── nat1 198.18.0.11 ──┘
 */

const HOSTS = ["client", "a", "nat0", "nat1", "b", "server"] as const;
type Host = (typeof HOSTS)[number];
const support = (name: string): string =>
  fileURLToPath(new URL(`../../../../../testkit/src/traffic/${name}`, import.meta.url));
const WAIT = { timeout: 60_000, interval: 200 };

describeUnlessMissing(await missingForWorld(), "a host with two uplinks behind NAT", () => {
  let world: World<Host>;
  let a: { child: Child; client: DataplaneClient };
  let b: typeof a;

  const shell = (host: Host, ...lines: string[]) => world.inside(host, "sh", "-ec", lines.join("\n"));
  const cable = (from: Host, link: string, to: Host, other: string) =>
    shell(from, `ip link add ${link} up type veth peer name ${other} netns ${world.name(to)}`);
  const up = (link: string, cidr: string) => `ip addr add ${cidr} dev ${link}; ip link set ${link} up`;

  async function addLine(number: 0 | 1): Promise<void> {
    const nat = `nat${number}` as const;
    await cable("b", nat, nat, "out");
    await cable("a", `wan${number}`, nat, "site");
    await shell("b", `ip link set ${nat} master br0`);
    await shell(
      nat,
      up("out", `198.18.0.1${number}/24`),
      up("site", `10.70.${number}.1/24`),
      "sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=1",
      "nft 'table ip line { chain nat { type nat hook postrouting priority 100; oifname out masquerade; }; chain cut { type filter hook forward priority 0; }; }'",
    );
    const route = `ip route add default via 10.70.${number}.1 metric ${number + 1}`;
    await shell("a", up(`wan${number}`, `10.70.${number}.2/24`), route);
  }

  async function start(host: "a" | "b", ...flags: string[]): Promise<typeof a> {
    const gateways = dataplanesOn([host], { flags: ["--remove-on-stop", ...flags] });
    const cluster = await startCluster({ world, gateways });
    return { child: cluster.process(host, "arctic-dataplane"), client: cluster.dataplane(host) };
  }

  const lines = async () =>
    (await a.client.observe()).uplinks?.map(({ name, state, carries }) => `${name} ${state} ${carries}`);
  const call = async () =>
    JSON.parse(await world.inside("client", process.execPath, support("lan-client.ts"), "udp", "10.71.3.2", "3"))
      .outcome;
  const linkTo = async (address: string) =>
    JSON.parse(await world.inside("a", "ip", "-j", "route", "get", address))[0].dev;
  /**
   * Drops the packets that enter an uplink's NAT on the interface `link`. If `link` is omitted, restores the uplink.
   */
  const cut = (nat: Host, link?: "site" | "out") =>
    shell(
      nat,
      "nft flush chain ip line cut",
      link === undefined ? "" : `nft add rule ip line cut iifname ${link} drop`,
    );

  beforeAll(async () => {
    world = await makeHosts(HOSTS);
    await Promise.all([cable("client", "eth0", "a", "lan0"), cable("server", "eth0", "b", "lan0")]);
    await Promise.all([
      shell("client", up("eth0", "10.71.1.2/24"), "ip route add default via 10.71.1.1"),
      shell("server", up("eth0", "10.71.3.2/24"), "ip link set lo up; ip route add default via 10.71.3.1"),
      shell("a", up("lan0", "10.71.1.1/24"), "ip link set lo up; sysctl -qw net.ipv4.conf.all.rp_filter=1"),
      shell(
        "b",
        "ip link set lo up; ip link add br0 type bridge",
        up("br0", "198.18.0.2/24"),
        up("lan0", "10.71.3.1/24"),
      ),
    ]);
    await useCubic(world, ["client", "server"]);
    await addLine(0);
    [a, b] = await Promise.all([start("a", "--uplinks", "wan0,wan1:backup"), start("b")]);
    await world.start("server", process.execPath, support("lan-server.ts")).waitFor(/listening/);
    const peerA = planPeer(PEER_A, "a", ["10.70.0.2"], await a.client.identity());
    const peerB = planPeer(PEER_B, "b", ["198.18.0.2"], await b.client.identity());
    await b.client.apply(planOf(PEER_B, [peerA], [routed("exit")]));
    await a.client.apply(planOf(PEER_A, [peerB], [routed("entry")]));
  });

  afterAll(async () => {
    for (const host of [a, b]) host?.client.close();
    await world?.destroy();
  });

  test("reports a link that does not exist yet, and measures it when it appears", async () => {
    await expect.poll(lines, WAIT).toEqual(["wan0 up all", "wan1 missing nothing"]);
    await addLine(1);
    await expect.poll(lines, WAIT).toEqual(["wan0 up all", "wan1 up nothing"]);
    await expect.poll(call, WAIT).toBe("answered");
  });

  test("moves the tunnel and its own connections when a line dies in one direction, and moves back", async () => {
    const overLinks = async () => (await a.client.observe()).peers[0]?.tunnel?.over_links;
    // If the first handshake takes more than a second, the tunnel starts over the links and finds the direct path later.
    await expect.poll(overLinks, WAIT).toBeUndefined();
    await cut("nat0", "out");
    await expect.poll(lines, WAIT).toEqual(["wan0 down nothing", "wan1 up all"]);
    await expect.poll(call, WAIT).toBe("answered");
    expect(await overLinks()).toBeUndefined();
    await expect.poll(() => linkTo("198.18.0.2"), WAIT).toBe("wan1");
    expect(await linkTo("203.0.113.9")).toBe("wan0");
    await cut("nat0");
    await expect.poll(lines, WAIT).toEqual(["wan0 up all", "wan1 up nothing"]);
    await cut("nat1", "site");
    await expect.poll(call, WAIT).toBe("answered");
  });

  test("follows a new address of a line, also after a firewall has flushed the ruleset", async () => {
    await shell("a", "ip addr flush wan0", up("wan0", "10.70.0.77/24"), "ip route add default via 10.70.0.1 metric 1");
    await shell("a", "nft flush ruleset");
    await expect.poll(() => shell("a", "nft list ruleset"), WAIT).toContain("saddr set 10.70.0.77");
    await expect.poll(call, WAIT).toBe("answered");
    expect(await shell("a", "ip rule")).not.toContain("10.70.0.2 ");
  });

  test("leaves nothing behind", async () => {
    await a.child.end("SIGTERM");
    expect(
      await shell("a", "nft list tables; ip rule | grep 'proto 97' || true; ip route show table all proto 97"),
    ).toBe("");
  });
});
