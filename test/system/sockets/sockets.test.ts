import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, test } from "vitest";
import { generateSequences } from "./generate.ts";
import { PATH_NAMES } from "./paths.ts";
import { compareSequences, DEFAULTS } from "./run.ts";
import { parseSequence } from "./sequence.ts";

/** What real programs do, and a small random sample may miss. */
const USES = [
  // A health check.
  Array.from({ length: 8 }, () => "client abandon").join("; "),
  // A log collector closes, and its sender keeps writing.
  "client connect write-tiny; server close; client write-tiny",
  // A device takes one connection at a time.
  `client ${"connect write-tiny close ".repeat(8)}`,
  // A client dies after a half-close.
  "client connect write-tiny shutdown; client vanish",
  // A slow reader gets what its sender has left behind.
  "client connect pause; server write-large reset; client wait; client read",
].map(parseSequence);

describeUnlessMissing(await missingForWorld(), "sockets beside plain routing", () => {
  test("connections open and end as they do behind routers, on a fast and on a slow path", async () => {
    const sequences = [...USES, ...generateSequences(1, 40)];
    const results = await compareSequences(sequences, PATH_NAMES, { ...DEFAULTS, jobs: 20, shrinkS: 0 });
    const faultsByPath = Object.fromEntries(results.map(({ path, faults }) => [path, faults]));
    expect(faultsByPath).toEqual({ fast: [], slow: [] });
  }, 600_000);
});
