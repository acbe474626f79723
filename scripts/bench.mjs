import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { BENCHMARKS, parseFlags } from "./support/arguments.mjs";
import { markedRuns, measuredCommit, measuredVersion, withRecordedTables } from "./support/bench-page.mjs";
import { benchPackages } from "./support/debian.mjs";
import { root } from "./support/pinned-node.mjs";
import { Failure, main, step } from "./support/progress.mjs";
import { useRelease } from "./support/release.mjs";
import { runPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";

/** Further programs of a benchmark, which answer the same question. A part's name also works by itself. */
const BENCH_BY_PART = new Map([
  ["memory", "pegasus"],
  ["limits", "pegasus"],
  ["relay", "pegasus"],
  ["devices", "tempest"],
  ["apply", "access"],
  ["team-scale", "team"],
]);
const NAMES = readdirSync(join(root, "bench")).filter((name) => existsSync(join(root, "bench", name, "main.ts")));

/**
 * `npm run bench -- NAME [PART] [FLAGS]`: runs a program in bench/NAME. Without a name it lists the benchmarks, or with
 * `--record` renews all their tables.
 */
await main(async () => {
  const words = process.argv.slice(2).filter((word) => word !== "--record");
  const isRecorded = process.argv.includes("--record");
  if (words.length === 0 && isRecorded) return recordAll();
  if (words.length === 0 || ["--help", "-h"].includes(words[0])) {
    process.stdout.write(`Usage: npm run bench -- NAME [PART] [--help] [FLAGS]\n\n${NAMES.map(lineOf).join("")}`);
    return 0;
  }
  const [name, ...rest] = BENCH_BY_PART.has(words[0]) ? [BENCH_BY_PART.get(words[0]), ...words] : words;
  if (!NAMES.includes(name)) throw new Failure(`There is no bench "${name}". There are: ${NAMES.join(", ")}.`);
  return isRecorded ? record(name, rest) : (await run(name, rest)).code;
});

/** @param words the part, if there is one, and the flags. */
function commandOf(name, words) {
  const isPart = BENCH_BY_PART.get(words[0]) === name;
  const [program, ...args] = isPart ? words : [name, ...words];
  const { from } = parseFlags(BENCHMARKS[program], args).values;
  return { program, file: `bench/${name}/${isPart ? program : "main"}.ts`, args, from };
}

async function run(name, words) {
  const { program, file, args, from } = commandOf(name, words);
  await setup({ debian: process.getuid?.() === 0 ? (benchPackages[program] ?? []) : [] });
  if ("from" in BENCHMARKS[program].options) await useRelease(from);
  // Test hosts default to CUBIC. A benchmark keeps the kernel's default, or chooses its own algorithms.
  process.env.ARCTIC_TEST_CONGESTION ??= "kernel";
  const output = [];
  const measure = () =>
    runPinnedNode(["--conditions=arctic-source", "--expose-gc", file, ...args], {
      onOutput: (part) => output.push(part),
    });
  const code = await step(`bench ${program}`, measure, (exitCode) => exitCode === 0);
  const text = Buffer.concat(output).toString();
  process.stdout.write(text);
  return { code, text };
}

async function record(name, words) {
  commandOf(name, words);
  if (!markedRuns(readPage(name)).includes(words.join(" ")))
    throw new Failure(
      `bench/${name}/README.md has no table for these flags. Use the flags in one of its marks "<!-- recorded with … -->".`,
    );
  const measured = { version: measuredVersion(), commit: await measuredCommit() };
  const { code, text } = await run(name, words);
  writeFileSync(pageOf(name), withRecordedTables(readPage(name), words, text, measured));
  await runPinnedNode(["bench/summary/generate.ts"]);
  return code;
}

/** Each run is a process of its own, so that a failed run does not end the others. */
async function recordAll() {
  await measuredCommit();
  const failed = [];
  for (const name of NAMES)
    for (const flags of markedRuns(readPage(name))) {
      const command = `${name} ${flags}`.trim();
      if ((await runPinnedNode(["scripts/bench.mjs", ...command.split(" "), "--record"])) !== 0) failed.push(command);
    }
  if (failed.length > 0) throw new Failure(`These runs have failed, or have broken a limit:\n${failed.join("\n")}`);
  return 0;
}

function pageOf(name) {
  return join(root, "bench", name, "README.md");
}

function readPage(name) {
  return readFileSync(pageOf(name), "utf8");
}

function lineOf(name) {
  const parts = [...BENCH_BY_PART].flatMap(([part, whole]) => (whole === name ? part : []));
  return parts.length === 0 ? `  ${name}\n` : `  ${name} [${parts.join(" | ")}]\n`;
}
