import { afterAll, beforeAll, expect, test } from "vitest";
import { describeUnlessMissing } from "../../../../../test/support/needs.ts";
import { type Pair, startPair } from "../support/pair.ts";
import { routed } from "../support/plans.ts";
import { missingForWorld } from "../support/world.ts";

/** The rights that the unit and the container of 0.2 give. */
const WITHOUT_SYS_ADMIN = ["setpriv", "--bounding-set=-sys_admin"];

describeUnlessMissing(await missingForWorld(), "data planes that may not create a namespace", () => {
  let pair: Pair;

  beforeAll(async () => {
    pair = await startPair([], undefined, WITHOUT_SYS_ADMIN);
    await pair.apply([routed("entry")], [routed("exit")]);
    await Promise.all([pair.active("a"), pair.active("b")]);
  });
  afterAll(() => pair?.destroy());

  test.each(["10.71.3.2", "fd71:3::2"])("carry TCP, UDP and ICMP to %s", async (server) => {
    expect(await pair.ask("tcp", server, 100_000)).toMatchObject({ outcome: "answered", bytes: 100_000 });
    expect(await pair.ask("udp", server, 10)).toMatchObject({ outcome: "answered", answers: 10 });
    expect(await pair.ping(server)).toContain("3 received");
  });

  test("say that they did not test the host's firewall", async () => {
    const { hops } = await pair.client("a").trace({ source: "10.71.1.2", destination: "10.71.3.2", protocol: "icmp" });
    expect(hops.find(({ name }) => name === "entry")).toMatchObject({ status: "unknown" });
  });

  test("leave the host as it was", async () => {
    await pair.process("a").end("SIGTERM");
    expect(await pair.world.kernelStateOf("a")).toBe(pair.kernelBefore("a"));
  });
});
