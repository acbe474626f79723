import { main, note } from "./support/progress.mjs";
import { runPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run reference`: makes pages about the exports of team and core from their comments. */
await main(async () => {
  await setup({ build: false });
  for (const name of ["team", "core"]) {
    const code = await runPinnedNode([
      "node_modules/typedoc/bin/typedoc",
      "--options",
      `packages/${name}/typedoc.json`,
    ]);
    if (code !== 0) return code;
  }
  note("open build/reference/team/index.html or build/reference/core/index.html");
  return 0;
});
