import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { pinnedNode, root } from "./pinned-node.mjs";
import { step } from "./progress.mjs";
import { pathOfPinnedNode, runOrFail } from "./run.mjs";

/** In build order. A package is rebuilt if it, a package that it uses, or the lock file has changed. */
const packages = [
  { name: "core", on: [] },
  { name: "host", on: ["core"] },
  { name: "team", on: ["core", "host"] },
  { name: "dataplane", on: ["core"] },
  { name: "client", on: ["core"] },
  { name: "controlplane", on: ["core", "client", "dataplane"] },
  { name: "dashboard", on: ["client", "controlplane"] },
  { name: "agent", on: ["core", "client", "dataplane", "controlplane", "dashboard"] },
  { name: "cli", on: ["core", "client", "controlplane"] },
];
export const packageNames = packages.map(({ name }) => name);

const stampPath = join(root, "var", "built.json");

/** Builds the packages whose sources have changed since their last build, with or without their declarations. */
export async function ensureBuilt({ types }) {
  const built = readStamps();
  const wanted = stampsOfSources();
  for (const { name } of packages) {
    const stamp = types ? wanted[name] : `${wanted[name]} without types`;
    if ([stamp, wanted[name]].includes(built[name]) && existsSync(join(root, "packages", name, "dist"))) continue;
    await step(`build ${name}`, () => build(name, types));
    writeStamps({ ...readStamps(), [name]: stamp });
  }
}

async function build(name, types) {
  const tsup = join(root, "node_modules", "tsup", "dist", "cli-default.js");
  await runOrFail(pinnedNode(), types ? [tsup] : [tsup, "--no-dts"], {
    cwd: join(root, "packages", name),
    // Without SHELL, oclif looks the user up in /etc/passwd, where the user of a container may be absent.
    env: { PATH: pathOfPinnedNode(), SHELL: process.env.SHELL ?? "/bin/sh" },
  });
}

function stampsOfSources() {
  const bundling = readdirSync(join(root, "packaging/bundle")).map((name) => `packaging/bundle/${name}`);
  const shared = ["package-lock.json", "tsconfig.base.json", ...bundling].map((path) => join(root, path));
  const stamps = {};
  for (const { name, on } of packages) {
    const hash = createHash("sha256");
    for (const below of on) hash.update(stamps[below]);
    for (const path of [...shared, ...sourcesOf(join(root, "packages", name))]) {
      hash.update(`\0${relative(root, path)}\0`).update(readFileSync(path));
    }
    stamps[name] = hash.digest("hex");
  }
  return stamps;
}

function sourcesOf(folder) {
  const own = ["package.json", "tsconfig.json", "tsup.config.ts"].map((file) => join(folder, file)).filter(existsSync);
  const sources = readdirSync(join(folder, "src"), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath ?? entry.path, entry.name));
  return [...own, ...sources.sort()];
}

function readStamps() {
  try {
    return JSON.parse(readFileSync(stampPath, "utf8"));
  } catch {
    return {};
  }
}

function writeStamps(stamps) {
  mkdirSync(join(root, "var"), { recursive: true });
  writeFileSync(`${stampPath}.new`, `${JSON.stringify(stamps, undefined, 2)}\n`);
  renameSync(`${stampPath}.new`, stampPath);
}
