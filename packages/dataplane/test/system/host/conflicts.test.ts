import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { programArguments } from "@arctic/testkit/base/programs.ts";
import { type Pair, startCarryingPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed, SERVICE_ROUTED } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";

const missing = await missingForWorld();

/** A firewall as Docker configures it: forwarded traffic is dropped unless it belongs to a container. */
const DOCKER = `table ip filter {
  chain DOCKER-USER {
    counter return
  }
  chain DOCKER-FORWARD {
    iifname "docker0" accept
  }
  chain FORWARD {
    type filter hook forward priority filter; policy drop;
    counter jump DOCKER-USER
    counter jump DOCKER-FORWARD
  }
}
`;

/** A firewall as firewalld configures it: traffic is rejected unless a service of the zone lists it. */
const FIREWALLD = `table inet site {
  chain filter_INPUT {
    type filter hook input priority filter + 10; policy accept;
    ct state { established, related } accept
    iifname "lo" accept
    meta l4proto { icmp, ipv6-icmp } accept
    tcp dport 22 accept
    reject with icmpx admin-prohibited
  }
  chain filter_FORWARD {
    type filter hook forward priority filter + 10; policy accept;
    ct state { established, related } accept
    reject with icmpx admin-prohibited
  }
}
`;

describeUnlessMissing(missing, "beside other programs' rules and settings", () => {
  let pair: Pair;

  beforeAll(async () => {
    pair = await startCarryingPair();
  });

  afterAll(async () => {
    await pair?.destroy();
  });

  const load = async (host: "a" | "b", rules: string): Promise<void> => {
    await pair.world.inside(host, "nft", "-f", await pair.world.file(`${host}-foreign.nft`, rules));
  };
  /** The output of `arctic-dataplane check`, and its exit code. */
  const check = async (host: "a" | "b"): Promise<{ lines: string[]; code: number }> => {
    const { folder, name } = pair.world;
    const argv = [...programArguments("arctic-dataplane"), "check", "--state-dir", `${folder}/${host}`];
    return promisify(execFile)("ip", ["netns", "exec", name(host), process.execPath, ...argv]).then(
      ({ stdout }) => ({ lines: linesOf(stdout), code: 0 }),
      ({ stdout, code }) => ({ lines: linesOf(stdout), code }),
    );
  };
  const linesOf = (text: string): string[] => text.split("\n").filter((line) => line !== "");
  /** The commands that a finding names. */
  const commandsIn = (lines: readonly string[]): string[] =>
    lines.flatMap((line) =>
      line.split("; ").flatMap((part) => /(nft insert rule|iptables-nft -I) .*/.exec(part)?.[0] ?? []),
    );
  const obey = async (host: "a" | "b", lines: readonly string[]): Promise<void> => {
    for (const command of commandsIn(lines)) await pair.world.inside(host, "sh", "-c", command.replaceAll('"', "'\"'"));
  };
  const stateOn = (host: "a" | "b") => pair.service(host, SERVICE_ROUTED);

  test("a host without them has no conflicts", async () => {
    expect(await check("a")).toEqual({ lines: ["nothing on this host blocks its services"], code: 0 });
  });

  test("rules like Docker's are reported by check and by the service, and the suggested rule helps", async () => {
    await pair.world.inside("a", "sh", "-c", "ip link add docker0 type bridge && ip link set docker0 up");
    await load("a", DOCKER);
    expect(await pair.ping("10.71.3.2")).toContain("100% packet loss");
    const { lines, code } = await check("a");
    expect(code).toBe(1);
    expect(lines).toEqual([expect.stringMatching(/chain FORWARD of table ip filter.* drops the packets .* from lan0/)]);
    expect(await stateOn("a")).toMatchObject({
      state: "degraded",
      reason: expect.stringContaining("the firewall's chain FORWARD of table ip filter"),
    });
    await obey("a", lines);
    expect((await check("a")).code).toBe(0);
    expect(await pair.pingAtOnce("10.71.3.2")).toContain("3 received");
    await pair.active("a");
    await pair.world.inside("a", "sh", "-c", "nft delete table ip filter; ip link del docker0");
  });

  test("rules like firewalld's are reported, and the suggested rules help", async () => {
    await load("a", FIREWALLD);
    expect(await pair.ask("tcp", "10.71.3.2", 10)).not.toMatchObject({ outcome: "answered" });
    expect(await pair.ping("fd71:3::2")).not.toContain("3 received");
    const { lines } = await check("a");
    expect(lines.map((line) => /from lan0 to \S+|UDP port 51840/.exec(line)?.[0])).toEqual([
      "from lan0 to fd71:3::/64.",
      "from lan0 to 10.71.3.0/24.",
      "UDP port 51840",
    ]);
    expect(await stateOn("a")).toMatchObject({
      state: "inactive",
      reason: expect.stringContaining("chain filter_FORWARD of table inet site"),
    });
    await obey("a", lines);
    expect((await check("a")).lines).toEqual(["nothing on this host blocks its services"]);
    expect(await pair.ask("tcp", "10.71.3.2", 10)).toMatchObject({ outcome: "answered" });
    await expect.poll(() => pair.ping("fd71:3::2")).toContain("3 received");
    await pair.world.inside("a", "nft", "delete", "table", "inet", "site");
    await pair.active("a");
  });

  test("a connection that passes overrules the finding that the firewall drops all", async () => {
    // The host's own programs do not cross the chain.
    await load("a", "table inet closed { chain forward { type filter hook forward priority 0; policy drop; }; }\n");
    onTestFinished(async () => void (await pair.world.inside("a", "nft", "delete table inet closed")));
    const connect = 'import socket; socket.create_connection(("10.71.3.2", 9000), 10, ("10.71.1.1", 0))';
    const state = async () => (await pair.service("a", SERVICE_ROUTED)).state;
    await expect.poll(state, { timeout: 20_000 }).toBe("inactive");
    await pair.world.inside("a", "python3", "-c", connect);
    await expect.poll(state, { timeout: 20_000 }).toBe("active");
  });

  test("strict reverse-path filtering at an exit without a route back stops nothing", async () => {
    await pair.world.inside("b", "sh", "-c", "echo 1 > /proc/sys/net/ipv4/conf/all/rp_filter");
    expect(await pair.pingAtOnce("10.71.3.2")).toContain("3 received");
    expect(await pair.ask("tcp", "10.71.3.2", 10)).toMatchObject({ outcome: "answered" });
    expect((await check("b")).code).toBe(0);
  });

  test("services work with ip_forward=0, and with strict reverse-path filtering and a default route", async () => {
    const { world } = pair;
    expect((await world.inside("a", "cat", "/proc/sys/net/ipv4/ip_forward")).trim()).toBe("0");
    await world.inside("a", "ip", "route", "add", "default", "via", "10.71.2.2");
    await world.inside("b", "ip", "route", "add", "default", "via", "10.71.2.1");
    for (const host of ["a", "b"] as const) {
      await world.inside(host, "sh", "-c", "for f in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 1 > $f; done");
    }
    await pair.apply([routed("entry")], [routed("exit")]);
    try {
      expect((await check("b")).code).toBe(0);
      expect(await pair.pingAtOnce("10.71.3.2")).toContain("3 received");
      expect(await pair.ask("tcp", "10.71.3.2", 10)).toMatchObject({ outcome: "answered" });
    } finally {
      for (const host of ["a", "b"] as const) await world.inside(host, "ip", "route", "del", "default");
    }
  });

  test("a route to the peer through another program's tunnel is reported", async () => {
    const { world } = pair;
    await world.inside("a", "sh", "-c", "ip tuntap add dev vpn0 mode tun && ip link set vpn0 up");
    await world.inside("a", "ip", "route", "add", "10.71.2.2/32", "dev", "vpn0");
    try {
      expect((await check("a")).lines).toContainEqual(
        expect.stringMatching(/^the route to b \(10\.71\.2\.2\) leads through vpn0/),
      );
    } finally {
      await world.inside("a", "ip", "link", "del", "vpn0");
    }
  });
});
