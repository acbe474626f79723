import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { countMarkedTables, withRecordedTables } from "./support/bench-page.mjs";
import { benchPackages } from "./support/debian.mjs";
import { root } from "./support/pinned-node.mjs";
import { Failure, main, step } from "./support/progress.mjs";
import { withBuiltRelease } from "./support/release.mjs";
import { runPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run bench -- NAME [FLAGS]`: runs bench/NAME.ts or bench/NAME/main.ts. Without a name it lists the benchmarks. */
await main(async () => {
  const [name, ...flags] = process.argv.slice(2).filter((word) => word !== "--record");
  const fileByName = benches();
  const names = [...fileByName.keys()].sort();
  if (name === undefined) {
    process.stdout.write(`npm run bench -- NAME [--json] [--record]\n\n${names.map((one) => `  ${one}\n`).join("")}`);
    return 0;
  }
  if (!names.includes(name)) throw new Failure(`There is no bench "${name}". There are: ${names.join(", ")}.`);
  const page = process.argv.includes("--record") ? recordedPage(fileByName.get(name), flags) : undefined;
  await setup({ debian: process.getuid?.() === 0 ? (benchPackages[name] ?? []) : [] });
  // The default baseline is release 0.2, with which their pages compare.
  const args = ["release", "team-scale"].includes(name) ? await withBuiltRelease(flags, "6a5ae964") : flags;
  // Test hosts default to CUBIC. A benchmark keeps the kernel's default, or chooses its own algorithms.
  process.env.ARCTIC_TEST_CONGESTION ??= "kernel";
  const output = [];
  const run = () =>
    runPinnedNode(["--conditions=arctic-source", "--expose-gc", fileByName.get(name), ...args], {
      onOutput: (part) => output.push(part),
    });
  const code = await step(`bench ${name}`, run, (exitCode) => exitCode === 0);
  const text = Buffer.concat(output).toString();
  process.stdout.write(text);
  if (page !== undefined) writeFileSync(page, withRecordedTables(readFileSync(page, "utf8"), flags, text));
  return code;
});

function recordedPage(file, flags) {
  const page = file.replace(/main\.ts$/, "README.ts").replace(/\.ts$/, ".md");
  if (countMarkedTables(readFileSync(join(root, page), "utf8"), flags) > 0) return join(root, page);
  throw new Failure(`${page} has no table for these flags. Use the flags in one of its marks "<!-- recorded … -->".`);
}

function benches() {
  const found = readdirSync(join(root, "bench")).map((entry) =>
    entry.endsWith(".ts") ? [entry.slice(0, -3), `bench/${entry}`] : [entry, `bench/${entry}/main.ts`],
  );
  return new Map(found.filter(([, file]) => existsSync(join(root, file))));
}
