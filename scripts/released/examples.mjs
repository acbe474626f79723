import { cpSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { examplesIn } from "../installs/readme-examples.mjs";
import { parseFlags } from "../support/arguments.mjs";
import { pinnedNode, root } from "../support/pinned-node.mjs";
import { Failure, main, step } from "../support/progress.mjs";
import { LAST_RELEASE } from "../support/release.mjs";
import { runOrFail, runPinnedNode } from "../support/run.mjs";
import { setup } from "../support/setup.mjs";

const FOLDER = join(root, "build/released-examples");
const READMES = ["packages/core/README.md", "packages/host/README.md"];
const TESTS = ["two-nodes", "follower", "registry", "react", "custom-records"].map(
  (name) => `examples/${name}/${name}.test.ts`,
);
const CONFIGURATION = {
  test: {
    include: TESTS,
    experimental: { viteModuleRunner: false, nodeLoader: false },
    execArgv: ["--conditions=arctic-source"],
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 90_000 } },
  },
};

/** `npm run test:released`: runs the programs of the last release's manual against this checkout's packages. */
await main(async () => {
  parseFlags({
    usage: "npm run test:released",
    about: "Runs the programs of the last release's manual against this checkout.",
  });
  await setup({ debian: ["chromium"] });
  rmSync(FOLDER, { recursive: true, force: true });
  mkdirSync(FOLDER, { recursive: true });
  const archive = join(FOLDER, "manual.tar");
  await runOrFail("git", ["archive", "--output", archive, LAST_RELEASE, "examples", ...READMES]);
  await runOrFail("tar", ["-xf", archive, "-C", FOLDER]);
  for (const readme of READMES)
    for (const example of examplesIn(join(FOLDER, readme)))
      await step(`${readme}: ${example.title}`, () => run(example));
  return testExamples();
});

async function run({ program, output }) {
  writeFileSync(join(FOLDER, "main.mts"), program);
  const printed = await runOrFail(pinnedNode(), ["--no-warnings", "main.mts"], { cwd: FOLDER });
  if (printed !== output) throw new Failure(`the program printed:\n${printed}`);
}

/** The tests come from this checkout, because they import private files. */
function testExamples() {
  rmSync(join(FOLDER, "packages"), { recursive: true });
  symlinkSync(join(root, "packages"), join(FOLDER, "packages"));
  for (const test of TESTS) cpSync(join(root, test), join(FOLDER, test));
  writeFileSync(join(FOLDER, "vitest.config.ts"), `export default ${JSON.stringify(CONFIGURATION)};\n`);
  process.env.ARCTIC_TEST_BUILT = "1";
  return runPinnedNode(["node_modules/vitest/vitest.mjs", "run", "--root", FOLDER]);
}
