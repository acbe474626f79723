import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { parseArgs } from "node:util";
import { root } from "../support/pinned-node.mjs";
import { Failure, main } from "../support/progress.mjs";
import { LAST_RELEASE } from "../support/release.mjs";
import { runOrFail, runPinnedNode } from "../support/run.mjs";
import { setup } from "../support/setup.mjs";

const LIBRARIES = ["core", "host", "team", "client"];
const FOLDER = join(root, "build/released-tests");
const CONFIGURATION = {
  resolve: { conditions: ["arctic-source"] },
  ssr: { resolve: { conditions: ["arctic-source"] } },
  test: {
    include: [`packages/{${LIBRARIES}}/test/**/*.test.ts`],
    maxWorkers: 3,
    isolate: false,
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 30_000 } },
    reporters: [["json", { outputFile: "results.json" }]],
  },
};

/** `npm run test:released [-- --from COMMIT]`: runs a release's tests of the libraries against this checkout's packages. */
await main(async () => {
  const { from } = parseArgs({ options: { from: { type: "string", default: LAST_RELEASE } } }).values;
  const commit = (await runOrFail("git", ["rev-parse", "--short=8", "--verify", `${from}^{commit}`])).trim();
  await setup();
  await unpack(commit);
  process.env.ARCTIC_TEST_BUILT = "1";
  await runPinnedNode(["node_modules/vitest/vitest.mjs", "run", "--root", FOLDER]);
  const { testResults, numPassedTests } = readJson(join(FOLDER, "results.json"));
  if (numPassedTests === 0) throw new Failure(`No test of ${commit} has passed. See ${FOLDER}/results.json.`);
  const failures = new Map(testResults.flatMap(failuresIn));
  const corrections = readJson(join(root, "test/released/corrections.json"))[commit] ?? {};
  const starts = Object.keys(corrections);
  const unlisted = [...failures].filter(([name]) => !starts.some((start) => name.startsWith(start)));
  const unused = starts.filter((start) => ![...failures.keys()].some((name) => name.startsWith(start)));
  const surprises = [
    ...unlisted.map(([name, message]) => `✗ ${name}\n    ${message}`),
    ...unused.map((start) => `✗ ${start}\n    is listed, but did not fail`),
  ];
  const summary = `${commit}: ${numPassedTests} tests pass, ${failures.size} fail, ${surprises.length} unexpectedly.`;
  process.stdout.write(`${[...surprises, summary].join("\n")}\n`);
  return surprises.length === 0 ? 0 : 1;
});

/** Unpacks the release, and replaces all but the tests of each library with this checkout's files. */
async function unpack(commit) {
  rmSync(FOLDER, { recursive: true, force: true });
  mkdirSync(FOLDER, { recursive: true });
  await runOrFail("sh", ["-c", 'git archive "$1" | tar -x -C "$2"', "sh", commit, FOLDER]);
  const present = LIBRARIES.map((name) => `packages/${name}`).filter((path) => existsSync(join(FOLDER, path)));
  const replaced = present.flatMap((path) =>
    readdirSync(join(root, path)).flatMap((name) => (["test", "README.md"].includes(name) ? [] : join(path, name))),
  );
  for (const path of ["node_modules", ...replaced]) {
    rmSync(join(FOLDER, path), { recursive: true, force: true });
    // Each module must have one path, but npm packs no symbolic links.
    if (/(src|node_modules)$/.test(path)) symlinkSync(join(root, path), join(FOLDER, path));
    else cpSync(join(root, path), join(FOLDER, path), { recursive: true });
  }
  writeFileSync(join(FOLDER, "vitest.config.ts"), `export default ${JSON.stringify(CONFIGURATION)};\n`);
}

/** Returns each failure's name and the first line of its message. A file that cannot be loaded is one failure. */
function failuresIn({ name, status, message, assertionResults }) {
  const file = relative(join(FOLDER, "packages"), name);
  const failed = assertionResults.filter((test) => test.status === "failed");
  if (status === "failed" && failed.length === 0) return [[file, message.split("\n")[0]]];
  return failed.map(({ title, failureMessages }) => [`${file}: ${title}`, failureMessages[0].split("\n")[0]]);
}

function readJson(path) {
  return JSON.parse(readFileSync(path, "utf8"));
}
