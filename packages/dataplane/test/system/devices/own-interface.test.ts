import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, test } from "vitest";
import { createRunner } from "../../../src/base/linux/runner.ts";
import { kernelWireguard } from "../../../src/tempest/kernel-wireguard.ts";

describeUnlessMissing(await missingForWorld(), "the kernel's interface for devices", () => {
  test.each([
    ["arctic:devices", "127.61.255.1/32", true],
    ["arctic:devices", "fe80::d/64", true],
    ["", "10.8.0.1/24", false],
    ["another program", "fe80::1/64", false],
  ])("with the alias %j and the address %s is Arctic's: %s", async (alias, address, isOurs) => {
    const script = `ip link add dev0 type veth; ip link set dev0 alias "${alias}"; ip address add ${address} dev dev0; "$@"`;
    const run = (argv: readonly string[]) =>
      createRunner().run(["unshare", "--net", "sh", "-ec", script, "sh", ...argv]);
    const up = kernelWireguard({ name: "dev0", runner: { run }, inner: undefined }).up();
    if (isOurs) await expect(up).resolves.toBe(0);
    else await expect(up).rejects.toThrow("belongs to another program");
  });
});
