import { spawnSync } from "node:child_process";

/** Runs a program to completion and returns its output. If the program fails, throws with its error output. */
export function run(command: string, args: readonly string[], options: { cwd?: string; env?: object } = {}): string {
  const { cwd, env = {} } = options;
  const ended = spawnSync(command, args, {
    cwd,
    env: { ...process.env, ...env },
    encoding: "utf8",
    maxBuffer: 64 * 1024 * 1024,
  });
  if (ended.error !== undefined) throw new Error(`${command} did not start: ${ended.error.message}`);
  if (ended.status !== 0) {
    throw new Error(`${[command, ...args].join(" ")} failed (${ended.status}):\n${ended.stdout}${ended.stderr}`);
  }
  return ended.stdout;
}
