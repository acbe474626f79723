import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, test } from "vitest";
import { describeUnlessMissing } from "../../../../test/support/needs.ts";
import { type Pair, startPair } from "./support/pair.ts";
import { routed, SERVICE_ROUTED } from "./support/plans.ts";
import { missingForWorld } from "./support/world.ts";

const missing = await missingForWorld();
const STREAM = fileURLToPath(new URL("./support/stream.ts", import.meta.url));
const MBPS = 20;
const SECONDS = 2;
/**
 * `npm run bench -- limits` measures the rates. A busy machine may carry far less here, and delayed data arrives in bursts.
 * Without the limit, or if TCP and UDP had one each, at least twice the limit would arrive.
 */
const MOST = MBPS * 1.5;
const LEAST = MBPS * 0.05;

interface Arrived {
  readonly tcp: readonly number[];
  readonly udp: number;
}

describeUnlessMissing(missing, "a limit of 20 Mbit/s, with two workers on each host", () => {
  let pair: Pair;

  beforeAll(async () => {
    pair = await startPair(["--workers", "2"]);
    const limited = { bandwidth_limit_mbps: MBPS };
    await pair.apply([{ ...routed("entry"), ...limited }], [{ ...routed("exit"), ...limited }]);
    await Promise.all([pair.active("a"), pair.active("b")]);
    await pair.world.start("server", process.execPath, STREAM, "serve").waitFor(/listening/);
  });

  afterAll(async () => {
    await pair?.destroy();
  });

  const measure = async (direction: string, flows: number, udpMbps: number): Promise<Arrived> => {
    const argv = ["measure", "10.71.3.2", direction, SECONDS, flows, udpMbps].map(String);
    return JSON.parse(await pair.world.inside("client", process.execPath, STREAM, ...argv));
  };
  const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0);

  test.each(["up", "down"])("applies to one TCP flow, %s", async (direction) => {
    const { tcp } = await measure(direction, 1, 0);
    expect(sum(tcp)).toBeGreaterThan(LEAST);
    expect(sum(tcp)).toBeLessThan(MOST);
  });

  test.each(["up", "down"])("applies to six TCP flows together, on any worker, %s", async (direction) => {
    const { tcp } = await measure(direction, 6, 0);
    expect(sum(tcp)).toBeLessThan(MOST);
    expect(Math.min(...tcp)).toBeGreaterThan(LEAST / 6);
  });

  test.each(["up", "down"])("applies to TCP and UDP together, and neither starves the other, %s", async (direction) => {
    const { tcp, udp } = await measure(direction, 2, 2 * MBPS);
    expect(sum(tcp) + udp).toBeLessThan(MOST);
    expect(sum(tcp)).toBeGreaterThan(LEAST);
    expect(udp).toBeGreaterThan(LEAST);
  });

  test("gives TCP what UDP does not use", async () => {
    const { tcp, udp } = await measure("up", 2, MBPS / 5);
    expect(udp).toBeGreaterThan(0);
    expect(sum(tcp)).toBeGreaterThan(LEAST);
    expect(sum(tcp) + udp).toBeLessThan(MOST);
  });

  test("applies to UDP alone", async () => {
    const { udp } = await measure("up", 0, 2 * MBPS);
    expect(udp).toBeGreaterThan(LEAST);
    expect(udp).toBeLessThan(MOST);
  });

  test("counts dropped packets on the host where they entered, and drops none of TCP", async () => {
    const drops = async () => {
      const [a, b] = [await pair.service("a", SERVICE_ROUTED), await pair.service("b", SERVICE_ROUTED)];
      return { a: a.limit_drops, b: b.limit_drops };
    };
    const before = await drops();
    await measure("up", 1, 0);
    expect(await drops()).toEqual(before);
    await measure("up", 0, 2 * MBPS);
    const after = await drops();
    expect(after.a - before.a).toBeGreaterThan(0);
    expect(after.b).toBe(before.b);
  });

  test("is reported as applied at any rate of its class", async () => {
    await Promise.all([pair.active("a"), pair.active("b")]);
  });
});
