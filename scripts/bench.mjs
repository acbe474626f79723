import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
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
  await setup({ debian: process.getuid?.() === 0 ? (benchPackages[name] ?? []) : [] });
  // The default baseline is release 0.2, with which their pages compare.
  const args = ["release", "team-scale"].includes(name) ? await withBuiltRelease(flags, "6a5ae964") : flags;
  // Test hosts default to CUBIC. A benchmark keeps the kernel's default, or chooses its own algorithms.
  process.env.ARCTIC_TEST_CONGESTION ??= "kernel";
  if (process.argv.includes("--record")) process.env.ARCTIC_BENCH_PAGE = recordedPage(fileByName.get(name));
  const output = [];
  const code = await step(`bench ${name}`, () =>
    runPinnedNode(["--conditions=arctic-source", "--expose-gc", fileByName.get(name), ...args], {
      onOutput: (part) => output.push(part),
    }),
  );
  process.stdout.write(Buffer.concat(output));
  return code;
});

function recordedPage(file) {
  const page = file.replace(/main\.ts$/, "README.ts").replace(/\.ts$/, ".md");
  if (readFileSync(join(root, page), "utf8").includes("<!-- recorded -->")) return join(root, page);
  throw new Failure(`${page} has no table that is marked as recorded. Run without --record, and copy the tables.`);
}

function benches() {
  const found = readdirSync(join(root, "bench")).map((entry) =>
    entry.endsWith(".ts") ? [entry.slice(0, -3), `bench/${entry}`] : [entry, `bench/${entry}/main.ts`],
  );
  return new Map(found.filter(([, file]) => existsSync(join(root, file))));
}
