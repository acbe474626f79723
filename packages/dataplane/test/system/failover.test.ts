import { existsSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { PeerId } from "@arctic/core";
import { Access, type Network } from "@arctic/core/access";
import type { PlanPeer } from "@arctic/dataplane";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { PEER_A, PEER_B, PEER_C, planOf, planPeer } from "@arctic/testkit/dataplanes/plans.ts";
import { LAN_SERVER, SILENCE, startTwoExits, type TwoExits } from "@arctic/testkit/dataplanes/two-exits.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { planFromAccess } from "../../../controlplane/src/host-plan/plan-from-access.ts";

const missing = await missingForWorld();
const EXITS_SEEN = fileURLToPath(new URL("./support/exits-seen.ts", import.meta.url));

const KEEPALIVED = "/usr/sbin/keepalived";
const KEEPALIVED_CONF = new URL("../../../../examples/shared-gateway/keepalived.conf", import.meta.url);

const EXIT_B = "10.71.9.1";
const EXIT_C = "10.71.9.3";
/** Maps each client address to the exit address that the server sees, for TCP and for UDP. */
type Seen = Record<string, readonly [tcp: string, udp: string]>;

describeUnlessMissing(missing, "a network behind two exits", () => {
  let exits: TwoExits;

  beforeAll(async () => {
    exits = await startTwoExits();
    for (let at = 3; at < 9; at += 1)
      await exits.world.inside("client", "ip", "addr", "add", `10.71.1.${at}/24`, "dev", "c0");
  });
  afterAll(() => exits?.destroy());

  /** Connects repeatedly until all of these clients use the expected exits. */
  const untilSeen = async (addresses: readonly string[], isExpected: (seen: Seen) => boolean): Promise<Seen> => {
    for (const endsAt = performance.now() + 60_000; ; await sleep(50)) {
      const seen: Seen = JSON.parse(
        await exits.world.inside("client", process.execPath, EXITS_SEEN, "10.71.9.2", ...addresses),
      );
      if (isExpected(seen)) return seen;
      if (performance.now() > endsAt) throw new Error(`the exits stay ${JSON.stringify(seen)}`);
    }
  };
  const untilAllBy = (exit: string) =>
    untilSeen(["10.71.1.2"], (seen) =>
      Object.values(seen)
        .flat()
        .every((address) => address === exit),
    );

  test("TCP and UDP move when the exit with the higher priority dies silently, and back when it answers again", async () => {
    await exits.apply({ priority: 10 }, {});
    await untilAllBy(EXIT_B);
    await exits.world.inside("b", "nft", SILENCE);
    await untilAllBy(EXIT_C);
    await exits.world.inside("b", "nft", "delete table inet silence");
    await untilAllBy(EXIT_B);
  });

  test("they move when the exit's link into the network loses its carrier", async () => {
    await exits.world.inside("server", "ip", "link", "set", "s0", "down");
    await untilAllBy(EXIT_C);
    const { services } = await exits.on("b").observe();
    expect(services[0]).toMatchObject({ state: "inactive", reason: expect.stringContaining("lan0, the interface to") });
    await exits.world.inside("server", "ip", "link", "set", "s0", "up");
    await exits.world.inside("server", "ip", "route", "replace", EXIT_B, "dev", "s0", "src", "10.71.9.2");
    await untilAllBy(EXIT_B);
  });

  test("exits with weights share the clients, and each client has one exit for TCP and UDP", async () => {
    await exits.apply({ weight: 50 }, { weight: 50 });
    const addresses = [2, 3, 4, 5, 6, 7, 8].map((last) => `10.71.1.${last}`);
    const seen = await untilSeen(addresses, (all) =>
      Object.values(all).every(([tcp, udp]) => tcp !== "" && tcp === udp),
    );
    expect(new Set(Object.values(seen).flat())).toEqual(new Set([EXIT_B, EXIT_C]));
  });

  /** Follows examples/shared-gateway. Here b and c are the two gateways of the server's network. */
  describeUnlessMissing(existsSync(KEEPALIVED) ? undefined : "keepalived is not installed", "with VRRP", () => {
    test("a network works both ways when its first gateway dies", async () => {
      const { world, on } = exits;
      const toLan = [
        "ip link add br0 type bridge && ip link set br0 up && ip link set s0 master br0 && ip link set s1 master br0",
        "ip route flush root 10.71.9.0/24 && ip addr add 10.71.9.2/24 dev br0",
        "ip route replace 10.71.1.0/24 via 10.71.9.254",
      ];
      await world.inside("server", "sh", "-c", toLan.join(" && "));
      await world.start("client", process.execPath, LAN_SERVER).waitFor(/listening/);
      const [a, b, c] = await Promise.all([on("a").identity(), on("b").identity(), on("c").identity()]);
      const lan = { groups: [], masquerade: false };
      const networks: Network[] = [
        { ...lan, name: "far", cidr: "10.71.1.0/24", peer_ids: [PEER_A] },
        { ...lan, name: "shared", cidr: "10.71.9.0/24", peer_ids: [PEER_B, PEER_C] },
      ];
      const access = new Access(networks, [{ name: "mesh", from: ["all"], to: ["all"] }]);
      const apply = (host: "a" | "b" | "c", self: PeerId, ...peers: PlanPeer[]) => {
        const derived = planFromAccess(access, self);
        return on(host).apply({ ...planOf(self, peers, [...derived.services]), access: derived.access });
      };
      await apply("a", PEER_A, planPeer(PEER_B, "b", ["10.71.2.2"], b), planPeer(PEER_C, "c", ["10.71.4.2"], c));
      await apply("b", PEER_B, planPeer(PEER_A, "a", ["10.71.2.1"], a));
      await apply("c", PEER_C, planPeer(PEER_A, "a", ["10.71.4.1"], a));
      const conf = readFileSync(KEEPALIVED_CONF, "utf8")
        .replace("10.8.0.1/24", "10.71.9.254/24")
        .replace("10.9.0.10", "10.71.1.2")
        .replace("eth0", "lan0");
      const share = async (host: "b" | "c", priority: number): Promise<void> => {
        const file = await world.file(`${host}.conf`, conf.replace("priority 120", `priority ${priority}`));
        const pids = ["-p", `${file}.pid`, "-r", `${file}.vrrp`];
        // When keepalived stops, it may send SIGKILL to its own process group, which must not include the test runner.
        world.start(host, "setsid", KEEPALIVED, "--dont-fork", "--log-console", "--use-file", file, ...pids);
      };
      await Promise.all([share("b", 120), share("c", 100)]);
      const isAt = async (host: "b" | "c"): Promise<boolean> =>
        (await world.inside(host, "ip", "addr", "show", "dev", "lan0")).includes("10.71.9.254/24");
      const isSeenAsItself = async (host: "client" | "server", from: string, to: string): Promise<boolean> => {
        const seen: Seen = JSON.parse(await world.inside(host, process.execPath, EXITS_SEEN, to, from));
        return Object.values(seen)
          .flat()
          .every((address) => address === from);
      };
      const isOverLinks = async (): Promise<boolean> =>
        (await isSeenAsItself("server", "10.71.9.2", "10.71.1.2")) &&
        (await isSeenAsItself("client", "10.71.1.2", "10.71.9.2"));
      await expect.poll(async () => (await isAt("b")) && !(await isAt("c")) && (await isOverLinks())).toBe(true);
      await world.inside("b", "nft", SILENCE);
      await expect.poll(async () => (await isAt("c")) && (await isOverLinks())).toBe(true);
    });
  });
});
