import { defineConfig } from "tsup";

export default defineConfig({
  entry: [
    "src/index.ts",
    "src/verify.ts",
    "src/host.ts",
    "src/channel.ts",
    "src/readers.ts",
    "src/faults.ts",
    "src/access.ts",
    "src/internal.ts",
    "src/internal-fleet.ts",
    "src/internal-base.ts",
    "src/access/match.ts",
    "src/encoding/cidr.ts",
  ],
  format: "esm",
  target: "es2023",
  platform: "neutral",
  dts: true,
  sourcemap: true,
  clean: true,
});
