import { defineConfig } from "tsup";

export default defineConfig({
  entry: ["src/index.ts", "src/browser.ts", "src/internal.ts", "src/platforms/server.ts", "src/platforms/page.ts"],
  format: "esm",
  target: "es2023",
  platform: "neutral",
  // node:sqlite has no name without its prefix.
  removeNodeProtocol: false,
  external: [/^node:/, "bun:sqlite"],
  // Without this, chunks import each other for side effects, and bundlers warn that the package declares none.
  treeshake: { moduleSideEffects: false },
  dts: true,
  sourcemap: true,
  clean: true,
});
