import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, onTestFinished, test } from "vitest";

describeUnlessMissing(await missingForWorld(), "hosts whose owners have switched IPv6 off", () => {
  test("carry all of IPv4, also after the setting is loaded again, and keep IPv6 off on their own links", async () => {
    const pair = await startPair();
    onTestFinished(() => pair.destroy());
    const sysctl = (...words: string[]) =>
      Promise.all((["a", "b"] as const).map((host) => pair.world.inside(host, "sysctl", ...words)));
    await sysctl("-w", "net.ipv6.conf.all.disable_ipv6=1");
    await pair.apply([routed("entry")], [routed("exit")]);
    await expect.poll(() => pair.ping("10.71.3.2")).toContain("3 received");
    await Promise.all([pair.active("a"), pair.active("b")]);
    expect(await pair.ask("tcp", "10.71.3.2", 1000)).toMatchObject({ outcome: "answered" });
    await sysctl("-w", "net.ipv6.conf.all.disable_ipv6=1");
    await expect.poll(() => pair.ping("10.71.3.2")).toContain("3 received");
    expect(await sysctl("-n", "net.ipv6.conf.wan0.disable_ipv6")).toEqual(["1\n", "1\n"]);
  });
});
