/** The license notices of the libraries that a bundle contains. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Plugin } from "esbuild";

/** The file in a package's `dist`. */
export const NOTICES = "THIRD-PARTY-NOTICES.txt";
/** Stands between two notices. */
export const SEPARATOR = `\n${"-".repeat(80)}\n\n`;

/** Writes `dist/THIRD-PARTY-NOTICES.txt`, with a notice for each library that esbuild has read. */
export const noticesPlugin: Plugin = {
  name: "notices",
  setup(build) {
    build.initialOptions.metafile = true;
    build.onEnd(({ metafile }) => {
      const paths = Object.keys(metafile?.inputs ?? {});
      const folders = paths.flatMap((path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []);
      mkdirSync("dist", { recursive: true });
      writeFileSync(join("dist", NOTICES), [...new Set(folders)].map(noticeOf).sort().join(SEPARATOR));
    });
  },
};

/**
 * Returns the name and version of the library in a folder, followed by its license and notice files. If the library
 * has no such files, uses its declared license.
 */
export function noticeOf(folder: string): string {
  const { name, version, license, author } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  const files = readdirSync(folder).filter((file) => /^(licen[cs]e|copying|notice)/i.test(file));
  const texts = files.map((file) => readFileSync(join(folder, file), "utf8"));
  const declared = `${license}, by ${author?.name ?? author ?? "its authors"}\n`;
  return `${name} ${version}\n\n${texts.join("\n") || declared}`;
}
