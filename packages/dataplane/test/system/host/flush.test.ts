import { setTimeout as sleep } from "node:timers/promises";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startCarryingPair } from "@arctic/testkit/dataplanes/pair.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { type LeakProbe, startLeakProbe } from "@arctic/testkit/traffic/leak-probe.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

const missing = await missingForWorld();

/** Flushes the ruleset, as `systemctl reload nftables` does on Debian. */
const FLUSH = "nft flush ruleset";
/** Removes rules and routes, as networkd does with any that it does not know. */
const FORGET_RULES = "for f in -4 -6; do ip $f rule flush protocol 97; ip $f route flush table all proto 97; done";

describeUnlessMissing(missing, "kernel state that another program removes", () => {
  let pair: Pair;
  let probe: LeakProbe;

  beforeAll(async () => {
    pair = await startCarryingPair();
    // From here on, the client's traffic has an unencrypted path through the gateways on both sides.
    probe = await startLeakProbe(pair.world);
    await pair.world.inside("a", "sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1");
  });

  afterAll(async () => {
    await pair?.destroy();
  });

  const onA = (command: string): Promise<string> => pair.world.inside("a", "sh", "-c", command);
  const hasTable = async (): Promise<boolean> => (await onA("nft list tables")).includes("table inet arctic");

  test.each([
    ["the whole ruleset", FLUSH],
    ["our table", "nft delete table inet arctic"],
    ["the rules of our table", "nft flush table inet arctic"],
    ["the routing rules and routes", FORGET_RULES],
    ["the veth", "ip link delete arx-0"],
    ["the veth's carrier", "ip link set arx-0 down"],
  ])("is restored at once and leaks no traffic: %s", async (_, command) => {
    const leaked = await probe.leaked();
    const tried = await probe.tried();
    const told = pair.process("a").output().length;
    await onA(command);
    // This takes less than a second on an idle machine. The periodic reconciliation would come only after 30 s.
    await expect.poll(() => pair.process("a").output().slice(told), { timeout: 25_000 }).toContain("kernel_restored");
    await pair.active("a");
    await expect.poll(() => probe.tried()).toBeGreaterThan(tried + 20);
    expect(await probe.leaked()).toBe(leaked);
    expect(await pair.pingAtOnce("10.71.3.2")).toContain("3 received");
  });

  test("does not leak traffic while no data plane runs, and the gateway's other traffic continues", async () => {
    await Promise.all([pair.process("a").end("SIGKILL"), pair.process("b").end("SIGKILL")]);
    const leaked = await probe.leaked();
    await Promise.all([onA(FLUSH), pair.world.inside("b", "nft", "flush", "ruleset")]);
    await sleep(1_500);
    expect(await probe.leaked()).toBe(leaked);
    expect(await hasTable()).toBe(false);
    // This traffic belongs to no service: it goes from the client to the other side of host a.
    expect(await pair.pingAtOnce("10.71.2.2")).toContain("3 received");
  });
});
