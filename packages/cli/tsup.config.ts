import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { Config, type Plugin } from "@oclif/core/config";
import { defineConfig } from "tsup";
import { writeLauncher } from "../../packaging/bundle/launcher.ts";
import { noticesPlugin } from "../../packaging/bundle/notices.ts";
import { onFirstUsePlugin } from "../../packaging/bundle/on-first-use.ts";
import manifest from "./package.json" with { type: "json" };

/** What oclif needs only for help, plugins, prompts and themes. */
const RARELY_USED = [
  "node:child_process",
  "node:readline",
  "cli-spinners",
  "ejs",
  "lilconfig",
  "minimatch",
  "tinyglobby",
];

export default defineConfig({
  entry: ["src/main.ts", "src/arctic.ts", "src/commands/**/*.ts", "src/hooks/*.ts", "src/oclif/help.ts"],
  format: "esm",
  target: "node26",
  platform: "node",
  // Otherwise tsup resolves Node's modules before any plugin sees them.
  removeNodeProtocol: false,
  clean: true,
  // With its libraries inside, the command starts faster and runs without node_modules.
  noExternal: [/^(?!typescript$)/],
  external: ["typescript"],
  // Some of the libraries are CommonJS.
  banner: { js: 'import { createRequire } from "node:module"; const require = createRequire(import.meta.url);' },
  esbuildOptions(options) {
    options.minifyWhitespace = options.minifySyntax = true;
    options.conditions = ["arctic-source"];
    options.alias = { "wsl-utils": resolve("src/oclif/no-wsl.ts") };
  },
  esbuildPlugins: [noticesPlugin, onFirstUsePlugin(RARELY_USED)],
  onSuccess: async () => {
    writeLauncher("dist/start.js", "arctic", "main.js");
    await writeManifest();
  },
});

/** Writes what oclif knows of every command to a file, as `oclif manifest` does. A start then loads one command only. */
async function writeManifest(): Promise<void> {
  const root = resolve("dist");
  const config = await Config.load({ root, pjson: { ...manifest, name: "arctic" }, ignoreManifest: true } as Parameters<
    typeof Config.load
  >[0]);
  const [plugin] = config.getPluginsList() as Plugin[];
  if (plugin === undefined || plugin.commandIDs.length === 0) throw new Error("dist/commands holds no command");
  writeFileSync(resolve(root, "oclif.manifest.json"), JSON.stringify(plugin.manifest));
}
