import { fileURLToPath } from "node:url";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { PEER_A, PEER_B, routed, SERVICE_ROUTED } from "@arctic/testkit/dataplanes/plans.ts";
import { type Child, missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { vxlanName } from "../../src/plan/desired/names.ts";

/**
 * Tests that a limit reaches the kernel and is shared with the workers. `limiter.test.ts` and `limit-shares.test.ts`
 * check the rates on virtual time, and `npm run bench -- limits` measures them.
 */

const missing = await missingForWorld();
const STREAM = fileURLToPath(new URL("../../../../testkit/src/traffic/stream.ts", import.meta.url));
const SERVER = "10.71.3.2";
/** The limit is low enough that even a busy machine could exceed it. */
const MBPS = 4;
const WAIT = { timeout: 30_000, interval: 200 };

describeUnlessMissing(missing, "a limit of 4 Mbit/s, with two workers on each host", () => {
  let pair: Pair;
  const programs: Child[] = [];

  beforeAll(async () => {
    pair = await startPair(["--workers", "2"]);
    const limited = { bandwidth_limit_mbps: MBPS };
    await pair.apply([{ ...routed("entry"), ...limited }], [{ ...routed("exit"), ...limited }]);
    await Promise.all([pair.active("a"), pair.active("b")]);
  });

  afterAll(async () => {
    await pair?.destroy();
  });

  afterEach(stopLoad);

  async function startLoad(direction: string, tcpFlows: number, udpMbps: number): Promise<void> {
    const server = pair.world.start("server", process.execPath, STREAM, "serve");
    programs.push(server);
    await server.waitFor(/listening/);
    const argv = ["measure", SERVER, direction, 600, tcpFlows, udpMbps].map(String);
    programs.push(pair.world.start("client", process.execPath, STREAM, ...argv));
  }

  async function stopLoad(): Promise<void> {
    await Promise.all(programs.splice(0).map((program) => program.end("SIGKILL")));
  }

  const dropsAt = async (host: "a" | "b") => (await pair.service(host, SERVICE_ROUTED)).limit_drops;

  describe.each([
    ["up", "a", "b", PEER_B, "bytes_in"],
    ["down", "b", "a", PEER_A, "bytes_out"],
  ] as const)("%s", (direction, sender, receiver, receiverId, counter) => {
    const tunnelClass = () => pair.world.behindVeth(sender, "tc", "class", "show", "dev", vxlanName(receiverId));

    async function expectArrivals(by: "pegasus" | "tempest"): Promise<void> {
      const bytes = async () => (await pair.service(receiver, SERVICE_ROUTED))[by][counter];
      const before = await bytes();
      await expect.poll(bytes, WAIT).toBeGreaterThan(before + 200_000);
    }

    test("lowers the tunnel's rate while TCP is busy, and drops nothing of TCP", async () => {
      const drops = await dropsAt(sender);
      await startLoad(direction, 6, 0);
      await expectArrivals("pegasus");
      await expect.poll(tunnelClass, WAIT).toMatch(/ceil 2(M|\d{3}K)bit/);
      await pair.active(sender);
      await stopLoad();
      await expect.poll(tunnelClass, WAIT).toMatch(/ceil (4M|3[89]\d\dK)bit/);
      expect(await dropsAt(sender)).toBe(drops);
    });

    test.each([0, 2])(
      "drops excess UDP on the host where it enters, and starves nothing, beside %i TCP flows",
      async (flows) => {
        const atSender = await dropsAt(sender);
        const atReceiver = await dropsAt(receiver);
        await startLoad(direction, flows, 3 * MBPS);
        await expect.poll(() => dropsAt(sender), WAIT).toBeGreaterThan(atSender);
        await expectArrivals("tempest");
        if (flows > 0) await expectArrivals("pegasus");
        expect(await dropsAt(receiver)).toBe(atReceiver);
      },
    );
  });

  test("completes six downloads at once, on any worker", async () => {
    const downloads = await Promise.all(Array.from({ length: 6 }, () => pair.ask("tcp", SERVER, 100_000)));
    expect(downloads.map(({ outcome }) => outcome)).toEqual(Array(6).fill("answered"));
  });

  test("leaves no queueing discipline behind when it is lifted", async () => {
    await pair.apply([routed("entry")], [routed("exit")]);
    expect(await pair.world.behindVeth("a", "tc", "qdisc", "show", "dev", vxlanName(PEER_B))).not.toContain("htb");
  });
});
