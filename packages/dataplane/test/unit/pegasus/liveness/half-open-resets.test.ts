import { expect, test } from "vitest";
import { HalfOpenResets } from "../../../../src/pegasus/liveness/half-open-resets.ts";
import { Time } from "../lines/simulated-network.ts";

test("each connection gets four ACKs over half a minute, and a thousand do not leave at once", () => {
  const time = new Time();
  const sent: { port: number; at: number }[] = [];
  const resets = new HalfOpenResets(time, ({ source }) => sent.push({ port: source.port, at: time.nowMs() }));
  const address = { family: 4, value: 1n } as const;
  for (let port = 1; port <= 1000; port += 1)
    resets.add({ source: { address, port }, destination: { address, port: 80 }, mark: 0 });
  time.run(3_600_000);
  const byPort = [...Map.groupBy(sent, ({ port }) => port).values()];
  const spans = byPort.map((acks) => [acks.length, (acks.at(-1)?.at ?? 0) - (acks[0]?.at ?? 0)]);
  expect(spans).toEqual(Array.from({ length: 1000 }, () => [4, 30_000]));
  const bursts = [...Map.groupBy(sent, ({ at }) => at).values()];
  expect(Math.max(...bursts.map(({ length }) => length))).toBeLessThanOrEqual(200);
});
