#!/usr/bin/env node
import { existsSync } from "node:fs";
import module from "node:module";
import { homedir } from "node:os";
import { join } from "node:path";

const launcher = new URL("../dist/start.js", import.meta.url);
if (existsSync(launcher)) {
  module.enableCompileCache?.(join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "arctic", "code"));
  import(launcher.href);
} else {
  process.stderr.write("arctic: arctic is not built yet. Run `npm run build` in the checkout.\n");
  process.exitCode = 1;
}
