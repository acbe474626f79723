import { chmodSync, copyFileSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "./command.ts";
import { type Architecture, release, root } from "./release.ts";
import { script } from "./scripts.ts";

/**
 * Packs the tree with `install.sh` as `arctic-VERSION-linux-ARCH.tar.gz` into `target`, for hosts without dpkg or RPM.
 */
export function packTarball(tree: string, architecture: Architecture, target: string): string {
  const name = `${release.name}-${release.version}-linux-${architecture.node}`;
  const path = join(target, `${name}.tar.gz`);
  const folder = join(`${tree}-tar`, name);
  rmSync(`${tree}-tar`, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  run("cp", ["-al", tree, join(folder, "files")]);
  copyFileSync(join(root, "LICENSE"), join(folder, "LICENSE"));
  writeFileSync(join(folder, "install.sh"), script("install.sh"));
  chmodSync(join(folder, "install.sh"), 0o755);
  run("tar", ["-czf", path, "--owner=0", "--group=0", "-C", `${tree}-tar`, name]);
  rmSync(`${tree}-tar`, { recursive: true });
  return path;
}
