import { type ChildProcess, fork, type SpawnOptions, spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { asUser, baseEnvironment, programArguments } from "../base/programs.ts";

const LIMIT_MS = 50_000;
/** A home directory for the tests. */
const HOME = mkdtempSync(join(tmpdir(), "arctic-home-"));
process.on("exit", () => rmSync(HOME, { recursive: true, force: true }));

export interface Ran {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * Runs the CLI with a clean environment, in a process that keeps the CLI loaded. This takes a tenth of the time of
 * {@link spawnArctic}. Commands run sequentially.
 */
export function runArctic(args: readonly string[], environment: Readonly<Record<string, string>> = {}): Promise<Ran> {
  const ran = lastRun.then(() => runWarm(args, cleanEnvironment(environment)));
  lastRun = ran.catch(() => {});
  return ran;
}

let lastRun: Promise<unknown> = Promise.resolve();
let warmProcess: Promise<ChildProcess> | undefined;

async function runWarm(args: readonly string[], environment: NodeJS.ProcessEnv): Promise<Ran> {
  warmProcess ??= startWarmProcess();
  const child = await warmProcess;
  return new Promise((resolve, reject) => {
    const end = (act: () => void) => {
      clearTimeout(timer);
      child.removeAllListeners();
      act();
    };
    const timer = setTimeout(() => {
      warmProcess = undefined;
      child.kill("SIGKILL");
      end(() => reject(new Error(`arctic ${args.join(" ")} did not end within ${LIMIT_MS} ms`)));
    }, LIMIT_MS);
    child.once("message", (ran) => end(() => resolve(ran as Ran)));
    child.once("exit", (code) => {
      warmProcess = undefined;
      end(() => reject(new Error(`arctic ${args.join(" ")} ended its process with ${code}`)));
    });
    child.send({ args, environment });
  });
}

async function startWarmProcess(): Promise<ChildProcess> {
  const isBuilt = process.env.ARCTIC_TEST_BUILT === "1";
  const command = new URL(
    isBuilt ? "../../../packages/cli/dist/arctic.js" : "../../../packages/cli/src/arctic.ts",
    import.meta.url,
  );
  const child = fork(new URL("./warm-process.ts", import.meta.url), [fileURLToPath(command)], {
    execArgv: [...(isBuilt ? [] : ["--conditions=arctic-source"]), "--disable-warning=ExperimentalWarning"],
  });
  await new Promise((resolve, reject) => {
    child.once("message", resolve);
    child.once("exit", () => reject(new Error("the process of the command ended at its start")));
  });
  child.removeAllListeners();
  // The child exits with this process, and must not keep this process alive.
  child.unref();
  child.channel?.unref();
  return child;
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
