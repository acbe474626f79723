import { type SpawnOptions, spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { asUser, baseEnvironment, programArguments } from "../base/programs.ts";
import { type Ran, WarmCli } from "./warm-cli.ts";

const LIMIT_MS = 50_000;
/** A home directory for the tests. */
const HOME = mkdtempSync(join(tmpdir(), "arctic-home-"));
process.on("exit", () => rmSync(HOME, { recursive: true, force: true }));

export type { Ran };

const warmCli = new WarmCli();
let lastRun: Promise<unknown> = Promise.resolve();

/** Runs the CLI with a clean environment, in a process that keeps the CLI loaded. Commands run sequentially. */
export async function runArctic(
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<Ran> {
  const running = lastRun.then(() => warmCli.run(args, cleanEnvironment(environment)));
  lastRun = running.catch(() => {});
  const { code, stdout, stderr } = await running;
  return { code, stdout, stderr };
}

/** Runs the CLI with a clean environment in a separate process. */
export function spawnArctic(
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
  { uid, ...options }: Pick<SpawnOptions, "uid" | "signal"> = {},
): Promise<Ran> {
  return new Promise((resolve, reject) => {
    const [command = "", ...rest] = asUser(uid, [process.execPath, ...programArguments("arctic"), ...args]);
    const child = spawn(command, rest, {
      env: cleanEnvironment(environment),
      timeout: LIMIT_MS,
      killSignal: "SIGKILL",
      ...options,
      stdio: ["ignore", "pipe", "pipe"],
    });
    let stdout = "";
    let stderr = "";
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      stdout += text;
    });
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      stderr += text;
    });
    child.on("error", reject);
    child.on("close", (code) => resolve({ code, stdout, stderr }));
  });
}

function cleanEnvironment(environment: Readonly<Record<string, string>>): NodeJS.ProcessEnv {
  return { ...baseEnvironment(), HOME, NO_COLOR: "1", ...environment };
}

/** Creates an executable that runs the program. Returns its path. */
export function launcher(directory: string, name: Parameters<typeof programArguments>[0] = "arctic"): string {
  const path = join(directory, name);
  const words = [process.execPath, ...programArguments(name)].map((word) => `"${word}"`).join(" ");
  writeFileSync(path, `#!/bin/sh\nexec ${words} "$@"\n`, { mode: 0o755 });
  return path;
}

/** Runs the CLI in a fixed environment. */
export interface Person {
  arctic(...args: string[]): Promise<Ran>;
  /** Returns stdout. Throws if the command fails. */
  ok(...args: string[]): Promise<string>;
  /** Like `ok`, but adds `--json` and parses the output. */
  // biome-ignore lint/suspicious/noExplicitAny: the type depends on the command.
  json(...args: string[]): Promise<any>;
}

export function personWith(environmentOf: () => Readonly<Record<string, string>>): Person {
  const arctic = (...args: string[]) => runArctic(args, environmentOf());
  const ok = async (...args: string[]) => {
    const { code, stdout, stderr } = await arctic(...args);
    if (code !== 0) throw new Error(`arctic ${args.join(" ")} ended with ${code}: ${stderr}`);
    return stdout;
  };
  return { arctic, ok, json: async (...args) => JSON.parse(await ok(...args, "--json")) };
}
