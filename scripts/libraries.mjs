import { mkdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseFlags } from "./support/arguments.mjs";
import { root } from "./support/pinned-node.mjs";
import { Failure, main, step } from "./support/progress.mjs";
import { runOrFail } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";

/** Each library, with the libraries that it needs. */
const NEEDS = { core: [], client: ["core"], host: ["core"], team: ["core", "host"] };

/**
 * `npm run libraries NAME...`: packs libraries into the caller's folder `vendor`, and prints the files as arguments for
 * `npm install`.
 */
await main(async () => {
  const names = parseFlags({
    usage: `npm run libraries -- ${Object.keys(NEEDS).join("|")}…`,
    about: "Packs libraries into your folder vendor, and prints the files as arguments for npm install.",
    allowPositionals: true,
  }).positionals;
  if (names.length === 0 || !names.every((name) => Object.hasOwn(NEEDS, name)))
    throw new Failure(`Name one or more of the libraries ${Object.keys(NEEDS).join(", ")}.`);
  const packed = [...new Set(names.flatMap((name) => [...NEEDS[name], name]))];
  const folder = resolve(process.env.INIT_CWD ?? ".", "vendor");
  await setup();
  mkdirSync(folder, { recursive: true });
  const workspaces = packed.map((name) => `--workspace=packages/${name}`);
  await step(`pack ${packed.join(", ")}`, () =>
    runOrFail("npm", ["pack", ...workspaces, `--pack-destination=${folder}`]),
  );
  const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  process.stdout.write(`${packed.map((name) => `./vendor/arctic-${name}-${version}.tgz`).join(" ")}\n`);
});
