import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { chromium } from "playwright-core";
import { playTasks } from "../../examples/react/scenario.ts";
import { playRegistry, playRollingDeploy } from "../../examples/registry/scenario.ts";
import { root } from "../support/pinned-node.mjs";

/**
 * A step of `npm run runtimes` that needs the pinned Node: `examples.mjs PROJECT NAME [RUNTIME…]`. Copies an example
 * into a project that has the packed packages installed, and runs the example's scenario there.
 */
const [project = "", name = "", ...runtime] = process.argv.slice(2);
const cwd = join(project, `${name} ${runtime[0] ?? ""}`.trim());
mkdirSync(cwd);
cpSync(join(root, "examples", name), cwd, { recursive: true, filter: (path) => !path.includes(".db") });

if (name === "registry") {
  await playRegistry({ command: [...runtime, "main.ts"], cwd, env: process.env });
  const program = 'console.log((await import("@arctic/host")).createSecret())';
  const secret = execFileSync(process.execPath, ["--input-type=module", "-e", program], { cwd, encoding: "utf8" });
  await playRollingDeploy({ command: [...runtime, "replica.ts"], cwd, env: process.env }, secret.trim());
} else {
  const browser = await chromium.launch({
    executablePath: "/usr/bin/chromium",
    args: ["--no-sandbox", "--disable-gpu"],
  });
  await playTasks(browser, "main.ts", cwd).finally(() => browser.close());
}
