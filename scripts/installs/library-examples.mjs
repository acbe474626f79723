/** The steps of `npm run runtimes` for core and the API client. Each package is installed alone, from its tarball. */

import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pinnedNode, root } from "../support/pinned-node.mjs";
import { Failure, step } from "../support/progress.mjs";
import { runOrFail } from "../support/run.mjs";
import { examplesIn } from "./readme-examples.mjs";

const CLIENT_BYTES = 10_000_000;

/** Runs and compiles the programs of both READMEs, outside the checkout. */
export async function runLibraryExamples() {
  const folder = mkdtempSync(join(tmpdir(), "arctic-libraries-"));
  try {
    await runIn(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

async function runIn(folder) {
  const core = join(folder, "core");
  await step("core: install it alone", () => install("core", core));
  for (const example of examplesIn(join(root, "packages/core/README.md")))
    await step(`core: ${example.title}`, () => run(core, example));
  await step("core: the examples compile", () => compile("core", core));

  const client = join(folder, "client");
  await step("client: install it alone", () => install("client", client));
  await step("client: under 10 MB, without programs or native code", () => checkFootprint(client));
  const programs = ["--conditions=arctic-source", "packages/client/test/support/readme-programs.ts", client];
  await step("client: the examples, against an agent", () => runOrFail(pinnedNode(), programs));
  await step("client: the examples compile", () => compile("client", client));
}

async function install(name, project) {
  mkdirSync(project);
  await runOrFail("npm", ["pack", `--workspace=packages/${name}`, `--pack-destination=${project}`]);
  const [tarball] = readdirSync(project);
  writeFileSync(join(project, "package.json"), '{ "type": "module" }');
  await runOrFail("npm", ["install", `./${tarball}`], { cwd: project });
}

async function run(project, { program, output }) {
  writeFileSync(join(project, "main.ts"), program);
  const printed = await runOrFail(pinnedNode(), ["main.ts"], { cwd: project });
  if (printed !== output) throw new Failure(`the program printed:\n${printed}`);
}

async function compile(name, project) {
  const files = examplesIn(join(root, "packages", name, "README.md")).map(({ program }, at) => {
    writeFileSync(join(project, `example-${at}.ts`), program);
    return `example-${at}.ts`;
  });
  const compilerOptions = {
    strict: true,
    exactOptionalPropertyTypes: true,
    noUncheckedIndexedAccess: true,
    skipLibCheck: false,
    noEmit: true,
    module: "nodenext",
    types: ["node"],
    typeRoots: [join(root, "node_modules/@types")],
  };
  writeFileSync(join(project, "tsconfig.json"), JSON.stringify({ compilerOptions, files }));
  await runOrFail(pinnedNode(), [join(root, "node_modules/typescript/bin/tsc"), "-p", project]);
}

async function checkFootprint(project) {
  const modules = join(project, "node_modules");
  const paths = readdirSync(modules, { recursive: true });
  const bytes = paths.reduce((sum, path) => sum + statSync(join(modules, path)).size, 0);
  if (bytes >= CLIENT_BYTES) throw new Failure(`the installed client takes ${bytes} bytes`);
  if (existsSync(join(modules, ".bin")) || paths.some((path) => path.endsWith(".node")))
    throw new Failure("the client installs a program or native code");
}
