import { mkdirSync, rmSync, statSync } from "node:fs";
import { join, relative } from "node:path";
import { choiceFlag, parseFlags } from "@arctic/testkit/base/flags.ts";
import { PACKAGE } from "@arctic/testkit/commands/tools.ts";
import { packDeb } from "./deb.ts";
import { architectures, root } from "./release.ts";
import { packRpm } from "./rpm.ts";
import { packTarball } from "./tarball.ts";
import { writeTree } from "./tree.ts";

/** `npm run package`: builds installable packages in `build/packages`. */

const formats = { deb: packDeb, rpm: packRpm, tar: packTarball };

const { values } = parseFlags(PACKAGE);
const wantedFormats = choiceFlag("format", values.format, PACKAGE.options.format.choices);
const wantedNames = choiceFlag("arch", values.arch, PACKAGE.options.arch.choices);
const target = join(root, "build", "packages");
mkdirSync(target, { recursive: true });

for (const architecture of architectures.filter(({ node }) => wantedNames.includes(node))) {
  const tree = join(target, `tree-${architecture.node}`);
  await writeTree(tree, architecture);
  for (const format of wantedFormats) {
    const path = formats[format](tree, architecture, target);
    process.stdout.write(`${relative(root, path)}  ${(statSync(path).size / 1e6).toFixed(1)} MB\n`);
  }
  rmSync(tree, { recursive: true });
}
