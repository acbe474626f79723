import { symlink } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const pathOf = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));

/**
 * Returns the path of `pegasus-host.ts`. If the tests run the built programs, it first bundles that program into
 * `folder`, beside the built worker. The tests start dozens of workers, and each would otherwise load its sources.
 */
export async function hostProgram(folder: string): Promise<string> {
  const source = pathOf("./pegasus-host.ts");
  if (process.env.ARCTIC_TEST_BUILT !== "1") return source;
  const outfile = join(folder, "pegasus-host.mjs");
  await build({
    entryPoints: [source],
    outfile,
    bundle: true,
    format: "esm",
    platform: "node",
    conditions: ["arctic-source"],
    external: ["koffi"],
    banner: { js: 'import { createRequire } from "node:module"; const require = createRequire(import.meta.url);' },
  });
  await symlink(pathOf("../../../dist/pegasus-worker.js"), join(folder, "pegasus-worker.js"));
  await symlink(pathOf("../../../../../node_modules"), join(folder, "node_modules"));
  return outfile;
}
