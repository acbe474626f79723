import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseFlags } from "../support/arguments.mjs";
import { root } from "../support/pinned-node.mjs";
import { Failure, main } from "../support/progress.mjs";
import { namesOf } from "./names.mjs";
import { errorsIn, programsOf } from "./programs.mjs";
import { recordFrom, textOfRecord, unlistedBreaks } from "./record.mjs";

const RECORD = join(root, "test/released/record.txt");

/**
 * `node scripts/released/main.mjs` compares this built checkout with the record of the last release. `npm run check` runs it.
 * `node scripts/released/main.mjs CHECKOUT` replaces the record with that of a built checkout.
 */
await main(() => {
  const [checkout] = parseFlags({
    usage: "node scripts/released/main.mjs [CHECKOUT]",
    about: "Compares this checkout with the record of the last release, or replaces the record with that of CHECKOUT.",
    allowPositionals: true,
  }).positionals;
  return checkout === undefined ? compare() : write(resolve(checkout));
});

function write(checkout) {
  const { version } = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8"));
  writeFileSync(RECORD, textOfRecord(version, namesOf(checkout), programsOf(checkout)));
}

function compare() {
  const record = recordFrom(readFileSync(RECORD, "utf8"));
  const changelog = readFileSync(join(root, "CHANGELOG.md"), "utf8");
  const breaks = unlistedBreaks(record, namesOf(root), errorsIn(record.programs), changelog);
  if (breaks.length > 0)
    throw new Failure(
      `${breaks.join("\n")}\nThe manual of ${record.version} shows these. Keep each as it was, or list the break with its ` +
        'upgrade step in CHANGELOG.md, in an entry under "#### Breaking changes".',
    );
}
