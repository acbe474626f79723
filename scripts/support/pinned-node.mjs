// Runs before anything is installed, with the host's own Node. So it is plain JavaScript without dependencies.
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

export const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..");

/** Path of the Node that the lock file pins. If there is none for this machine, the Node that runs this script. */
export function pinnedNode() {
  const require = createRequire(join(root, "package.json"));
  try {
    const manifest = require.resolve(`node-linux-${process.arch}/package.json`);
    const path = join(dirname(manifest), "bin", "node");
    return existsSync(path) ? path : process.execPath;
  } catch {
    return process.execPath;
  }
}
