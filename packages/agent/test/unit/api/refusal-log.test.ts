import { createMovedClock } from "@arctic/testkit/doubles/moved-clock.ts";
import { silentLog } from "@arctic/testkit/doubles/silent-log.ts";
import { expect, it } from "vitest";
import { RefusalLog } from "../../../src/api/access/refusal-log.ts";

it("logs at most one refused secret a second, with the number of unlogged ones", () => {
  const clock = createMovedClock();
  const lines: unknown[] = [];
  const refusals = new RefusalLog(clock, { ...silentLog, warn: (event, fields) => lines.push([event, fields]) });
  const refuse = () => refusals.write("api.token_refused", "192.0.2.1");
  for (let count = 0; count < 5; count += 1) refuse();
  clock.pass(1_000);
  refuse();
  expect(lines).toEqual([
    ["api.token_refused", { remote_address: "192.0.2.1", unlogged_before: 0 }],
    ["api.token_refused", { remote_address: "192.0.2.1", unlogged_before: 4 }],
  ]);
});
