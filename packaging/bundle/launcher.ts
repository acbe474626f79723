/** Writes the entry files of the bundled programs. Paths are relative to the package that is being built. */
import { chmodSync, copyFileSync, writeFileSync } from "node:fs";

/**
 * The oldest Node releases that have every feature that the programs use, such as `shouldUpgradeCallback` of
 * node:http. Node 23 lacks that option.
 */
const MINIMUM_NODE = "22.21 or 24.9";

/**
 * Writes a file that checks Node's version and then loads `program`, which is in the same folder.
 * @param nodeOptions Node options for the shebang line
 */
export function writeLauncher(path: string, name: string, program: string, nodeOptions?: string): void {
  copyFileSync("../../packaging/bundle/launch.js", "dist/launch.js");
  const lines = [
    nodeOptions === undefined ? "#!/usr/bin/env node" : `#!/usr/bin/env -S node ${nodeOptions}`,
    'import { launch } from "./launch.js";',
    `launch("${name}", "${MINIMUM_NODE}", new URL("${program}", import.meta.url));`,
  ];
  writeFileSync(path, `${lines.join("\n")}\n`);
  chmodSync(path, 0o755);
}
