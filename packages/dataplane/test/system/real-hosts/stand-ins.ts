import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";

/**
 * Replaces programs with bash scripts until the test ends. In a script, `$REAL` is the real program and `$FOLDER` is a
 * scratch folder.
 * @returns that folder, and a command that runs its arguments with the replacements.
 */
export function standIns(scripts: Readonly<Record<string, string>>): { folder: string; wrapper: string[] } {
  const folder = mkdtempSync(join(tmpdir(), "arctic-stand-ins-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  for (const [program, script] of Object.entries(scripts)) {
    const real = execFileSync("sh", ["-c", `command -v ${program}`], { encoding: "utf8" }).trim();
    writeFileSync(join(folder, program), `#!/bin/bash\nREAL=${real} FOLDER=${folder}\n${script}\n`, { mode: 0o755 });
  }
  return { folder, wrapper: ["env", `PATH=${folder}:${process.env.PATH}`] };
}

/**
 * Script lines for a stand-in for `ip`. If the kernel lacks WireGuard, wireguard-go takes its place behind the real
 * `wg`.
 */
export const KERNEL_WIREGUARD = `if [[ $* == "link add name "*" type wireguard" ]]; then
  $REAL "$@" 2>/dev/null && exit
  wireguard-go "$4" >/dev/null 2>&1 </dev/null || exit
  [ "$5" != netns ] || $REAL link set dev "$4" netns "$6"
  exit
fi`;
