import { type ChildProcess, execFile, type StdioOptions, spawn } from "node:child_process";
import { once } from "node:events";

/** Starts all processes of the data plane, without a shell. Input goes through standard input. */

export interface RunResult {
  /** The exit code. 124 if the time limit ended the program, 127 if it is missing. */
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a program until it ends. Does not throw if the program fails, so check the code. */
export interface Runner {
  run(argv: readonly string[], stdin?: string): Promise<RunResult>;
}

export interface StartOptions {
  /** The complete environment of the process. Default: the parent's. */
  readonly env?: Record<string, string>;
  readonly stdio?: StdioOptions;
  /** Adds an IPC channel as file descriptor 3. */
  readonly ipc?: boolean;
}

/** Starts a long-running process. The caller handles `error` and `exit`, and ends it. */
export function startProcess(command: string, args: readonly string[], options: StartOptions = {}): ChildProcess {
  return spawn(command, [...args], {
    env: options.env,
    stdio: stdioWithIpc(options.stdio ?? ["ignore", "pipe", "pipe"], options.ipc === true),
    ...(options.ipc === true ? { serialization: "advanced" as const } : {}),
  });
}

/** Sends SIGTERM, and SIGKILL after the limit. Resolves when the process has exited. */
export async function endProcess(child: ChildProcess, limitMs: number): Promise<void> {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, "exit");
  child.kill("SIGTERM");
  const timer = setTimeout(() => child.kill("SIGKILL"), limitMs);
  await exited;
  clearTimeout(timer);
}

/** Ends programs that hang. On a busy host the first ruleset takes minutes, because the kernel loads its modules for it. */
const DEFAULT_LIMIT_MS = 5 * 60_000;
const MAX_OUTPUT_BYTES = 64 * 1024 * 1024;

/** The real runner. It kills a program that outlives the limit and reports code 124. */
export function createRunner(limitMs: number = DEFAULT_LIMIT_MS): Runner {
  return {
    run: ([command, ...args], stdin) => {
      if (command === undefined) return Promise.resolve({ code: 127, stdout: "", stderr: "no program was named" });
      return new Promise((resolve) => {
        const limits = { timeout: limitMs, maxBuffer: MAX_OUTPUT_BYTES, killSignal: "SIGKILL" } as const;
        const child = execFile(command, args, limits, (error, stdout, stderr) => {
          const finish = (code: number, note = "") => resolve({ code, stdout, stderr: stderr + note });
          if (error === null) finish(0);
          else if (error.code === "ERR_CHILD_PROCESS_STDIO_MAXBUFFER") finish(124, "ended: too much output");
          else if (error.killed === true) finish(124, `ended after ${limitMs} ms`);
          else if (typeof error.code === "string") finish(127, error.message);
          else finish(error.code ?? 1);
        });
        // A program may exit without reading its input. Its exit code decides.
        child.stdin?.on("error", () => {}).end(stdin ?? "");
      });
    },
  };
}

/** Runs a program and throws an error with its message if it fails. */
export async function runOrThrow(runner: Runner, argv: readonly string[], stdin?: string): Promise<string> {
  const result = await runner.run(argv, stdin);
  if (result.code === 0) return result.stdout;
  throw new Error(`${argv.join(" ")} failed with code ${result.code}: ${result.stderr.trim() || "no message"}`);
}

function stdioWithIpc(stdio: StdioOptions, ipc: boolean): StdioOptions {
  if (!ipc) return stdio;
  const list = typeof stdio === "string" ? [stdio, stdio, stdio] : [...stdio];
  return list.includes("ipc") ? list : [...list, "ipc"];
}
