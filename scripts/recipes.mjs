import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseFlags } from "./support/arguments.mjs";
import { pinnedNode, root } from "./support/pinned-node.mjs";
import { Failure, main } from "./support/progress.mjs";
import { runOrFail } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run recipes [-- WORD]`: runs the programs of packages/team/RECIPES.md, or those with that word in the title. */
await main(async () => {
  const [word = ""] = parseFlags({
    usage: "npm run recipes -- [WORD]",
    about: "Runs the programs of packages/team/RECIPES.md, or those with that word in the title.",
    allowPositionals: true,
  }).positionals;
  const text = readFileSync(join(root, "packages/team/RECIPES.md"), "utf8");
  const recipes = [...text.matchAll(/^## (.+)$[\s\S]*?```ts\n([\s\S]*?)```/gm)];
  const chosen = recipes.filter(([, title]) => title.toLowerCase().includes(word.toLowerCase()));
  if (chosen.length === 0)
    throw new Failure(`no recipe has the title ${word}: ${recipes.map(([, title]) => title).join("; ")}`);
  await setup();
  const folder = join(root, "build/recipes");
  for (const [, title, program] of chosen) {
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, "recipe.ts"), program);
    process.stdout.write(`\n${title}\n\n${await runOrFail(pinnedNode(), ["recipe.ts"], { cwd: folder })}`);
  }
  rmSync(folder, { recursive: true });
});
