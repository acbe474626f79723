import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { chmod, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { parseFlags } from "../support/arguments.mjs";
import { trafficPackages } from "../support/debian.mjs";
import { pinnedNode, root } from "../support/pinned-node.mjs";
import { Failure, main, step } from "../support/progress.mjs";
import { runOrFail } from "../support/run.mjs";
import { setup } from "../support/setup.mjs";

const { bin } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

/**
 * Each source returns the arguments for `npm install`. Git installs the last commit; the tarballs hold the work tree.
 */
const SOURCES = {
  git: async () => [`git+${pathToFileURL(root)}`],
  tarballs: async (folder) => {
    await runOrFail("npm", ["pack", "--workspaces", `--pack-destination=${folder}`]);
    return readdirSync(folder).map((name) => `./${name}`);
  },
};

/** `npm run installs`: installs the programs as users do, outside the checkout, and sends traffic through a cluster of them. */
await main(async () => {
  parseFlags({
    usage: "npm run installs",
    about: "Installs the programs outside the checkout, and sends traffic through them.",
  });
  await setup({ debian: trafficPackages });
  // An installation mostly waits, for the registry or for an emulated path.
  const results = await Promise.allSettled([...Object.keys(SOURCES).map(checkSource), checkLibraries()]);
  for (const result of results) if (result.status === "rejected") throw result.reason;
  process.stdout.write(`${results.length} passed, 0 failed\n`);
});

async function checkSource(name) {
  const folder = await mkdtemp(join(tmpdir(), "arctic-install-"));
  try {
    // Pegasus runs as another user.
    await chmod(folder, 0o755);
    await step(`${name}: install`, async () => install(folder, await SOURCES[name](folder)));
    await step(`${name}: the programs start with the Node that runs npm`, () => start(folder));
    await step(`${name}: they form a cluster and carry traffic`, () => carryTraffic(folder));
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Runs the command in each library's README, in an empty project. */
async function checkLibraries() {
  for (const name of ["core", "client", "host", "team"]) {
    const folder = await mkdtemp(join(tmpdir(), "arctic-library-"));
    const [command] = /npm install \$\([^`\n]*/.exec(readFileSync(join(root, "packages", name, "README.md"), "utf8"));
    try {
      await step(`${name}: the README's command installs it`, async () => {
        writeFileSync(join(folder, "package.json"), "{}");
        const options = { cwd: folder, env: { CHECKOUT: root } };
        await runOrFail("sh", ["-c", command.replace("/path/to/arctic", '"$CHECKOUT"')], options);
        await runOrFail(pinnedNode(), ["--input-type=module", "-e", `import "@arctic/${name}"`], options);
      });
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  }
}

async function install(folder, specs) {
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }');
  await runOrFail("npm", ["install", ...specs], { cwd: folder });
}

async function start(folder) {
  const node = process.env.npm_node_execpath ?? process.execPath;
  for (const name of Object.keys(bin))
    await runOrFail(node, [join(folder, "node_modules/.bin", name), "--help"], { cwd: folder });
}

/** Runs a copy of the quickstart, with symlinks to the installed programs in place of the built programs. */
async function carryTraffic(folder) {
  cpSync(join(root, "examples/quickstart"), join(folder, "examples/quickstart"), { recursive: true });
  for (const [name, path] of Object.entries(bin)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    symlinkSync(join(folder, "node_modules/.bin", name), join(folder, path));
  }
  const quickstart = ["examples/quickstart/main.ts", "--once", "--json", "--run-dir", join(folder, "run")];
  const output = await runOrFail(pinnedNode(), quickstart, { cwd: folder });
  if (!/"mode": ?"traffic"/.test(output)) throw new Failure(`this host cannot carry traffic:\n${output}`);
}
