import { defineConfig } from "tsup";
import { noticesPlugin } from "../../packaging/bundle/notices.ts";

export default defineConfig({
  entry: ["src/index.ts", "src/schema.ts", "src/signing.ts", "src/portable.ts", "src/internal.ts"],
  format: "esm",
  target: "node26",
  platform: "node",
  removeNodeProtocol: false,
  // The client contains the few parts of core that it uses. Core and its libraries would add 6 MB to an installation.
  noExternal: [/^@arctic\/core/],
  dts: {
    compilerOptions: {
      paths: { "@arctic/core": ["../core/dist/index.d.ts"], "@arctic/core/*": ["../core/dist/*.d.ts"] },
    },
  },
  clean: true,
  esbuildOptions(options) {
    options.conditions = ["arctic-source"];
  },
  esbuildPlugins: [noticesPlugin],
});
