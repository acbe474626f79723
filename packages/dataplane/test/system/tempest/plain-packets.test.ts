import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { joinNetworks, legTowardB, networksPlan, TOWARD_B } from "@arctic/testkit/dataplanes/networks.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { PEER_C } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test, vi } from "vitest";

const SERVERS = { 4: "10.71.3.2", 6: "fd71:3::2" } as const;
const TOWARD_C = "svc_7CX5ZZKBKACTAV9WEVGEMMVR02";
const SOON = { timeout: 20_000 };

/** Drops large packets without an ICMP message, and fragments too. */
const NARROW = `table inet narrow { chain narrow { type filter hook prerouting priority -500;
  iifname wan0 meta l4proto udp meta length > 1450 drop; iifname wan0 ip frag-off & 0x3fff != 0 drop; }; }`;

const FORGED = "table inet forged { chain forged { type filter hook input priority 0; ip protocol icmp counter; }; }";

/** Sends a plain packet from the inner namespace, past this gateway's own rules. */
const forgedPing = (source: string): string =>
  `ip address add ${source}/32 dev lo; ping -n -c 1 -W 1 -m 3 -I ${source} ${SERVERS[4]}`;

describeUnlessMissing(await missingForWorld(), "packets between networks", () => {
  let pair: Pair;

  beforeAll(async () => {
    pair = await startPair();
    await joinNetworks(pair);
    await untilPlain();
  });
  afterAll(() => pair?.destroy());

  const onClient = (command: string) => pair.world.inside("client", "sh", "-c", `${command} 2>&1; true`);
  const ping = (bytes: number, family: 4 | 6 = 4, flags = "-M do") => {
    const flush = "ip route flush cache; ip -6 route flush cache; true";
    const payload = bytes - (family === 4 ? 28 : 48);
    return pair.world
      .inside("server", "sh", "-c", flush)
      .then(() => onClient(`${flush}; ping -n -c 1 -W 2 ${flags} -s ${payload} ${SERVERS[family]}`));
  };
  const untilPlain = () => vi.waitFor(async () => expect(await ping(1420)).toContain("1 received"), SOON);

  async function vxlanPackets(): Promise<number> {
    const links = JSON.parse(await pair.world.behindVeth("a", "ip", "-s", "-j", "link", "show", "type", "vxlan"));
    const { rx, tx } = links.find((link: { ifname?: string }) => link.ifname === "arx-WEVGEMMVRZ").stats64;
    return rx.packets + tx.packets;
  }

  /** Returns the output of a stream of pings that lasts longer than the change. */
  async function pingsDuring(change: () => Promise<unknown>): Promise<string> {
    const pings = pair.world.start("client", "ping", "-n", "-i", "0.005", "-c", "600", SERVERS[4]);
    await pings.waitFor(/icmp_seq=20 /);
    await change();
    await pings.ended;
    return pings.output();
  }

  test.each([4, 6] as const)("of IPv%i have WireGuard's own MTU, and pass no VXLAN device", async (family) => {
    const before = await vxlanPackets();
    expect(await ping(1420, family)).toContain("1 received");
    expect(await ping(1421, family)).toMatch(/mtu ?= ?1420/);
    expect(await ping(4000, 4, "-M dont")).toContain("1 received");
    expect(await vxlanPackets()).toBe(before);
  });

  test("carry TCP and UDP, and are counted", async () => {
    const before = await pair.service("a", TOWARD_B);
    const vxlan = await vxlanPackets();
    for (const protocol of ["tcp", "udp"] as const)
      for (const address of Object.values(SERVERS))
        expect(await pair.ask(protocol, address, 3)).toMatchObject({ outcome: "answered" });
    expect((await pair.service("a", TOWARD_B)).tempest.packets_out).toBeGreaterThan(before.tempest.packets_out);
    expect(await vxlanPackets()).toBe(vxlan);
  });

  test("get the far gateway's ICMP errors, whose source is in no network", async () => {
    expect(await ping(100, 4, "-t 2")).toContain("Time to live exceeded");
    const plan = await networksPlan(pair, "b");
    await pair.client("b").apply({ ...plan, access: plan.access && { ...plan.access, matches: [] } });
    expect(await ping(100)).toContain("Packet filtered");
    await joinNetworks(pair);
  });

  test("cannot come from a network that the peer does not have", async () => {
    await pair.world.inside("server", "nft", FORGED);
    const forge = (source: string) =>
      pair.world.behindVeth("a", "sh", "-c", `${forgedPing(source)}; ip address delete ${source} dev lo`);
    await forge("10.71.8.1");
    expect(await pair.world.inside("server", "nft", "list table inet forged")).toContain("packets 0 ");
    // The same method works from the peer's own network.
    await forge("10.71.1.9");
    expect(await pair.world.inside("server", "nft", "list table inet forged")).toContain("packets 1 ");
  });

  test("move to VXLAN while their network has a second gateway, and none is lost", async () => {
    const plan = await networksPlan(pair, "a");
    const [b] = plan.peers;
    const tunnel = { public_key: Buffer.alloc(32, 7).toString("base64url"), port: 51840 };
    const twin = legTowardB(TOWARD_C, "entry", PEER_C);
    const withTwin = {
      ...plan,
      peers: [...plan.peers, { ...b, peer_id: PEER_C, name: "c", addresses: ["10.71.2.3"], tunnel }],
      services: [...plan.services, { ...twin, routes: twin.routes.map((route) => ({ ...route, priority: -1 })) }],
    };
    expect(await pingsDuring(() => pair.client("a").apply(withTwin))).toContain("600 received");
    expect(await ping(1420)).toContain("(mtu = 1350)");
    const before = await vxlanPackets();
    expect(await ping(1350)).toContain("1 received");
    expect(await vxlanPackets()).toBe(before + 2);
    expect(await pingsDuring(() => pair.client("a").apply(plan))).toContain("600 received");
    await untilPlain();
  });

  test("keep their MTU when a data plane restarts", async () => {
    await pair.process("a").end("SIGKILL");
    // No offer can arrive.
    await pair.world.inside("a", "ip", "link", "set", "wan0", "down");
    await pair.restart("a");
    expect(await ping(1421)).toContain("(mtu = 1420)");
    await pair.world.inside("a", "ip", "link", "set", "wan0", "up");
    await untilPlain();
  });

  test("follow a path that silently drops large packets", async () => {
    await pair.world.inside("b", "nft", NARROW);
    await expect.poll(() => ping(1420), { timeout: 40_000 }).toContain("(mtu = 1376)");
    expect(await ping(1376)).toContain("1 received");
    await pair.world.inside("b", "nft", "delete table inet narrow");
  });

  test("return to VXLAN if the peer no longer takes plain packets", async () => {
    await pair.process("b").end("SIGTERM");
    await pair.restart("b", [], ["setpriv", "--bounding-set=-sys_admin"]);
    await joinNetworks(pair);
    await expect.poll(() => ping(1280), SOON).toContain("1 received");
    const before = await vxlanPackets();
    expect(await ping(1280)).toContain("1 received");
    expect(await vxlanPackets()).toBe(before + 2);
  });
});
