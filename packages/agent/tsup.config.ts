import { cpSync, rmSync } from "node:fs";
import { defineConfig } from "tsup";
import { writeLauncher } from "../../packaging/bundle/launcher.ts";
import { noticesPlugin } from "../../packaging/bundle/notices.ts";

/** Node's options for the program. They keep it below 100 MB, even under a flood of requests, and cost some speed. */
const NODE_OPTIONS = "--optimize-for-size --max-semi-space-size=1 --no-maglev --v8-pool-size=1";

const common = {
  target: "node26",
  platform: "node",
  // node:sqlite has no name without its prefix.
  removeNodeProtocol: false,
} as const;

export default defineConfig(() => {
  rmSync("dist", { recursive: true, force: true });
  return [
    {
      ...common,
      entry: { index: "src/index.ts", client: "src/client.ts" },
      format: "esm",
      // The control plane is not published, so the agent contains it.
      noExternal: ["@arctic/controlplane"],
      dts: {
        compilerOptions: {
          paths: {
            "@arctic/controlplane": ["../controlplane/dist/index.d.ts"],
            "@arctic/controlplane/agent": ["../controlplane/dist/agent.d.ts"],
          },
        },
      },
      sourcemap: true,
    },
    {
      ...common,
      // One file with all libraries, without their unused code. CommonJS, since an ES module's
      // import of node:http also loads the whole of fetch.
      entry: { program: "src/main.ts" },
      format: "cjs",
      outExtension: () => ({ js: ".cjs" }),
      noExternal: [/^(?!koffi$)/],
      external: ["koffi"],
      shims: true,
      esbuildPlugins: [noticesPlugin],
      esbuildOptions(options) {
        options.conditions = ["arctic-source"];
      },
      // If a file has one non-ASCII character, V8 keeps two bytes for each of its characters.
      plugins: [{ name: "ascii", renderChunk: (code) => ({ code: code.replace(/[^\0-\x7f]/g, escaped) }) }],
      onSuccess: async () => {
        writeLauncher("dist/main.js", "arctic-agent", "program.cjs", NODE_OPTIONS);
        cpSync("../dashboard/dist", "dist/dashboard", { recursive: true });
      },
    },
  ];
});

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
