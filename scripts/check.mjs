import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { parseFlags } from "./support/arguments.mjs";
import { folderCycles, sizeReport } from "./support/folder-checks.mjs";
import { packageNames } from "./support/packages.mjs";
import { pinnedNode, root } from "./support/pinned-node.mjs";
import { main, step } from "./support/progress.mjs";
import { pathsOfThisMachine, resolvedAddresses, unusedRequiredPackages } from "./support/repository-checks.mjs";
import { capture, pathOfPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";

/** TypeScript 7 checks five times as fast. The build and the other tools need the compiler API of TypeScript 6. */
const TSC = "typescript-native/bin/tsc";

/**
 * `npm run check`: static checks of the code. Exits with 1 if any failed. The quick checks need no build, and the
 * others run only if they pass.
 */
await main(async () => {
  parseFlags({ usage: "npm run check", about: "Checks types, style, imports and compatibility." });
  await setup({ build: false });
  const failures = await inParallel(quickChecks(), availableParallelism());
  if (failures.length === 0) {
    await setup();
    failures.push(...(await inParallel(slowChecks(), availableParallelism())));
  }
  process.stdout.write(sizeReport());
  for (const { message, output } of failures) process.stderr.write(`\n── ${message}\n${output.trimEnd()}\n`);
  process.stdout.write(
    failures.length === 0
      ? "clean\n"
      : `\n${failures.length} failed: ${failures.map(({ message }) => message).join("; ")}\n`,
  );
  return failures.length === 0 ? 0 : 1;
});

/** Each `find` resolves to undefined, or to the text of its failure. */
function quickChecks() {
  return [
    { message: "types of everything (tsc)", find: tool(TSC, "-p", ".") },
    { message: "types of core alone (tsc)", find: tool(TSC, "-p", "packages/core") },
    { message: "style (biome)", find: tool("@biomejs/biome/bin/biome", "check", "--error-on-warnings", ".") },
    { message: "no path of this machine in a tracked file", find: pathsOfThisMachine },
    { message: "no address in the lock file", find: resolvedAddresses },
    { message: "the eight required packages are in use", find: unusedRequiredPackages },
    { message: "no cycle between folders", find: folderCycles },
  ];
}

/** The slowest come first. */
function slowChecks() {
  return [
    {
      message: "imports between folders (dependency-cruiser)",
      find: tool("dependency-cruiser/bin/dependency-cruiser.mjs", "packages", "bench", "--config"),
    },
    { message: "the names and programs of the last release's manual", find: program("scripts/released/main.mjs") },
    {
      message: "the benchmarks' figures are this version's",
      find: program("bench/summary/generate.ts", "--check"),
    },
    { message: "unused files, exports, dependencies (knip)", find: tool("knip/bin/knip.js") },
    ...packageNames.flatMap((name) => [
      {
        message: `${name} as others install it (publint)`,
        find: tool("publint/src/cli.js", "run", "--strict", `packages/${name}`),
      },
      ...(exportsCode(name)
        ? [
            {
              message: `${name}'s types as others see them (attw)`,
              find: tool("@arethetypeswrong/cli/dist/index.js", "--pack", `packages/${name}`, "--profile", "esm-only"),
            },
          ]
        : []),
    ]),
    ...["core", "host", "team"].map((name) => ({
      message: `${name}'s reference from its comments (typedoc)`,
      find: tool("typedoc/bin/typedoc", "--options", `packages/${name}/typedoc.json`, "--emit", "none"),
    })),
  ];
}

function tool(path, ...args) {
  return program(join("node_modules", path), ...args);
}

function program(path, ...args) {
  return async () => {
    const { code, output } = await capture(pinnedNode(), [join(root, path), ...args], {
      env: { NO_COLOR: "1", PATH: pathOfPinnedNode() },
    });
    return code === 0 ? undefined : output || `exit ${code}`;
  };
}

/** Whether a package exports code. The CLI does not, so it has no types to check. */
function exportsCode(name) {
  const manifest = JSON.parse(readFileSync(join(root, "packages", name, "package.json"), "utf8"));
  return Object.keys(manifest.exports).some((path) => path !== "./package.json");
}

async function inParallel(all, lanes) {
  const queue = [...all];
  const failures = [];
  const lane = async () => {
    for (let next = queue.shift(); next; next = queue.shift()) {
      const { message, find } = next;
      const run = async () => {
        const output = await Promise.try(find).catch((error) => error.stack);
        if (output !== undefined) {
          failures.push({ message, output });
          throw new Error(message);
        }
      };
      await step(message, run).catch(() => {});
    }
  };
  await Promise.all(Array.from({ length: lanes }, lane));
  return failures;
}
