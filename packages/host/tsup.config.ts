import { defineConfig } from "tsup";

export default defineConfig({
  entry: ["src/index.ts", "src/browser.ts", "src/internal.ts", "src/platforms/server.ts", "src/platforms/page.ts"],
  format: "esm",
  target: "es2023",
  platform: "neutral",
  // node:sqlite has no name without its prefix.
  removeNodeProtocol: false,
  external: [/^node:/, "bun:sqlite"],
  dts: true,
  sourcemap: true,
  clean: true,
});
