import { defineConfig } from "tsup";
import { builtinsPlugin } from "../../packaging/bundle/builtins.ts";
import { noticesPlugin } from "../../packaging/bundle/notices.ts";
import { onFirstUsePlugin } from "../../packaging/bundle/on-first-use.ts";

export default defineConfig({
  entry: ["src/index.ts", "src/browser.ts", "src/internal.ts", "src/platforms/server.ts", "src/platforms/page.ts"],
  format: "esm",
  target: "es2023",
  platform: "neutral",
  // node:sqlite has no name without its prefix.
  removeNodeProtocol: false,
  external: [/^node:/, "bun:sqlite"],
  // ws is CommonJS, so an application's bundler would leave calls of `require`, which an ES module cannot make.
  noExternal: ["ws"],
  // ws needs TLS and compression only for features that a node does not use.
  esbuildPlugins: [noticesPlugin, onFirstUsePlugin(["https", "tls", "zlib"]), builtinsPlugin],
  // Without this, chunks import each other for side effects, and bundlers warn that the package declares none.
  treeshake: { moduleSideEffects: false },
  dts: true,
  sourcemap: true,
  clean: true,
});
