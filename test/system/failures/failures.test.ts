import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { sampleOrAll, testBeyondSample } from "@arctic/testkit/base/repeats.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, test } from "vitest";
import { HOST_EVENTS } from "./host/events.ts";
import { playHostEvents } from "./host/run.ts";
import { cellText } from "./judge.ts";
import { FAILURES, type FailureName } from "./matrix.ts";
import { playFailures } from "./run.ts";

/**
 * The outcomes of these failures do not depend on the machine's speed. `npm run compare -- failures` runs all
 * failures, and also compares the timing.
 */
const SAMPLE = sampleOrAll<FailureName>([
  "server/process-stops",
  "client/power-loss",
  "server/power-loss",
  "entry/reboot/after-exit-upgrade",
]);
const PATIENCE_S = 120;

describeUnlessMissing(await missingForWorld(), "failures beside plain routing", () => {
  test(`applications notice these failures: ${SAMPLE.join(", ")}`, async () => {
    const failures = FAILURES.filter(({ name }) => SAMPLE.includes(name));
    const results = await playFailures(failures, { jobs: 2, toleranceS: PATIENCE_S, programs: [] });
    expect(results).toHaveLength(SAMPLE.length);
    for (const result of results) {
      if (result.kind === "broken") throw new Error(`${result.failure.name}: ${result.error}`);
      const faults = result.verdicts.filter(({ kind }) => kind === "fault").map(({ cell }) => cellText(cell));
      expect.soft(faults, result.failure.name).toEqual([]);
      expect.soft(result.verdicts, result.failure.name).not.toEqual([]);
    }
  }, 600_000);

  testBeyondSample(
    "every flow outlasts a restart of the exit's LAN interface, and nothing leaves unencrypted",
    { timeout: 600_000 },
    async () => {
      const events = HOST_EVENTS.filter(({ name }) => name === "host/exit/lan/down-up");
      const [result] = await playHostEvents(events, { jobs: 1, toleranceS: PATIENCE_S, awayS: 3 });
      if (result?.kind !== "compared") throw new Error(result?.error);
      const faults = result.verdicts.filter(({ kind }) => kind === "fault").map(({ cell }) => cellText(cell));
      expect([...faults, ...result.faults]).toEqual([]);
      expect(result.verdicts).not.toEqual([]);
    },
  );
});
