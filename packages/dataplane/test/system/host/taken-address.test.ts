import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { onLan, SERVICE_LAN } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { PROBES } from "@arctic/testkit/probes/probes.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

describeUnlessMissing(await missingForWorld(), "a service's own address that another host on the LAN has", () => {
  let pair: Pair;

  beforeAll(async () => {
    pair = await startPair(["--reconcile-interval", "1"]);
    await pair.world.inside("client", "ip", "address", "add", "10.71.1.50/24", "dev", "c0");
  });

  afterAll(async () => {
    await pair?.destroy();
  });

  test("is not used, and the service reports the host's MAC", async () => {
    await pair.apply([onLan("entry")], [onLan("exit")]);
    const mac = (await pair.world.inside("client", "cat", "/sys/class/net/c0/address")).trim();
    const { state, reason } = await pair.service("a", SERVICE_LAN);
    expect(state).toBe("inactive");
    expect(reason).toContain(`10.71.1.50 belongs to another host on the LAN, whose MAC is ${mac}`);
    expect(await pair.world.inside("a", "ip", "-o", "address")).not.toContain("10.71.1.50");
  });

  test("is used when the other host no longer has it", async () => {
    await pair.world.inside("client", "ip", "address", "delete", "10.71.1.50/24", "dev", "c0");
    await pair.active("a");
    expect(await pair.world.inside("a", "ip", "-o", "address")).toContain("10.71.1.50");
  });

  test("gets no address and no route from a router advertisement", async () => {
    await pair.world.inside("client", "sh", "-ec", "ip link add eth0 link c0 up type macvlan mode bridge");
    const advertised = async () => {
      await pair.world.inside("client", "python3", PROBES, "try", "advertise");
      return pair.world.inside("a", "ip", "-o", "address", "show", "to", "fd99::/64");
    };
    await expect.poll(advertised, { timeout: 20_000 }).toContain("lan0");
    expect(await advertised()).not.toContain("svc-");
  });
});
