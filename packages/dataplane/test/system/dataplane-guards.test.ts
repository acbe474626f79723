import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { programArguments } from "@arctic/testkit/base/programs.ts";
import { type Pair, startCarryingPair } from "@arctic/testkit/dataplanes/pair.ts";
import { onLan, PEER_A, PEER_B, routed } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { overlayAddress, overlayMac, pairVni } from "../../src/base/addresses/overlay.ts";
import { vxlanName } from "../../src/plan/desired/names.ts";

const missing = await missingForWorld();

describeUnlessMissing(missing, "a data plane protects its host", () => {
  let pair: Pair;

  beforeAll(async () => {
    pair = await startCarryingPair();
  });

  afterAll(async () => {
    await pair?.destroy();
  });

  test("forwards only the services' traffic, although it enabled forwarding", async () => {
    const { world } = pair;
    expect((await world.inside("a", "cat", "/proc/sys/net/ipv4/conf/lan0/forwarding")).trim()).toBe("1");
    expect((await world.inside("a", "cat", "/proc/sys/net/ipv4/conf/all/forwarding")).trim()).toBe("0");
    // Host b has a return route, so it would answer an echo request if host a forwarded it.
    await world.inside("b", "ip", "route", "add", "10.71.1.0/24", "via", "10.71.2.1");
    await world.inside("b", "ip", "-6", "route", "add", "fd71:1::/64", "via", "fd71:2::1");
    try {
      expect(await pair.ping("10.71.2.2")).toContain("100% packet loss");
      expect(await pair.ping("fd71:2::2")).toContain("100% packet loss");
    } finally {
      await world.inside("b", "ip", "route", "del", "10.71.1.0/24");
      await world.inside("b", "ip", "-6", "route", "del", "fd71:1::/64");
    }
  });

  test("bounds every set that packets fill", async () => {
    const listings = await Promise.all([
      pair.world.inside("a", "nft", "-t", "list", "sets"),
      pair.world.behindVeth("a", "nft", "-t", "list", "sets"),
    ]);
    const filled = listings.flatMap((text) => text.split(/\bset /)).filter((set) => set.includes("dynamic"));
    expect(filled).not.toEqual([]);
    for (const set of filled) expect(Number(/size (\d+)/.exec(set)?.[1]), set).toBeLessThanOrEqual(65_535);
  });

  test("accepts VXLAN frames only through WireGuard", async () => {
    const { world } = pair;
    const device = vxlanName(PEER_B);
    const received = async (): Promise<number> =>
      JSON.parse(await world.behindVeth("a", "ip", "-j", "-s", "link", "show", device))[0].stats64.rx.packets;
    const inner = ["169.254.99.2", overlayMac(PEER_A)] as const;
    await world.inside(
      "client",
      "sh",
      "-c",
      [
        `ip addr add ${overlayAddress(PEER_B)}/128 dev c0 nodad`,
        `ip -6 route add ${overlayAddress(PEER_A)}/128 via fd71:1::1`,
        `ip link add forged type vxlan id ${pairVni(PEER_A, PEER_B)} local ${overlayAddress(PEER_B)} remote ${overlayAddress(PEER_A)} dstport 51841 nolearning dev c0`,
        "ip addr add 169.254.99.1/24 dev forged",
        "ip link set forged up",
        `ip neigh replace ${inner[0]} lladdr ${inner[1]} dev forged nud permanent`,
      ].join(" && "),
    );
    try {
      const before = await received();
      await world.inside("client", "sh", "-c", `ping -c 3 -i 0.2 -W 1 ${inner[0]} || true`);
      expect(
        Number(await world.inside("client", "cat", "/sys/class/net/forged/statistics/tx_packets")),
      ).toBeGreaterThan(2);
      expect(await received()).toBe(before);
    } finally {
      await world.inside(
        "client",
        "sh",
        "-c",
        `ip link del forged; ip addr del ${overlayAddress(PEER_B)}/128 dev c0; ip -6 route del ${overlayAddress(PEER_A)}/128`,
      );
    }
  });

  test("does not change foreign links, rules and tables", async () => {
    const { world } = pair;
    await world.inside(
      "a",
      "sh",
      "-c",
      "ip link add svc-foreign type veth peer name arx-foreign; ip rule add fwmark 0x77 lookup 77 priority 900; nft add table inet foreign",
    );
    await pair.apply([routed("entry"), onLan("entry")], [routed("exit"), onLan("exit")]);
    await pair.apply([routed("entry")], [routed("exit")]);
    expect(await world.inside("a", "ip", "-o", "link")).toMatch(/arx-foreign@svc-foreign/);
    expect(await world.inside("a", "ip", "rule")).toContain("lookup 77");
    expect(await world.inside("a", "nft", "list", "tables")).toContain("table inet foreign");
    await world.inside(
      "a",
      "sh",
      "-c",
      "ip link del svc-foreign; ip rule del priority 900; nft delete table inet foreign",
    );
  });

  test("a second data plane on the host is refused", async () => {
    const { world } = pair;
    const second = world.start(
      "a",
      process.execPath,
      ...programArguments("arctic-dataplane"),
      "--state-dir",
      `${world.folder}/a`,
      "--control-socket",
      `${world.folder}/a.sock`,
    );
    await second.waitFor(/a data plane is running already/);
    await second.ended;
    expect(second.process.exitCode).toBe(1);
  });

  test("forwards no other packets after its table was flushed and the data plane was killed", async () => {
    const { world } = pair;
    await pair.apply([routed("entry"), onLan("entry")], [routed("exit"), onLan("exit")]);
    await pair.active("a");
    await pair.process("a").end("SIGKILL");
    await world.inside("a", "nft", "flush", "ruleset");
    await world.inside("b", "ip", "route", "add", "10.71.1.0/24", "via", "10.71.2.1");
    await world.inside("b", "ip", "-6", "route", "add", "fd71:1::/64", "via", "fd71:2::1");
    expect((await world.inside("a", "cat", "/proc/sys/net/ipv4/conf/lan0/forwarding")).trim()).toBe("1");
    expect(await pair.ping("10.71.2.2")).toContain("100% packet loss");
    expect(await pair.ping("fd71:2::2")).toContain("100% packet loss");
  });

  test("after kill -9, --cleanup leaves the kernel as it was", async () => {
    const { world } = pair;
    await world.inside(
      "a",
      process.execPath,
      ...programArguments("arctic-dataplane"),
      "--cleanup",
      "--state-dir",
      `${world.folder}/a`,
      "--control-socket",
      `${world.folder}/a.sock`,
    );
    expect(await world.kernelStateOf("a")).toBe(pair.kernelBefore("a"));
    const { stdout } = await promisify(execFile)("ls", [`${world.folder}/a`]);
    expect(stdout).not.toMatch(/plan\.json|sysctls\.json|numbers\.json/);
  });
});
