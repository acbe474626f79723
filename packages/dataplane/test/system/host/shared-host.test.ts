import { existsSync } from "node:fs";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { programArguments } from "@arctic/testkit/base/programs.ts";
import { type Pair, startCarryingPair } from "@arctic/testkit/dataplanes/pair.ts";
import { PEER_A, PEER_B, routed, SERVICE_ROUTED, service } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

/** Other activity on a host that carries services: new network cards, its own traffic, Docker. */

const missingBridgeFilter = existsSync("/proc/sys/net/bridge") ? undefined : "no br_netfilter: load it with modprobe";

describeUnlessMissing((await missingForWorld()) ?? missingBridgeFilter, "a host with other tasks", () => {
  let pair: Pair;

  beforeAll(async () => {
    pair = await startCarryingPair();
  });

  afterAll(async () => {
    await pair?.destroy();
  });

  const onA = (command: string): Promise<string> => pair.world.inside("a", "sh", "-c", command);
  const forwarding = async (): Promise<string> =>
    (await onA("cat /proc/sys/net/ipv4/conf/lan0/forwarding /proc/sys/net/ipv4/conf/wan0/forwarding")).trim();

  test("carries traffic from a network card that appears later, without waiting for the next reconciliation", async () => {
    await onA("ip link add eth9 type bridge && ip link set eth9 up && ip addr add 10.99.9.1/24 dev eth9");
    const isOpen = async (): Promise<string> => (await onA("cat /proc/sys/net/ipv4/conf/eth9/forwarding")).trim();
    // The next regular reconciliation comes after 30 s.
    await expect.poll(isOpen, { timeout: 15_000, interval: 100 }).toBe("1");
    await onA("ip link del eth9");
  });

  test("leaves traffic to its own networks alone, even if a service's route contains them", async () => {
    const routes = [{ route_id: 1, priority: 0, dest_cidr: "10.0.0.0/8" }];
    await pair.apply(
      [service(SERVICE_ROUTED, "entry", PEER_B, { routes })],
      [service(SERVICE_ROUTED, "exit", PEER_A, { routes })],
    );
    await pair.active("a");
    await pair.world.inside("b", "ip", "route", "add", "10.71.1.0/24", "via", "10.71.2.1");
    await onA("sysctl -qw net.ipv4.ip_forward=1");
    await expect.poll(() => pair.ping("10.71.2.2"), { timeout: 15_000 }).toContain("3 received");
    const { tempest } = await pair.service("a", SERVICE_ROUTED);
    expect(tempest.packets_in).toBe(0);
    expect(await pair.pingAtOnce("10.71.3.2")).toContain("3 received");
  });

  test("reports a route without effect", async () => {
    const routes = [{ route_id: 1, priority: 0, dest_cidr: "10.71.2.0/24" }];
    await pair.apply([service(SERVICE_ROUTED, "entry", PEER_B, { routes })], []);
    expect(await pair.service("a", SERVICE_ROUTED)).toMatchObject({
      state: "degraded",
      reason: expect.stringContaining("its route to 10.71.2.0/24 has no effect"),
    });
    await pair.apply([routed("entry")], [routed("exit")]);
  });

  test("carries the TCP of clients behind a bridge whose packets pass the firewall, as Docker and Kubernetes want it", async () => {
    const toBridge = [
      "ip link add vmbr0 type bridge",
      "ip address flush dev lan0",
      "ip link set lan0 master vmbr0",
      "ip link set vmbr0 up",
      "ip address add 10.71.1.1/24 dev vmbr0",
      "sysctl -qw net.bridge.bridge-nf-call-iptables=1 net.bridge.bridge-nf-call-ip6tables=1",
    ];
    await onA(toBridge.join(" && "));
    // The kernel treats the second connection to a server differently from the first.
    const outcomes = async () =>
      [await pair.ask("tcp", "10.71.3.2", 10), await pair.ask("tcp", "10.71.3.2", 10)].map(({ outcome }) => outcome);
    await expect.poll(outcomes, { interval: 500 }).toEqual(["answered", "answered"]);
    const check = [...programArguments("arctic-dataplane"), "check", "--state-dir", `${pair.world.folder}/a`];
    expect(await pair.world.inside("a", process.execPath, ...check)).toContain(
      "nothing on this host blocks its services",
    );
    const { findings } = await pair.client("a").inspect(false);
    expect(findings.filter(({ text }) => text.includes("bridge"))).toEqual([]);
  });

  test("keeps forwarding enabled if another program enabled it later, as Docker does", async () => {
    expect(await forwarding()).toBe("1\n1");
    await pair.process("a").end("SIGTERM");
    expect(await forwarding()).toBe("1\n1");
    expect(await pair.pingAtOnce("10.71.2.2")).toContain("3 received");
  });
});
