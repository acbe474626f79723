import { readFileSync } from "node:fs";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { PROBES } from "@arctic/testkit/probes/probes.ts";
import { expect, test } from "vitest";
import { eventually, must } from "./support/commands.ts";
import { FIRST_PAGE_ACTIONS } from "./support/from-first-page.ts";
import { testPages } from "./support/pages.ts";

const SOUTH_PC = "192.168.2.10";
const FETCH = `curl -sf -m 5 http://${SOUTH_PC}/`;
const DOWNLOAD = `for i in 1 2 3; do curl -sf -m 20 -o /dev/null http://${SOUTH_PC}:81/large || exit 1; done`;

describeUnlessMissing(await missingForWorld(), "spare machines beside stateful routers", () => {
  const current = testPages([["first-network", "output"]], FIRST_PAGE_ACTIONS, "spare-machines");
  const on = (machine: string, line: string) => must(current(), machine, line);
  const until = (machine: string, line: string) => eventually(current(), machine, line);
  const arctic = (line: string) => on("cloud", `arctic ${line}`);
  const serve = (machine: string, address: string) =>
    on(machine, `python3 ${PROBES} serve ${address} 7000 >log 2>&1 & until grep -qs listening log; do sleep 0.1; done`);

  /** Waits until the server sees TCP and UDP from this source. */
  async function expectSeen(machine: string, from: string, to: string, seen = from) {
    const probes = `${from} ${to} tcp/7000,${from} ${to} udp/7000`;
    const sources = async () => Object.values(JSON.parse(await on(machine, `python3 ${PROBES} probe '${probes}' ''`)));
    await expect.poll(sources, { timeout: 60_000 }).toEqual([seen, seen]);
  }

  test("the page has at most ten Arctic commands, and one route for each router", () => {
    const page = readFileSync(new URL("../../../docs/tasks/first-network.md", import.meta.url), "utf8");
    expect(page.match(/^[\w-]+ # arctic /gm)?.length).toBeLessThanOrEqual(10);
    expect(page.match(/^\w+-router # /gm)).toEqual(["north-router # ", "south-router # "]);
  });

  test("a client with a route of its own, or one that follows a redirect, keeps working", async () => {
    await on("south-pc", "mkdir www; head -c 3000000 /dev/zero >www/large; busybox httpd -p 81 -h www");
    await on("north-pc", DOWNLOAD);
    await on("north-pc", `ip route add 192.168.2.0/24 via 192.168.1.5; ${DOWNLOAD}; ip route delete 192.168.2.0/24`);
    const redirects = (value: number) => `sysctl -qw net.ipv4.conf.eth0.accept_redirects=${value}`;
    await on("north-pc", `${redirects(1)}; ping -c 1 192.168.1.5`);
    // A router sends no more redirects to an address that has ignored nine of them.
    const fresh = "192.168.1.77";
    await on("north-pc", `ip address add ${fresh}/24 dev eth0`);
    const download = DOWNLOAD.replace("curl", `curl --interface ${fresh}`);
    await until("north-pc", `${download}; ip route get ${SOUTH_PC} | grep redirected`);
    await on("north-pc", `${redirects(0)}; ip address delete ${fresh}/24 dev eth0; ip route flush cache; ${DOWNLOAD}`);
  });

  test("replies return through the router as soon as a flushed table is back", async () => {
    await on("north", "nft flush ruleset; until nft list chain inet arctic router_request; do sleep 0.05; done");
    await on("north-pc", FETCH);
  });

  test("replies return through a router that answers ARP with a virtual address", async () => {
    const virtual = "ip neighbour replace 192.168.1.1 lladdr 00:00:5e:00:01:01 dev eth0 nud permanent";
    await on(
      "north-router",
      `ip link add vrrp0 link br0 up address 00:00:5e:00:01:01 type macvlan mode bridge
      ip address add 169.254.0.1/32 dev vrrp0; sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.vrrp0.rp_filter=0`,
    );
    await on(
      "north",
      `${virtual}; nft flush ruleset; until nft list chain inet arctic router_first; do sleep 0.05; done`,
    );
    await until("north-pc", FETCH);
    await on("north", "ip neighbour delete 192.168.1.1 dev eth0");
  });

  test("a gateway's programs see the client's address, although its LAN is masqueraded", async () => {
    await serve("south", "192.168.2.5");
    await serve("south-pc", SOUTH_PC);
    await arctic("access allow --from north --to south.gateway");
    await expectSeen("north-pc", "192.168.1.10", SOUTH_PC, "192.168.2.5");
    await expectSeen("north-pc", "192.168.1.10", "192.168.2.5");
  });

  test("status reports a LAN whose replies do not return, and its advice cures that", async () => {
    await arctic("networks update south --no-masquerade");
    await until("north-pc", "! ping -c 4 -i 0.2 -W 1 192.168.2.10");
    await until("cloud", "arctic status | grep 'no reply from 192.168.2.0/24'");
    const [advice = ""] =
      /arctic networks update .*/.exec((await current().run("cloud", "arctic status")).output) ?? [];
    await on("cloud", advice);
    await until("north-pc", FETCH);
    await until("cloud", "arctic status | grep 'No problems'");
  });

  test("a gateway without a LAN gets an address, which rules reach and its programs use", async () => {
    expect(await arctic("networks add 10.99.0.1 --peer cloud --own-address")).toContain("must route 10.99.0.1/32");
    await on("north-router", "ip route add 10.99.0.1 via 192.168.1.5");
    await until("cloud", FETCH);
    await serve("cloud", "10.99.0.1");
    await until("north-pc", "ping -c 1 -W 1 10.99.0.1");
    expect((await current().run("north-pc", "curl -s -m 5 http://10.99.0.1/")).code).toBe(7);
    await arctic("access allow --from north --to cloud-host");
    await expectSeen("north-pc", "192.168.1.10", "10.99.0.1");
    expect(await on("north-pc", "curl -s -m 5 http://203.0.113.1/")).toBe("Hello from cloud\n");
    await arctic("access allow --from cloud-host --to south.gateway");
    await until(
      "cloud",
      "python3 -c 'import socket; print(socket.create_connection((\"192.168.2.5\", 7000), 3).recv(99))' | grep 10.99.0.1",
    );
    await until("cloud", "arctic status | grep 'No problems'");
  });

  test("the address has a name, and goes with its network", async () => {
    await arctic(`names add wiki ${SOUTH_PC}`);
    await until("north-pc", "busybox nslookup -type=a cloud.arctic.internal 192.168.1.5 | grep 10.99.0.1");
    await arctic("access delete north-to-cloud-host --yes");
    await arctic("access delete cloud-host-to-south.gateway --yes");
    await arctic("networks delete cloud-host --yes");
    await until("cloud", "! ip -4 address | grep 10.99.0.1");
    await until("laptop", FETCH);
  });

  test.each([
    ["10.0.0.9", "lies in a subnet of eth0 on cloud"],
    ["10.99.0.0/24", "must be one IPv4 address"],
    ["fd00::1", "must be one IPv4 address"],
    [SOUTH_PC, "the network south"],
  ])("%s is refused as an own address", async (address, reason) => {
    const { code, output } = await current().run("cloud", `arctic networks add ${address} --peer cloud --own-address`);
    expect([code === 0, output]).toEqual([false, expect.stringContaining(reason)]);
  });
});
