import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { run } from "./command.ts";
import { type Architecture, root } from "./release.ts";

/** Native files for one architecture: Node, and the binary with which Koffi calls the C library. */
export interface Runtime {
  readonly node: string;
  /** Licenses of Node and of everything in it. */
  readonly nodeLicense: string;
  readonly koffi: string;
}

interface LockedPackage {
  readonly version: string;
  readonly integrity: string;
}

/** Returns the runtime in the versions that the lock file names. Downloads missing packages from the npm registry. */
export function runtimeFor({ node: arch }: Architecture): Runtime {
  const node = folderOf(`node-linux-${arch}`);
  return {
    node: join(node, "bin", "node"),
    nodeLicense: join(node, "LICENSE"),
    koffi: join(folderOf(`@koromix/koffi-linux-${arch}`), `linux_${arch}`, "koffi.node"),
  };
}

function folderOf(name: string): string {
  const installed = join(root, "node_modules", name);
  return existsSync(installed) ? installed : fetched(name, lockedPackage(name));
}

function lockedPackage(name: string): LockedPackage {
  const lock = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8")) as {
    packages: Record<string, LockedPackage>;
  };
  const locked = lock.packages[`node_modules/${name}`];
  if (locked === undefined) throw new Error(`package-lock.json does not list ${name}: install it and commit the file`);
  return locked;
}

/** Downloads a package with npm, checks it against the lock file and caches it in `var`. Returns its folder. */
function fetched(name: string, { version, integrity }: LockedPackage): string {
  const folder = join(root, "var", "runtime", `${name.replace("/", "-")}-${version}`);
  if (existsSync(folder)) return folder;
  const unpacked = `${folder}.new`;
  rmSync(unpacked, { recursive: true, force: true });
  mkdirSync(unpacked, { recursive: true });
  run("npm", ["pack", `${name}@${version}`, "--pack-destination", unpacked, "--loglevel=error"]);
  const archive = join(unpacked, `${name.replace("@", "").replace("/", "-")}-${version}.tgz`);
  const [algorithm = "", expected] = integrity.split(/-(.*)/s);
  if (createHash(algorithm).update(readFileSync(archive)).digest("base64") !== expected) {
    throw new Error(`${name}@${version} from the registry does not match package-lock.json: do not use it`);
  }
  run("tar", ["-xzf", archive, "--strip-components=1", "--no-same-owner", "-C", unpacked]);
  rmSync(archive);
  renameSync(unpacked, folder);
  return folder;
}
