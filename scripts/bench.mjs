import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { countMarkedTables, measuredVersion, withRecordedTables } from "./support/bench-page.mjs";
import { benchPackages } from "./support/debian.mjs";
import { root } from "./support/pinned-node.mjs";
import { Failure, main, step } from "./support/progress.mjs";
import { builtCommit, withBuiltRelease } from "./support/release.mjs";
import { runPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";

/** Further programs of a benchmark, which answer the same question. A part's name also works by itself. */
const BENCH_BY_PART = new Map([
  ["memory", "pegasus"],
  ["steady", "pegasus"],
  ["limits", "pegasus"],
  ["kernel", "access"],
  ["link-history", "monitoring"],
  ["team-scale", "team"],
]);

/** `npm run bench -- NAME [PART] [FLAGS]`: runs bench/NAME.ts, or a program in bench/NAME. Without a name it lists the benchmarks. */
await main(async () => {
  const words = process.argv.slice(2).filter((word) => word !== "--record");
  const [name, ...flags] = BENCH_BY_PART.get(words[1]) === words[0] ? words.slice(1) : words;
  const fileByName = benches();
  const names = [...fileByName.keys()].sort();
  if (name === undefined) {
    process.stdout.write(`npm run bench -- NAME [PART] [--json] [--record]\n\n${names.map(lineOf).join("")}`);
    return 0;
  }
  const whole = BENCH_BY_PART.get(name);
  const file = whole === undefined ? fileByName.get(name) : `bench/${whole}/${name}.ts`;
  if (file === undefined) throw new Failure(`There is no bench "${name}". There are: ${names.join(", ")}.`);
  const mark = whole === undefined ? flags : [name, ...flags];
  const page = process.argv.includes("--record") ? recordedPage(fileByName.get(whole ?? name), mark) : undefined;
  await setup({ debian: process.getuid?.() === 0 ? (benchPackages[name] ?? []) : [] });
  // The goals for large teams are ratios to release 0.2.
  const baseline = name === "team-scale" ? "6a5ae964" : undefined;
  const args = ["fleet", "release", "team-scale"].includes(name) ? await withBuiltRelease(flags, baseline) : flags;
  if (name === "scorecard") await buildScorecardReleases();
  // Test hosts default to CUBIC. A benchmark keeps the kernel's default, or chooses its own algorithms.
  process.env.ARCTIC_TEST_CONGESTION ??= "kernel";
  const output = [];
  const run = () =>
    runPinnedNode(["--conditions=arctic-source", "--expose-gc", file, ...args], {
      onOutput: (part) => output.push(part),
    });
  const code = await step(`bench ${name}`, run, (exitCode) => exitCode === 0);
  const text = Buffer.concat(output).toString();
  process.stdout.write(text);
  if (page === undefined) return code;
  writeFileSync(page, withRecordedTables(readFileSync(page, "utf8"), mark, text, measuredVersion()));
  await runPinnedNode(["bench/summary/generate.ts"]);
  return code;
});

/** Each of these releases is the faster one in some of the scorecard's cells. */
async function buildScorecardReleases() {
  const checkouts = { 0.6: await builtCommit("cd0da2aa"), 0.7: await builtCommit("f4f74415") };
  process.env.ARCTIC_RELEASE_CHECKOUTS = JSON.stringify(checkouts);
}

function lineOf(name) {
  const parts = [...BENCH_BY_PART].flatMap(([part, whole]) => (whole === name ? part : []));
  return parts.length === 0 ? `  ${name}\n` : `  ${name} [${parts.join(" | ")}]\n`;
}

function recordedPage(file, flags) {
  const page = file.replace(/main\.ts$/, "README.ts").replace(/\.ts$/, ".md");
  if (countMarkedTables(readFileSync(join(root, page), "utf8"), flags) > 0) return join(root, page);
  throw new Failure(
    `${page} has no table for these flags. Use the flags in one of its marks "<!-- recorded with … -->".`,
  );
}

function benches() {
  const found = readdirSync(join(root, "bench")).map((entry) =>
    entry.endsWith(".ts") ? [entry.slice(0, -3), `bench/${entry}`] : [entry, `bench/${entry}/main.ts`],
  );
  return new Map(found.filter(([, file]) => existsSync(join(root, file))));
}
