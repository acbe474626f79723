import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { sampleOrAll } from "@arctic/testkit/base/repeats.ts";
import { networksPlan } from "@arctic/testkit/dataplanes/networks.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { onLan, routed } from "@arctic/testkit/dataplanes/plans.ts";
import { finishInside, type Host, makeHosts, missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { NetworkPlan } from "../../../src/plan/contract/plan.ts";

/**
 * The client and the server have no default route through their gateways, and filter by reverse path. They therefore
 * see only the ICMP errors whose source they route through the gateway.
 */

const FAMILIES = [
  { family: 4, client: "10.71.1.2", server: "10.71.3.2", absent: "10.71.3.99", entry: "10.71.1.1" },
  { family: 6, client: "fd71:1::2", server: "fd71:3::2", absent: "fd71:3::99", entry: "fd71:1::1" },
] as const;

const MAPPED = { real: "10.71.3.0/24", seen: "10.203.3.0/24", server: "10.203.3.2" };

/** firewalld's reverse path filter for IPv6, for which the kernel has no setting. */
const RP_FILTER_6 = `table ip6 rp { chain rp { type filter hook prerouting priority -300;
  icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept; fib saddr . iif oif missing drop; }; }`;

/** Prints the type and the source of the first ICMP error about a datagram, or `none`. */
const FIRST_ERROR = `
import select, socket, sys
address, size, hops = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
is6 = ":" in address
sock = socket.socket(socket.AF_INET6 if is6 else socket.AF_INET, socket.SOCK_DGRAM)
level, receive_errors, discover_mtu, hop_limit = (41, 25, 23, 16) if is6 else (0, 11, 10, 2)
PROBE = 3  # Do not fragment, and ignore the known path MTU.
for option, value in ((receive_errors, 1), (discover_mtu, PROBE), (hop_limit, hops)):
    sock.setsockopt(level, option, value)
sock.sendto(bytes(size), (address, 9))
if not select.select([sock], [], [], 6)[0]:
    sys.exit(print("none"))
error = sock.recvmsg(1, 512, socket.MSG_ERRQUEUE)[1][0][2]
kinds = {(2, 0): "too big", (1, 1): "prohibited", (1, 3): "unreachable", (1, 4): "closed", (3, 0): "expired"} if is6 else {
    (3, 4): "too big", (3, 13): "prohibited", (3, 1): "unreachable", (3, 3): "closed", (11, 0): "expired"}
print(kinds.get((error[5], error[6])), "from", socket.inet_ntop(sock.family, error[24:40] if is6 else error[20:24]))`;

const LARGE = { bytes: 1430 };
/** A refused or undelivered datagram may be lost while a path comes up. */
const PATIENCE = { timeout: 20_000 };

const missing = await missingForWorld();

/** Hides the identity map of users, so that the data plane uses only the rules that a user namespace allows. */
const AS_IN_CONTAINER = ["unshare", "-m", "sh", "-ec", 'mount --bind /proc/version /proc/$$/uid_map; exec "$@"', "sh"];

describe.each(
  sampleOrAll<[string, boolean, string[]]>([
    ["with an inner namespace", true, []],
    ["without an inner namespace", false, ["setpriv", "--bounding-set=-sys_admin"]],
    ["whose rules may not write headers", true, AS_IN_CONTAINER],
  ]),
)("gateways %s", (_, hasInnerNamespace, wrapper) => {
  describeUnlessMissing(missing, "send ICMP errors that pass a reverse path filter", () => {
    let pair: Pair;
    const shell = (host: Host, script: string): Promise<string> => pair.world.inside(host, "sh", "-ec", script);

    async function errorAt(host: Host, address: string, { bytes = 64, hops = 64 } = {}): Promise<string> {
      const argv = ["python3", "-c", FIRST_ERROR, address, String(bytes), String(hops)];
      const { stdout, stderr } = await finishInside(pair.world, host, ...argv);
      return `${stdout}${stderr}`.trim();
    }

    /** Without an inner namespace the host itself answers, from its own address in the LAN. */
    const nearSource = (destination: string, gateway: string): string => (hasInnerNamespace ? destination : gateway);

    async function applyNetworks(change: (plan: NetworkPlan) => NetworkPlan = (plan) => plan): Promise<void> {
      for (const host of ["b", "a"] as const) await pair.client(host).apply(change(await networksPlan(pair, host)));
      await Promise.all([pair.active("a"), pair.active("b")]);
    }

    /** Asks the server for large replies, until it has learned the path MTU from an error. */
    async function serverLearnsMtu(to: string, client: string): Promise<void> {
      const family = to.includes(":") ? "-6" : "-4";
      await shell("server", `ip ${family} route flush cache`);
      const route = async (): Promise<string> => {
        await finishInside(pair.world, "client", "python3", "-c", ASK_LARGE, to);
        return shell("server", `ip ${family} route get ${client}`);
      };
      await expect.poll(route, PATIENCE).toMatch(/mtu 1\d\d\d/);
    }

    beforeAll(async () => {
      pair = await startPair([], undefined, wrapper);
      for (const [host, near, far] of [
        ["client", 1, 3],
        ["server", 3, 1],
      ] as const) {
        await shell(
          host,
          `ip link add other up type veth peer name other-end; ip link set other-end up
          ip route replace default dev other; ip -6 route replace default dev other
          ip route add 10.71.${far}.0/24 via 10.71.${near}.1; ip -6 route add fd71:${far}::/64 via fd71:${near}::1
          sysctl -qw net.ipv4.conf.all.rp_filter=1; nft '${RP_FILTER_6}'`,
        );
      }
      await shell("b", "ip route add default via 10.71.2.1; ip -6 route add default via fd71:2::1");
      await pair.world.start("server", "python3", "-u", "-c", ANSWER_LARGE).waitFor(/listening/);
    });
    afterAll(() => pair?.destroy());

    describe("between networks", () => {
      beforeAll(() => applyNetworks());

      test.each(FAMILIES)("the entry reports a large IPv$family packet", async ({ server, entry }) => {
        await expect
          .poll(() => errorAt("client", server, LARGE), PATIENCE)
          .toBe(`too big from ${nearSource(server, entry)}`);
      });

      test.each(FAMILIES)("the exit reports a large IPv$family reply", ({ server, client }) =>
        serverLearnsMtu(server, client),
      );

      test.each(FAMILIES)("the exit reports an absent IPv$family server", async ({ absent }) => {
        await expect
          .poll(() => errorAt("client", absent), PATIENCE)
          .toMatch(/^unreachable from (10\.71\.3\.|fd71:3::)/);
      });

      test.each(FAMILIES)("traceroute shows the entry's IPv$family address", async ({ server, entry }) => {
        expect(await errorAt("client", server, { hops: 1 })).toBe(`expired from ${entry}`);
        // Only a rule that writes the header can hide the two inner namespaces.
        const hops = wrapper === AS_IN_CONTAINER ? 5 : 3;
        expect(await errorAt("client", server, { hops })).toBe(`closed from ${server}`);
      });

      test("a loose filter passes the error on a machine without a default route", async () => {
        await shell("client", "ip route delete default; sysctl -qw net.ipv4.conf.all.rp_filter=2");
        const error = await errorAt("client", "10.71.3.2", LARGE);
        await shell("client", "ip route add default dev other; sysctl -qw net.ipv4.conf.all.rp_filter=1");
        expect(error).toBe(`too big from ${nearSource("10.71.3.2", "10.71.1.1")}`);
      });

      test("an error arrives even if the gateway's owner exempts the flow from connection tracking", async () => {
        const chain = "chain raw { type filter hook prerouting priority raw; iifname lan0 udp dport 9 notrack; }";
        await shell("a", `nft 'table inet owner { ${chain}; }'`);
        const error = await errorAt("client", "10.71.3.2", LARGE);
        await shell("a", "nft delete table inet owner");
        expect(error).toMatch(/^(too big|prohibited) from/);
      });

      // A plain router's address would not pass here, and neither does the host's.
      if (hasInnerNamespace)
        test("an error passes the filters of a router in the LAN and of a machine behind that router", async () => {
          const behind = await makeHosts(["machine"]);
          onTestFinished(() => behind.destroy());
          await shell("a", "ip route add 10.71.1.128/30 via 10.71.1.2");
          await shell(
            "client",
            `ip link add routed up type veth peer name eth0 netns ${behind.name("machine")}
            ip address add 10.71.1.129/30 dev routed; sysctl -qw net.ipv4.ip_forward=1`,
          );
          const setUp = `ip link set eth0 up; ip address add 10.71.1.130/30 dev eth0
            ip route add 10.71.3.0/24 via 10.71.1.129; sysctl -qw net.ipv4.conf.all.rp_filter=1`;
          await behind.inside("machine", "sh", "-ec", setUp);
          const send = () =>
            behind.inside("machine", "python3", "-c", FIRST_ERROR, "10.71.3.2", `${LARGE.bytes}`, "64");
          await expect.poll(send, PATIENCE).toBe("too big from 10.71.3.2\n");
        });

      test("a router at the other site keeps its address", async () => {
        const reject = "udp dport 9 reject with icmp type admin-prohibited";
        await shell(
          "server",
          `ip address add 10.71.3.7/32 dev lo; ip route change 10.71.1.0/24 via 10.71.3.1 src 10.71.3.7
          nft 'table ip router { chain in { type filter hook prerouting priority 0; ${reject}; }; }'`,
        );
        await shell("b", "ip route add 10.71.3.50 via 10.71.3.2");
        const error = await errorAt("client", "10.71.3.50");
        await shell("server", "nft delete table ip router; ip route change 10.71.1.0/24 via 10.71.3.1");
        expect(error).toBe("prohibited from 10.71.3.7");
      });
    });

    // Without an inner namespace, the entry drops a ping that no rule allows, and sends no error.
    if (hasInnerNamespace)
      describe("under a rule for one port", () => {
        beforeAll(() =>
          applyNetworks(({ access, ...plan }) => ({
            ...plan,
            access: access && { ...access, matches: [{ sources: 0, destinations: 1, ports: ["udp/7"] }] },
          })),
        );

        test.each(FAMILIES)("the entry refuses an IPv$family ping", async ({ server }) => {
          const ping = async (): Promise<string> =>
            (await finishInside(pair.world, "client", "ping", "-n", "-c", "1", "-W", "2", server)).stdout;
          await expect.poll(ping, PATIENCE).toMatch(new RegExp(`From ${server} .*(filtered|prohibited)`));
        });
      });

    if (hasInnerNamespace)
      describe("with a mapped network", () => {
        beforeAll(async () => {
          await shell("client", `ip route add ${MAPPED.seen} via 10.71.1.1`);
          await applyNetworks((plan) => {
            const mapped: NetworkPlan = JSON.parse(JSON.stringify(plan).replaceAll(MAPPED.real, MAPPED.seen));
            const networks = (mapped.access?.networks ?? []).map((one) =>
              one.cidr === MAPPED.seen ? { cidr: MAPPED.real, as: MAPPED.seen } : one,
            );
            return { ...mapped, access: mapped.access && { ...mapped.access, networks } };
          });
        });

        test("the client's errors come from the mapped address", async () => {
          await expect
            .poll(() => errorAt("client", MAPPED.server, LARGE), PATIENCE)
            .toBe(`too big from ${MAPPED.server}`);
        });

        test("the exit reports a large reply", () => serverLearnsMtu(MAPPED.server, "10.71.1.2"));
      });

    describe.each([
      ["a masquerading service", false],
      ["a transparent service", true],
    ])("through %s", (_, fully_transparent) => {
      beforeAll(async () => {
        await pair.apply([{ ...routed("entry"), fully_transparent }], [{ ...routed("exit"), fully_transparent }]);
        await Promise.all([pair.active("a"), pair.active("b")]);
      });

      test.each(FAMILIES)("the entry reports a large IPv$family packet", async ({ server, entry }) => {
        await expect
          .poll(() => errorAt("client", server, LARGE), PATIENCE)
          .toBe(`too big from ${nearSource(server, entry)}`);
      });

      test.each(FAMILIES)("the exit reports a large IPv$family reply", ({ family, server, client }) =>
        serverLearnsMtu(server, fully_transparent ? client : { 4: "10.71.3.1", 6: "fd71:3::1" }[family]),
      );

      test.each(["10.71.3.1", "fd71:3::1"])("the exit refuses its own address %s", async (exit) => {
        await expect.poll(() => errorAt("client", exit), PATIENCE).toBe(`prohibited from ${exit}`);
      });
    });

    describe("through a service's own address", () => {
      beforeAll(async () => {
        await pair.apply([onLan("entry")], [onLan("exit")]);
        await Promise.all([pair.active("a"), pair.active("b")]);
        await shell("client", "ip route replace 10.71.3.0/24 via 10.71.1.50");
      });

      test("the entry reports a large packet", async () => {
        await expect.poll(() => errorAt("client", "10.71.3.2", LARGE), PATIENCE).toMatch(/^too big from/);
      });
    });
  });
});

/** Answers each datagram with one that does not fit the tunnel. */
const ANSWER_LARGE = `
import socket
sock = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
sock.bind(("::", 7))
print("listening")
while True:
    sock.sendto(bytes(${LARGE.bytes}), sock.recvfrom(1)[1])`;

const ASK_LARGE = `
import socket, sys
socket.socket(socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET, socket.SOCK_DGRAM).sendto(b"?", (sys.argv[1], 7))`;
