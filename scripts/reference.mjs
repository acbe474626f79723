import { parseFlags } from "./support/arguments.mjs";
import { main, note } from "./support/progress.mjs";
import { runPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run reference`: generates the API reference of team, host and core from their doc comments. */
await main(async () => {
  parseFlags({ usage: "npm run reference", about: "Writes the libraries' API reference into build/reference." });
  await setup({ build: false });
  for (const name of ["team", "host", "core"]) {
    const code = await runPinnedNode([
      "node_modules/typedoc/bin/typedoc",
      "--options",
      `packages/${name}/typedoc.json`,
    ]);
    if (code !== 0) return code;
  }
  note("open index.html in build/reference/team, host or core");
  return 0;
});
