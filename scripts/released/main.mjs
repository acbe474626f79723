import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { root } from "../support/pinned-node.mjs";
import { Failure, main } from "../support/progress.mjs";
import { breakingChanges } from "./breaking-changes.mjs";
import { surfaceOf } from "./surface.mjs";

const RECORDS = join(root, "test/released");
const FILE_MARK = "//// ";

/**
 * `node scripts/released/main.mjs`: compares this built checkout with the record of each release. `npm run check` runs it.
 * `node scripts/released/main.mjs VERSION [CHECKOUT]` writes the record of a release.
 */
await main(() => {
  const [version, checkout = root] = process.argv.slice(2);
  return version === undefined ? compare() : record(version, resolve(checkout));
});

function record(version, checkout) {
  if (!/^\d+\.\d+\.\d+$/.test(version)) throw new Failure(`"${version}" is not a version such as 0.8.0.`);
  const text = [...surfaceOf(checkout)].map(([name, content]) => `${FILE_MARK}${name}\n${content}`).join("");
  writeFileSync(join(RECORDS, `${version}.txt`), text, { flag: "wx" });
}

function compare() {
  const present = surfaceOf(root);
  const versions = readdirSync(RECORDS).flatMap((name) => /^([\d.]+)\.txt$/.exec(name)?.[1] ?? []);
  const losses = versions.flatMap((version) => {
    const parts = readFileSync(join(RECORDS, `${version}.txt`), "utf8")
      .split(FILE_MARK)
      .slice(1);
    const released = new Map(parts.map((part) => part.split(/\n(.*)/s, 2)));
    return breakingChanges(released, present).map((loss) => `${version} ${loss}`);
  });
  const exceptions = readFileSync(join(RECORDS, "exceptions.txt"), "utf8")
    .split("\n")
    .flatMap((line) => (/^(#|$)/.test(line) ? [] : new RegExp(line)));
  const broken = losses.filter((loss) => !exceptions.some((pattern) => pattern.test(loss)));
  if (broken.length > 0)
    throw new Failure(`${broken.join("\n")}\nThese break a release. Keep the old form as a deprecated alias.`);
}
