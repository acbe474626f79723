import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { createRandom } from "@arctic/testkit/base/random.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { passageOf } from "../../../src/monitoring/diagnose/firewall-walk.ts";
import { arrivals, makeRouter, PROBES, type Router, readerOn } from "./router.ts";
import { NO_FIREWALL, randomFirewall } from "./rulesets.ts";

const SEEDS = Array.from({ length: Number(process.env.ARCTIC_TEST_SEEDS ?? 20) }, (_, seed) => seed);

describeUnlessMissing(await missingForWorld(), "the firewall reader beside the kernel", () => {
  let world: Router;
  let readers: ReturnType<typeof readerOn>[];
  const counts = { passes: 0, dropped: 0, unknown: 0 };

  beforeAll(async () => {
    world = await makeRouter();
    // The container image has no database of protocol names.
    readers = [readerOn(world), readerOn(world, "mount --bind /dev/null /etc/protocols")];
  });
  afterAll(() => world?.destroy());

  test.each(SEEDS)("may abstain, but is never wrong (seed %i)", async (seed) => {
    const random = createRandom(seed + 1);
    const script = randomFirewall((values) => values[Math.floor(random.next() * values.length)] as never);
    await world.inside("router", "sh", "-c", `exec 2>/dev/null; ${NO_FIREWALL}\n${script}\ntrue`);
    const [arrived, chains = []] = await Promise.all([arrivals(world), readers[seed % 2]?.()]);
    const wrong = PROBES.flatMap((probe, at) => {
      const { type } = passageOf(chains, probe);
      counts[type] += 1;
      return type === (arrived[at] ? "dropped" : "passes")
        ? [`${probe.protocol} ${probe.port} to ${probe.to}: ${type}`]
        : [];
    });
    expect(wrong, script).toEqual([]);
  });

  test("decides most probes, in both ways", () => {
    expect(counts.unknown).toBeLessThan(counts.passes + counts.dropped);
    expect(Math.min(counts.passes, counts.dropped)).toBeGreaterThan(SEEDS.length / 2);
  });
});
