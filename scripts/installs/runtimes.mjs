import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseFlags } from "../support/arguments.mjs";
import { pinnedNode, root } from "../support/pinned-node.mjs";
import { Failure, main, step } from "../support/progress.mjs";
import { pathOfPinnedNode, runOrFail } from "../support/run.mjs";
import { setup } from "../support/setup.mjs";
import { runLibraryExamples } from "./library-examples.mjs";

const RUNTIMES = { Node: ["node"], Bun: ["bun"], Deno: ["deno", "run", "--allow-all"] };
/** The output of the quick start. */
const EXPECTED = /id: ["']drill["'].*name: ["']Drill["'],\s+count: 2/s;
const WAIT_MS = 60_000;

/**
 * `npm run runtimes`: installs the packed packages as a user does. Runs the quick start of packages/team, the registry and its fleet in
 * Node, Bun and Deno, and the React example in Chromium.
 */
await main(async () => {
  parseFlags({ usage: "npm run runtimes", about: "Runs the packed libraries in Node, Bun, Deno and Chromium." });
  await setup({ debian: ["chromium"] });
  await runLibraryExamples();
  const folder = await mkdtemp(join(tmpdir(), "arctic-runtimes-"));
  try {
    await step("install the packages, bun and deno in an empty project", () => install(folder));
    const [, program = ""] = /```ts\n(.*?)```/s.exec(readFileSync(join(root, "packages/team/README.md"), "utf8")) ?? [];
    writeFileSync(join(folder, "quick-start.ts"), program);
    for (const [name, command] of Object.entries(RUNTIMES))
      for (const start of ["first", "second"]) await step(`${name}, ${start} start`, () => run(folder, command));
    for (const [name, command] of Object.entries(RUNTIMES))
      await step(`${name}, the registry and its fleet`, () => playExample(folder, "registry", command));
    await step("Chromium, the React example", () => playExample(folder, "react", []));
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
});

async function install(folder) {
  const workspaces = ["core", "host", "team"].map((name) => `--workspace=packages/${name}`);
  await runOrFail("npm", ["pack", ...workspaces, `--pack-destination=${folder}`]);
  const tarballs = readdirSync(folder).map((name) => `./${name}`);
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }');
  await runOrFail("npm", ["install", ...tarballs, "zod", "react", "react-dom", "esbuild", "bun", "deno"], {
    cwd: folder,
  });
}

function environmentIn(folder) {
  return { ...process.env, PATH: `${join(folder, "node_modules/.bin")}:${pathOfPinnedNode()}`, NO_COLOR: "1" };
}

async function playExample(folder, name, runtime) {
  const program = join(root, "scripts/installs/examples.mjs");
  await runOrFail(pinnedNode(), [program, folder, name, ...runtime], { env: environmentIn(folder) });
}

async function run(folder, [command, ...args]) {
  const env = environmentIn(folder);
  const running = spawn(command, [...args, "quick-start.ts"], { cwd: folder, env, stdio: ["ignore", "pipe", "pipe"] });
  let output = "";
  const isDone = new Promise((resolve) => {
    for (const stream of [running.stdout, running.stderr])
      stream.on("data", (part) => {
        output += part;
        if (EXPECTED.test(output)) resolve(true);
      });
    running.once("exit", () => resolve(false));
    setTimeout(resolve, WAIT_MS, false).unref();
  });
  const hasPrinted = await isDone;
  if (running.exitCode === null) {
    running.kill("SIGKILL");
    await once(running, "exit");
  }
  if (!hasPrinted) throw new Failure(`the quick start did not print its item:\n${output}`);
}
