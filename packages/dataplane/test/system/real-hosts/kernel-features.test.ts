import { faultText } from "@arctic/core/faults";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, test } from "vitest";
import { probeNeighbour } from "../../../src/base/linux/netlink/neighbour-probes.ts";
import { createRunner, type Runner } from "../../../src/base/linux/runner.ts";
import { KernelModules } from "../../../src/monitoring/diagnose/kernel-modules.ts";
import { desiredState } from "../../../src/plan/gateway/desired-state.ts";
import { CONFIG, hostInfoFor, onLan, plan, routed } from "../../unit/support/example.ts";
import { testNamespace } from "./namespace.ts";

/** Runs the real programs, but replaces `word` in their input with a name that the kernel does not support. */
function runnerWithout(word: string): Runner {
  const runner = createRunner();
  return { run: (argv, stdin) => runner.run(argv, stdin?.replace(new RegExp(`\\b${word}\\b.*`), "absent")) };
}

const desiredFor = (...services: Parameters<typeof plan>[0]) =>
  desiredState(plan(services), hostInfoFor(plan(services)), CONFIG);

describeUnlessMissing(await missingForWorld(), "the features of a host's kernel", () => {
  test("no module is reported on a host that has them all", async () => {
    expect(await new KernelModules(createRunner()).faults(desiredFor(onLan("entry")))).toEqual([]);
  });

  test.each([
    ["macvlan", "macvlan"],
    ["veth", "veth"],
    ["vxlan", "vxlan"],
    ["sch_htb", "htb"],
    ["nft_tproxy", "tproxy"],
  ])("a missing module %s is named, and no other", async (module, word) => {
    const faults = await new KernelModules(runnerWithout(word)).faults(desiredFor(routed("entry"), onLan("entry")));
    expect(faults).toMatchObject([{ code: "module_missing" }]);
    expect(faults.map(faultText)).toEqual([expect.stringContaining(`modprobe ${module},`)]);
  });

  test("a missing module that no service needs is only a note", async () => {
    const unlimited = { ...routed("entry"), bandwidth_limit_mbps: 0 };
    const faults = await new KernelModules(runnerWithout("htb")).faults(desiredFor(unlimited));
    expect(faults).toMatchObject([{ code: "optional_module_missing", severity: "info" }]);
  });

  test.each(["192.0.2.2", "2001:db8::2"])("the neighbour %s is probed without the program ip", async (address) => {
    const { world, shell, within } = await testNamespace();
    // The kernel may collect a failed entry at any time, so only the event shows the failure reliably.
    const monitor = world.start("host", "ip", "monitor", "neigh");
    const machine = await testNamespace();
    const configure = (last: number) => `ip link set lan0 up; ip address add 192.0.2.${last}/24 dev lan0
      ip address add 2001:db8::${last}/64 dev lan0 nodad`;
    await shell(`ip link add lan0 type veth peer name lan0 netns ${machine.world.name("host")}; ${configure(1)}`);
    await machine.shell(configure(2));
    const probe = (isResolved: boolean) => within(() => probeNeighbour({ address, link: "lan0", isResolved }));
    const stateAfterResolution = () => {
      probe(false);
      return shell(`ip neighbour show ${address}`);
    };
    await expect.poll(stateAfterResolution, { timeout: 30_000 }).toContain("REACHABLE");
    await machine.shell("ip address flush dev lan0");
    const printed = monitor.output().length;
    probe(true);
    const failure = new RegExp(`${address} dev lan0 .*FAILED`);
    await expect.poll(() => monitor.output().slice(printed), { timeout: 10_000 }).toMatch(failure);
    // A new resolution keeps the entry in the table, without a MAC address to confirm.
    probe(false);
    expect(() => probe(true)).toThrow(`${address} on lan0: EINVAL`);
  });
});
