import { renameSync, rmSync } from "node:fs";
import { defineConfig } from "tsup";
import { writeLauncher } from "../../packaging/bundle/launcher.ts";
import { noticesPlugin } from "../../packaging/bundle/notices.ts";

/** After one large plan, V8 would let its young generation grow to 128 MB. The workers do not inherit this. */
const NODE_OPTIONS = "--max-semi-space-size=4";

const common = {
  format: "esm",
  target: "node26",
  platform: "node",
  // node:sqlite has no name without its prefix.
  removeNodeProtocol: false,
  sourcemap: true,
} as const;

export default defineConfig(() => {
  rmSync("dist", { recursive: true, force: true });
  return [
    {
      ...common,
      entry: {
        index: "src/index.ts",
        internal: "src/internal.ts",
        "internal-plan": "src/internal-plan.ts",
        "internal-addresses": "src/base/addresses/forbidden-addresses.ts",
      },
      dts: true,
    },
    // One file without shared chunks, because the data plane recognizes a build by this file's hash.
    { ...common, entry: { "dns-proxy": "src/resolver/proxy/main.ts" } },
    {
      ...common,
      entry: { main: "src/main.ts", "pegasus-worker": "src/pegasus/workers/worker.ts" },
      // With their libraries inside, the programs start in half the time, and each takes 10 MB less.
      noExternal: [/^(?!koffi$)/],
      external: ["koffi"],
      // Some of the libraries are CommonJS.
      banner: { js: 'import { createRequire } from "node:module"; const require = createRequire(import.meta.url);' },
      esbuildOptions(options) {
        options.conditions = ["arctic-source"];
      },
      esbuildPlugins: [noticesPlugin],
      onSuccess: async () => {
        renameSync("dist/main.js", "dist/program.js");
        writeLauncher("dist/main.js", "arctic-dataplane", "program.js", NODE_OPTIONS);
      },
    },
  ];
});
