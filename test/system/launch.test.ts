import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";

const PROGRAM = `
process.on("SIGTERM", () => process.exit(7));
console.log(process.env.IS_BUNDLED, ...process.argv.slice(2));
if (process.argv[2] === "stay") setInterval(() => {}, 1000);
`;

/** Installs a program for which only the bundled Node is new enough. Returns its launcher. */
function install({ hasBundledNode = false, minimum = "999.0" }): string {
  const folder = mkdtempSync(join(tmpdir(), "arctic-launch-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  copyFileSync(join(import.meta.dirname, "../../packaging/bundle/launch.js"), join(folder, "launch.mjs"));
  writeFileSync(join(folder, "program.mjs"), PROGRAM);
  writeFileSync(
    join(folder, "main.mjs"),
    `import { launch } from "./launch.mjs";
     launch("sample", process.env.IS_BUNDLED ? "20.0" : "${minimum}", new URL("program.mjs", import.meta.url));`,
  );
  const bin = join(folder, `node_modules/node-${process.platform}-${process.arch}/bin`);
  mkdirSync(bin, { recursive: true });
  const node = `#!/bin/sh\nIS_BUNDLED=bundled exec "${process.execPath}" "$@"\n`;
  if (hasBundledNode) writeFileSync(join(bin, "node"), node, { mode: 0o755 });
  return join(folder, "main.mjs");
}

/** Omit NODE_PATH, which may lead to the checkout's own Node. */
const options = { env: {}, encoding: "utf8" } as const;

describe("a program on a Node that is too old", () => {
  it("runs with the bundled one, and gets its arguments", () => {
    const { status, stdout, stderr } = spawnSync(process.execPath, [install({ hasBundledNode: true }), "a b"], options);
    expect({ status, stdout, stderr }).toEqual({ status: 0, stdout: "bundled a b\n", stderr: "" });
  });

  it.each([
    ["SIGTERM", 7],
    ["SIGKILL", null],
  ] as const)("ends when its launcher gets %s", async (signal, code) => {
    const launcher = spawn(process.execPath, [install({ hasBundledNode: true }), "stay"], options);
    await once(launcher.stdout, "data");
    launcher.kill(signal);
    // The streams close only after the program has also exited.
    expect((await once(launcher, "close"))[0]).toBe(code);
  });

  it("knows that a feature may reach an older release line, and skip the one between", () => {
    const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);
    const startsWith = (minimum: string) =>
      spawnSync(process.execPath, [install({ hasBundledNode: false, minimum })], options).status === 0;
    const lines = [`${major}.${minor}`, `${major}.${minor + 1}`, `${major - 1}.0`];
    expect(lines.map((older) => startsWith(`${older} or ${major + 2}.0`))).toEqual([true, false, false]);
  });

  it("complains in one line if the bundled one is missing", () => {
    const { status, stderr } = spawnSync(process.execPath, [install({ hasBundledNode: false })], options);
    expect(status).toBe(1);
    expect(stderr).toMatch(/^sample: Node [\d.]+ is too old and the bundled one is missing: .*\n$/);
  });
});
