import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, onTestFinished, test } from "vitest";
import { removeFormerPolicies } from "../../../src/compat/kernel/xfrm-policies.ts";
import { testNamespace } from "./namespace.ts";
import { KERNEL_WIREGUARD, standIns } from "./stand-ins.ts";

const UNMARKED = "mark 0 mask 0xffffffff";
const FORMER_POLICIES = [
  `src 10.1.0.0/24 dst 10.2.0.0/24 dir fwd action block priority 97 ${UNMARKED}`,
  `src ::/0 dst fd00::/64 dir fwd action block priority 98 ${UNMARKED}`,
];
/** Each of these policies differs in one respect from a policy that Arctic used to install. */
const FOREIGN_POLICIES = [
  "src 10.1.0.0/24 dst 10.2.0.0/24 dir fwd action block priority 97",
  "src 10.3.0.0/24 dst 10.2.0.0/24 dir fwd action block priority 98 mark 5 mask 0xffffffff",
  `src 10.4.0.0/24 dst 10.2.0.0/24 dir fwd action block priority 99 ${UNMARKED}`,
  `src 10.5.0.0/24 dst 10.2.0.0/24 dir out action block priority 97 ${UNMARKED}`,
  `src 10.6.0.0/24 dst 10.2.0.0/24 dir fwd action allow priority 97 ${UNMARKED}`,
  `src 10.7.0.0/24 dst 10.2.0.0/24 proto tcp dir fwd action block priority 97 ${UNMARKED}`,
];
const adding = (policies: readonly string[]): string => policies.map((one) => `ip xfrm policy add ${one}`).join("; ");

/** Interfaces with the names that the data plane uses. */
const FOREIGN_LINKS = `ip link add arx-0 type veth peer name far; ip address add 192.0.2.1/24 dev arx-0
ip tuntap add arctic-dev mode tun; ip address add 198.51.100.1/24 dev arctic-dev`;

describeUnlessMissing(await missingForWorld(), "the data plane deletes only what it owns", () => {
  test("the XFRM policies of version 0.2 go, and similar ones stay", async () => {
    const { shell, within } = await testNamespace();
    const before = await shell(`${adding(FOREIGN_POLICIES)}; ip xfrm policy`);
    expect(await shell(`${adding(FORMER_POLICIES)}; ip xfrm policy`)).not.toBe(before);
    within(removeFormerPolicies);
    expect(await shell("ip xfrm policy")).toBe(before);
  });

  test("other programs' interfaces with its names outlast a start, a plan and a stop", async () => {
    const { wrapper } = standIns({ ip: `${KERNEL_WIREGUARD}\nexec $REAL "$@"` });
    const pair = await startPair([], undefined, wrapper);
    onTestFinished(() => pair.destroy());
    await pair.process("a").end("SIGTERM");
    const show = () => pair.world.inside("a", "sh", "-ec", "ip address show arx-0; ip address show arctic-dev");
    await pair.world.inside("a", "sh", "-ec", FOREIGN_LINKS);
    const before = await show();
    await pair.restart("a");
    await pair.apply([routed("entry")], [routed("exit")]);
    const { state, reason } = await pair.service("a", routed("entry").service_id);
    expect(state).toBe("inactive");
    expect(reason).toMatch(/link add name arx-0 .*File exists/);
    await pair.process("a").end("SIGTERM");
    expect(await show()).toBe(before);
  }, 240_000);

  test("another program's wireguard-go with one of its names keeps running", async () => {
    const pair = await startPair();
    onTestFinished(() => pair.destroy());
    await pair.process("a").end("SIGTERM");
    await pair.restart("a", [], ["sh", "-ec", 'wireguard-go arctic-dev >/dev/null 2>&1; exec "$@"', "sh"]);
    const pid = String(pair.process("a").process.pid);
    expect(await pair.world.inside("a", "nsenter", "-t", pid, "-m", "wg", "show", "arctic-dev")).toContain(
      "arctic-dev",
    );
  }, 240_000);
});
