import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { coalesced } from "../../../src/program/operation-queue.ts";

test("callers share a reading, but none that began before their call", async () => {
  const readings: PromiseWithResolvers<string>[] = [];
  const read = coalesced(() => {
    const reading = Promise.withResolvers<string>();
    readings.push(reading);
    return reading.promise;
  });
  const early = Promise.allSettled([read(), read()]);
  await nextTurn();
  const late = Promise.all([read(), read()]);
  readings[0]?.reject(new Error("ip failed"));
  expect((await early).map(({ status }) => status)).toEqual(["rejected", "rejected"]);
  await nextTurn();
  readings[1]?.resolve("second");
  expect(await late).toEqual(["second", "second"]);
  expect(readings.length).toBe(2);
});
