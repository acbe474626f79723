import { parseFlags } from "@arctic/testkit/base/flags.ts";
import { COMPARE } from "@arctic/testkit/commands/searches.ts";
import { seedFaults } from "./check.ts";
import { FAULTS } from "./faults.ts";
import { takeScreenshots } from "./screenshots.ts";

/** `npm run compare -- reports [WORD…]` seeds every fault, or those with one of the words in their names. */
const { values, positionals: words } = parseFlags(COMPARE.reports);
const chosen = FAULTS.filter(({ name }) => words.length === 0 || words.some((word) => name.includes(word)));
if (values.screenshots) await takeScreenshots();
else
  await seedFaults(chosen, (name, wrong) => {
    console.log([`${wrong.length === 0 ? "✓" : "✗"} ${name}`, ...wrong].join("\n    "));
    if (wrong.length > 0) process.exitCode = 1;
  });
