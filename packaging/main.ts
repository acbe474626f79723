import { mkdirSync, rmSync, statSync } from "node:fs";
import { join, relative } from "node:path";
import { parseArgs } from "node:util";
import { packDeb } from "./deb.ts";
import { architectures, root } from "./release.ts";
import { packRpm } from "./rpm.ts";
import { packTarball } from "./tarball.ts";
import { writeTree } from "./tree.ts";

/** `npm run package [-- --arch x64|arm64] [--format deb|rpm|tar]`: builds installable packages in `build/packages`. */

const formats = { deb: packDeb, rpm: packRpm, tar: packTarball };

const { values } = parseArgs({
  options: { arch: { type: "string", multiple: true }, format: { type: "string", multiple: true } },
});
const wantedFormats = chosen("format", values.format, Object.keys(formats) as (keyof typeof formats)[]);
const wantedNames = chosen(
  "arch",
  values.arch,
  architectures.map(({ node }) => node),
);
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

/**
 * Returns the given values of an option, or all known values if the option is absent. Throws if a value is unknown.
 */
function chosen<T extends string>(
  option: string,
  given: readonly string[] | undefined,
  known: readonly T[],
): readonly T[] {
  const strange = given?.find((value) => !known.some((name) => name === value));
  if (strange !== undefined) throw new Error(`--${option} ${strange}: use ${known.join(" or ")}`);
  return given === undefined ? known : known.filter((name) => given.includes(name));
}
