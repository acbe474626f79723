import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, onTestFinished, test } from "vitest";
import { KERNEL_WIREGUARD, standIns } from "./stand-ins.ts";

/** Interfaces with the names that the data plane uses. */
const FOREIGN_LINKS = `ip link add arx-0 type veth peer name far; ip address add 192.0.2.1/24 dev arx-0
ip tuntap add arctic-dev mode tun; ip address add 198.51.100.1/24 dev arctic-dev`;

describeUnlessMissing(await missingForWorld(), "the data plane deletes only what it owns", () => {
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
