import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startCarryingPair } from "@arctic/testkit/dataplanes/pair.ts";
import { PEER_A, PEER_B, planOf, planPeer, routed } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { UPLINK_PROBE_PREFIX } from "../../../src/plan/desired/names.ts";

/** The path from a to b loses packets, and the return path does not. A client pings the server continuously. */
const SERVER = "10.71.3.2";
const WAIT = { timeout: 60_000, interval: 200 };
/** This rule spares the full-size probes, so that random loss is not mistaken for a policer. */
const RANDOM_LOSS = "meta length < 1000 numgen random mod 10 0 drop";

describeUnlessMissing(await missingForWorld(), "the repair of loss", () => {
  let pair: Pair;

  const repairAt = async (host: "a" | "b") => (await pair.client(host).repairs())[0];
  const isRepairing = async () => (await repairAt("a"))?.is_repairing;
  const setChain = (host: "a" | "b", hook: string, link: string, rules: string[]) =>
    pair.world.inside(
      host,
      "nft",
      `table inet line; delete table inet line; table inet line { chain line { type filter hook ${hook} priority 0; ${rules.map((rule) => `${link} wan0 ${rule};`).join(" ")} }; }`,
    );
  const setLine = (...rules: string[]) => setChain("b", "prerouting", "iifname", rules);
  const table = () => pair.world.inside("a", "nft", "list", "table", "inet", "arctic_repair").catch(() => "");
  const keepPinging = () => pair.world.start("client", "ping", "-nq", "-i", "0.01", "-s", "700", SERVER);

  beforeAll(async () => {
    pair = await startCarryingPair();
    keepPinging();
  });
  afterAll(() => pair?.destroy());

  test("costs a clean line nothing", async () => {
    expect((await pair.ask("tcp", SERVER, 100_000)).outcome).toBe("answered");
    await pair.ping(SERVER);
    expect(await repairAt("a")).toMatchObject({ is_repairing: false, copy_bytes: 0 });
  });

  test("starts in the direction that loses, and still shows the line's own loss", async () => {
    await setLine(RANDOM_LOSS);
    await expect.poll(isRepairing, WAIT).toBe(true);
    await expect.poll(async () => (await repairAt("a"))?.loss, WAIT).toBeGreaterThan(0.02);
    await expect.poll(async () => (await repairAt("a"))?.copy_bytes, WAIT).toBeGreaterThan(0);
    expect(await repairAt("b")).toMatchObject({ is_repairing: false, copy_bytes: 0 });
    expect(await pair.ping(SERVER)).not.toContain("DUP");
  });

  test("counts the loss of proxied TCP at the exit, which dials no link", async () => {
    const lostAt = async (host: "a" | "b") => (await repairAt(host))?.packets?.lost ?? 0;
    const before = await lostAt("b");
    await setChain("a", "prerouting", "iifname", ["meta l4proto tcp numgen random mod 10 0 drop"]);
    const transfer = () => pair.ask("tcp", SERVER, 100_000).then(() => lostAt("b"));
    await expect.poll(transfer, WAIT).toBeGreaterThan(before);
    await setChain("a", "prerouting", "iifname", []);
  });

  test.each([
    ["ip", "10.71.2.1", "10.71.2.2"],
    ["ip6", "fd71:2::1", "fd71:2::2"],
  ])("carries TCP and the tunnel by the duplicates alone, over %s", async (family, addressA, addressB) => {
    const [a, b] = await Promise.all([pair.client("a").identity(), pair.client("b").identity()]);
    await pair.client("b").apply(planOf(PEER_B, [planPeer(PEER_A, "a", [addressA], a)], [routed("exit")]));
    await pair.client("a").apply(planOf(PEER_A, [planPeer(PEER_B, "b", [addressB], b)], [routed("entry")]));
    const other = family === "ip" ? "meta nfproto ipv6 drop" : "meta nfproto ipv4 drop";
    await setLine(other, RANDOM_LOSS);
    await expect.poll(table, WAIT).toContain(addressB);
    await expect.poll(async () => (await pair.ask("tcp", SERVER, 10)).outcome, WAIT).toBe("answered");
    await expect.poll(() => pair.ping(SERVER), WAIT).toContain("bytes from");
    // The sender marks the original packets, and the path drops all of them.
    const originals = ["meta priority 0:6 meta l4proto tcp meta length > 72", "meta l4proto udp @th,64,8 4"];
    await setChain(
      "a",
      "postrouting",
      "oifname",
      originals.map((match) => `meta priority != 0:6171 ${match} ${family} dscp set 9`),
    );
    await setLine(other, `${family} dscp 9 drop`, `meta l4proto udp @th,64,8 != 4 ${RANDOM_LOSS}`);
    await expect.poll(async () => (await pair.ask("tcp", SERVER, 5_000)).outcome, WAIT).toBe("answered");
    await expect.poll(() => pair.ping(SERVER), WAIT).toContain("bytes from");
    await setChain("a", "postrouting", "oifname", []);
  });

  test.each([
    ["-4", "10.71.2.2"],
    ["-6", "fd71:2::2"],
  ])(
    "sends a duplicate by the route of its original, even to an address that a service captures (%s)",
    async (family, addressB) => {
      const addressA = addressB.replace(/2$/, "1");
      const [a, b] = await Promise.all([pair.client("a").identity(), pair.client("b").identity()]);
      await pair.client("b").apply(planOf(PEER_B, [planPeer(PEER_A, "a", [addressA], a)], [routed("exit")]));
      const capture = { route_id: 3, priority: 0, dest_cidr: `${addressB}/${family === "-4" ? 32 : 128}` };
      const entry = { ...routed("entry"), routes: [...routed("entry").routes, capture] };
      await pair.client("a").apply(planOf(PEER_A, [planPeer(PEER_B, "b", [addressB], b)], [entry]));
      const other = family === "-4" ? "meta nfproto ipv6 drop" : "meta nfproto ipv4 drop";
      await setLine(other, RANDOM_LOSS);
      await expect.poll(table, WAIT).toContain(addressB);
      // The host has its own rule for ports. A raw socket's packet has protocol 255 at first, and would leave by the
      // LAN.
      const ip = (command: string) => pair.world.inside("a", "ip", family, ...command.split(" "));
      const rules = [
        "pref 5000 ipproto udp dport 1-65534 lookup main",
        `pref 5001 to ${addressB} ipproto 255 lookup 5001`,
      ];
      await ip(`route add ${addressB} dev lan0 table 5001`);
      for (const rule of rules) await ip(`rule add ${rule}`);
      await setChain("a", "postrouting", "oifname", ["meta priority 0:6171 meta l4proto udp counter"]);
      await expect.poll(() => pair.world.inside("a", "nft", "list table inet line"), WAIT).toMatch(/packets [1-9]\d\d/);
      await setChain("a", "postrouting", "oifname", []);
      for (const rule of rules) await ip(`rule del ${rule}`);
    },
  );

  test("leaves nothing behind without traffic to carry, and begins again", async () => {
    await setLine(RANDOM_LOSS);
    await pair.apply([], []);
    expect(await table()).toBe("");
    await pair.apply([routed("entry")], [routed("exit")]);
    await expect.poll(table, WAIT).not.toBe("");
  });

  test("ends when the loss does", { timeout: 300_000 }, async () => {
    await expect.poll(async () => (await repairAt("a"))?.loss ?? 0, WAIT).toBeGreaterThan(0.02);
    // A loss at a known rate shortens the wait for a clean path.
    await pair.world.inside("client", "sh", "-c", `ping -nq -c 200 -i 0.01 -W 1 ${SERVER} || true`);
    await setLine();
    // Only undelayed probes count towards a clean path, and a busy machine delays many probes.
    await expect.poll(isRepairing, { ...WAIT, timeout: 180_000 }).toBe(false);
    await expect.poll(table, WAIT).toBe("");
    const before = (await repairAt("a"))?.copy_bytes;
    await pair.ping(SERVER);
    expect((await repairAt("a"))?.copy_bytes).toBe(before);
  });

  test("stops if a policer has no room for the duplicates", async () => {
    await setLine(RANDOM_LOSS);
    await expect.poll(isRepairing, WAIT).toBe(true);
    // An exhausted token bucket lets small packets pass, and drops large ones.
    await setLine(RANDOM_LOSS, "meta length > 1000 drop");
    await pair.process("a").waitFor(/no spare capacity for duplicates/);
    await expect.poll(table, WAIT).toBe("");
  });

  test("measures the loss to a metered peer with few probes, and sends no duplicates", async () => {
    // Remove the policer first. If the new process found it, it would send no duplicates for three minutes.
    await setLine(RANDOM_LOSS);
    await pair.process("a").end("SIGKILL");
    await pair.restart("a");
    await pair.apply([routed("entry")], [routed("exit")]);
    await expect.poll(isRepairing, WAIT).toBe(true);
    const peer = {
      ...planPeer(PEER_B, "b", ["10.71.2.2"], await pair.client("b").identity()),
      is_metered: true as const,
    };
    await pair.client("a").apply(planOf(PEER_A, [peer], [routed("entry")]));
    await expect.poll(table, WAIT).toBe("");
    const request = `meta l4proto udp @th,64,16 1 @th,128,32 0x${UPLINK_PROBE_PREFIX}`;
    const counters = [`${request} counter`, "meta l4proto udp @th,64,8 4 counter", "meta priority 0:6171 counter"];
    await setChain("a", "postrouting", "oifname", counters);
    const lost = async () => (await repairAt("a"))?.packets?.lost ?? 0;
    const lostBefore = await lost();
    await expect.poll(lost, WAIT).toBeGreaterThan(lostBefore + 5);
    const listed = await pair.world.inside("a", "nft", "list table inet line");
    const [probes = 0, tunnelled = 0, duplicates] = (listed.match(/(?<=packets )\d+/g) ?? []).map(Number);
    expect(probes).toBeLessThan(tunnelled / 5);
    expect(duplicates).toBe(0);
  });

  test("is turned off by one setting, and the loss is still measured", async () => {
    await pair.process("a").end("SIGKILL");
    await pair.restart("a", ["--loss-repair", "off"]);
    await pair.apply([routed("entry")], [routed("exit")]);
    await setLine(RANDOM_LOSS);
    await expect.poll(async () => (await repairAt("a"))?.loss ?? 0, WAIT).toBeGreaterThan(0.02);
    expect(await repairAt("a")).toMatchObject({ is_repairing: false, copy_bytes: 0 });
  });
});
