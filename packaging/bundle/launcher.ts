/** Writes the entry files of the bundled programs. Paths are relative to the package that is being built. */
import { chmodSync, writeFileSync } from "node:fs";

const MINIMUM_NODE = 26;

/**
 * Writes a file that checks Node's version and then loads `program`, which is in the same folder. An older Node might
 * fail to parse the program, so the check cannot be inside it.
 * @param nodeOptions Node options for the shebang line
 */
export function writeLauncher(path: string, name: string, program: string, nodeOptions?: string): void {
  const advice = `Put Node ${MINIMUM_NODE} or newer first on PATH, or install Arctic's .deb or .rpm, which contain it.`;
  const lines = [
    nodeOptions === undefined ? "#!/usr/bin/env node" : `#!/usr/bin/env -S node ${nodeOptions}`,
    `if (parseInt(process.versions.node, 10) < ${MINIMUM_NODE}) {`,
    `  console.error("${name}: Node " + process.versions.node + " is too old. ${advice}");`,
    "  process.exit(1);",
    "}",
    `import("./${program}");`,
  ];
  writeFileSync(path, `${lines.join("\n")}\n`);
  chmodSync(path, 0o755);
}
