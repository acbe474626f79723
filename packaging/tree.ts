import { chmodSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { licenseText } from "./licenses.ts";
import { completions, manualPages } from "./manual.ts";
import { LIBRARY, programs, writePrograms } from "./programs.ts";
import { type Architecture, root } from "./release.ts";
import { runtimeFor } from "./runtime.ts";

/** The configuration file. Upgrades keep the administrator's changes to it. */
export const CONFIGURATION = "/etc/arctic/agent.yaml";

/** Writes all files of the package to `folder`, with the layout of a host's root. All formats pack this tree. */
export async function writeTree(folder: string, architecture: Architecture): Promise<void> {
  rmSync(folder, { recursive: true, force: true });
  const runtime = runtimeFor(architecture);
  await writePrograms(join(folder, LIBRARY), runtime);
  mkdirSync(join(folder, "/usr/bin"), { recursive: true });
  for (const [name, file] of Object.entries(programs)) {
    symlinkSync(`../lib/arctic/${file}`, join(folder, "/usr/bin", name));
  }
  const put = (path: string, content: string | Uint8Array) => {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content);
  };
  const units = join(root, "packaging/systemd");
  for (const unit of readdirSync(units)) put(`/usr/lib/systemd/system/${unit}`, readFileSync(join(units, unit)));
  put(CONFIGURATION, readFileSync(join(root, "packaging/files/agent.yaml")));
  for (const [name, text] of Object.entries(manualPages())) {
    put(`/usr/share/man/man${name.at(-1)}/${name}.gz`, gzipSync(text, { level: 9 }));
  }
  for (const [path, text] of Object.entries(completions())) put(path, text);
  put("/usr/share/doc/arctic/copyright", licenseText(runtime));
  put("/usr/share/doc/arctic/changelog.gz", gzipSync(readFileSync(join(root, "CHANGELOG.md")), { level: 9 }));
  openToAll(folder);
}

/**
 * Sets permissions that do not depend on the umask: all users may read, and may execute any file that its owner may.
 */
function openToAll(folder: string): void {
  chmodSync(folder, 0o755);
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
    if (entry.isSymbolicLink()) continue;
    const path = join(entry.parentPath, entry.name);
    const isRunnable = entry.isDirectory() || (statSync(path).mode & 0o100) !== 0;
    chmodSync(path, isRunnable ? 0o755 : 0o644);
  }
}
