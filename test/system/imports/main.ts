import { parseFlags } from "@arctic/testkit/base/flags.ts";
import { compareImport } from "./compare.ts";
import { serverOf } from "./servers.ts";

/** `npm run compare -- imports [--seed N] [--count N]` compares imported WireGuard servers with their originals. */
const { values } = parseFlags({
  options: { seed: { type: "string", default: "1" }, count: { type: "string", default: "20" } },
});
const first = Number(values.seed);
const count = Number(values.count);
if (!Number.isInteger(first) || !Number.isInteger(count) || first < 0 || count < 1) {
  console.error("--seed and --count must be whole numbers");
  process.exit(2);
}
let failed = 0;
for (let seed = first; seed < first + count; seed += 1) {
  const server = serverOf(seed);
  const differences = await compareImport(server).catch((error: Error) => [error.message]);
  console.log(
    [`${differences.length === 0 ? "✓" : "✗"} --seed ${seed}: ${server.text}`, ...differences].join("\n    "),
  );
  if (differences.length > 0) failed += 1;
}
console.log(`${count - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
