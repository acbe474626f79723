import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { sampleOrAll } from "@arctic/testkit/base/repeats.ts";
import { joinNetworks } from "@arctic/testkit/dataplanes/networks.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld, type World } from "@arctic/testkit/hosts/world.ts";
import { PROBES, serve } from "@arctic/testkit/probes/probes.ts";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { LAN, startSite } from "../devices/site.ts";

/**
 * A flow that starts with a burst must get one conntrack entry in each namespace. If two of its packets each create an
 * entry, the entries clash. Whether a clash costs a packet depends on the protocol and the kernel's version, so these
 * tests count the clashes as well as the replies.
 */

const SERVERS = ["10.71.3.2", "fd71:3::2"];
const PORT = 9_400;
const FLOWS = 200;
const BURSTS = SERVERS.flatMap((server) => [`echo-burst ${server}`, `udp-burst ${server} ${PORT}`]);

async function outcomeOf(world: World<string>, host: string, probe: string): Promise<string> {
  return JSON.parse(await world.inside(host, "python3", PROBES, "try", probe))[probe];
}

async function untilReachable(world: World<string>, host: string, server: string): Promise<void> {
  await vi.waitUntil(async () => (await outcomeOf(world, host, `echo ${server}`)) === "answered", 90_000);
}

async function startService(pair: Pair): Promise<void> {
  await pair.apply([routed("entry")], [routed("exit")]);
  await Promise.all([pair.active("a"), pair.active("b")]);
}

const SETUPS = [
  { name: "between networks", connect: joinNetworks, hasInnerNamespace: true },
  { name: "through a service", connect: startService, hasInnerNamespace: true },
  { name: "without an inner namespace", connect: startService, hasInnerNamespace: false },
];

describeUnlessMissing(await missingForWorld(), "a flow that starts with a burst", () => {
  describe.each(sampleOrAll(SETUPS))("$name", ({ connect, hasInnerNamespace }) => {
    let pair: Pair;

    beforeAll(async () => {
      pair = await startPair([], undefined, hasInnerNamespace ? [] : ["setpriv", "--bounding-set=-sys_admin"]);
      await serve(pair.world, "server", SERVERS, [PORT]);
      await connect(pair);
      for (const server of SERVERS) await untilReachable(pair.world, "client", server);
    });
    afterAll(() => pair?.destroy());

    async function clashesAtExit(): Promise<number> {
      const ofHost = await pair.world.inside("b", "conntrack", "-S");
      const ofInner = hasInnerNamespace ? await pair.world.behindVeth("b", "conntrack", "-S") : "";
      const counters = [...`${ofHost}${ofInner}`.matchAll(/(?:insert_failed|clash_resolve)=(\d+)/g)];
      expect(counters).not.toHaveLength(0);
      return counters.reduce((sum, [, count]) => sum + Number(count), 0);
    }

    async function expectWhole(burst: string): Promise<void> {
      const before = await clashesAtExit();
      const outcome = await outcomeOf(pair.world, "client", `repeat ${FLOWS} ${burst}`);
      expect({ outcome, clashes: (await clashesAtExit()) - before }).toEqual({ outcome: "answered", clashes: 0 });
    }

    test.each(BURSTS)("loses no packet: %s", (burst) => expectWhole(burst));

    test("loses no packet after the tunnel's interfaces were created anew", async () => {
      const atExit = hasInnerNamespace ? pair.world.behindVeth : pair.world.inside;
      await atExit("b", "ip", "link", "delete", "tempest0");
      await untilReachable(pair.world, "client", "10.71.3.2");
      await expectWhole("echo-burst 10.71.3.2");
    });
  });

  test("loses no packet from a device", async () => {
    const { world, apply, shell } = await startSite();
    onTestFinished(() => world.destroy());
    await apply({ cidr: LAN, ports: ["icmp"] });
    await untilReachable(world, "laptop", "10.71.3.10");
    expect(await outcomeOf(world, "laptop", `repeat ${FLOWS} echo-burst 10.71.3.10`)).toBe("answered");
    // Only the kernel's WireGuard delivers batches. This check also fails on a machine that uses wireguard-go.
    expect(await shell("gateway", "cat /sys/class/net/arctic-dev/queues/rx-0/rps_cpus")).toMatch(/[1-9a-f]/);
  });
});
