import { defineConfig } from "tsup";

export default defineConfig({
  entry: ["src/index.ts", "src/agent.ts"],
  format: "esm",
  target: "node26",
  dts: true,
  clean: true,
});
