import { type ChildProcess, type StdioOptions, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, writeFile } from "node:fs";
import { RUNNER_TIMING } from "../timing/linux.ts";
import { HUNG, makesProgress, watchForHang } from "./hangs.ts";
import { lastError, libc, SOCK_CLOEXEC } from "./libc.ts";

/** Starts all processes of the data plane, without a shell. Input goes through standard input. */

export interface RunResult {
  /** The exit code. 124 if the program hung or exceeded the time limit, 127 if it is missing. */
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
  /** Present if the program was killed because it printed too much. */
  readonly isCutOff?: true;
}

/** A program was killed because it printed too much. */
export class TooMuchOutput extends Error {}

/** Runs a program until it ends. Does not throw if the program fails, so check the code. */
export interface Runner {
  run(argv: readonly string[], stdin?: string): Promise<RunResult>;
}

/** For programs that get an environment of their own. */
export const SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

export interface StartOptions {
  /** The complete environment of the process. Default: the parent's. */
  readonly env?: Record<string, string>;
  readonly stdio?: StdioOptions;
  /** Adds an IPC channel as file descriptor 3. */
  readonly ipc?: boolean;
  /** Starts the process in its own session, so that Ctrl-C does not reach it. */
  readonly isDetached?: boolean;
}

/** Starts a long-running process. The caller handles `error` and `exit`, and ends it. */
export function startProcess(command: string, args: readonly string[], options: StartOptions = {}): ChildProcess {
  return spawn(command, [...args], {
    env: options.env,
    detached: options.isDetached === true,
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

const MAX_OUTPUT_BYTES = 64 * 1024 * 1024;

/** The real runner. It kills a program that hangs or outlives the limit, and reports code 124. */
export function createRunner(limitMs: number = RUNNER_TIMING.defaultLimitMs): Runner {
  return {
    run: ([command, ...args], stdin) => {
      if (command === undefined) return Promise.resolve({ code: 127, stdout: "", stderr: "no program was specified" });
      return runProgram(command, args, stdin, limitMs);
    },
  };
}

/** Runs the programs of another runner in a network namespace. @param path a file that names the namespace. */
export function runnerInside(runner: Runner, path: string): Runner {
  return { run: (argv, stdin) => runner.run(["nsenter", `--net=${path}`, ...argv], stdin) };
}

/**
 * Opens a pipe, and returns its read end and its write end.
 * @throws SocketError
 */
export function openPipe(): readonly [read: number, write: number] {
  const fds = new Int32Array(2);
  if (libc().pipe2(fds, SOCK_CLOEXEC) !== 0) throw lastError("pipe2", "a program's input");
  return [fds[0] ?? -1, fds[1] ?? -1];
}

function runProgram(command: string, args: string[], stdin: string | undefined, limitMs: number): Promise<RunResult> {
  // Use a real pipe, because Node would give the program a socket. nft 1.0.9 refuses a socket as its input, and
  // /dev/stdin cannot open one.
  const pipe = stdin === undefined ? undefined : openPipe();
  const child = spawn(command, args, { stdio: [pipe?.[0] ?? "ignore", "pipe", "pipe"] });
  if (pipe !== undefined) {
    closeSync(pipe[0]);
    // Ignore write errors: a program may exit without reading its input, and its exit code decides the result.
    writeFile(pipe[1], stdin ?? "", () => closeSync(pipe[1]));
  }
  return new Promise((resolve) => {
    const output = { stdout: "", stderr: "" };
    const finish = (code: number, note = "", more: Pick<RunResult, "isCutOff"> = {}): void => {
      clearTimeout(timer);
      endWatch();
      child.kill("SIGKILL");
      resolve({ code, stdout: output.stdout, stderr: output.stderr + note, ...more });
    };
    const timer = setTimeout(() => finish(124, `ended after ${limitMs} ms`), limitMs);
    const endWatch = watchForHang(makesProgress(child.pid), () => finish(124, `ended: ${HUNG}`));
    for (const name of ["stdout", "stderr"] as const)
      child[name]?.setEncoding("utf8").on("data", (text: string) => {
        output[name] += text;
        if (output[name].length > MAX_OUTPUT_BYTES) finish(124, "ended: too much output", { isCutOff: true });
      });
    child.on("error", (error) => finish(127, error.message));
    child.on("close", (code) => finish(code ?? 1));
  });
}

/** Runs a program and throws an error with its message if it fails. */
export async function runOrThrow(runner: Runner, argv: readonly string[], stdin?: string): Promise<string> {
  const result = await runner.run(argv, stdin);
  if (result.code === 0) return result.stdout;
  const Failure = result.isCutOff ? TooMuchOutput : Error;
  throw new Failure(`${argv.join(" ")} failed with code ${result.code}: ${result.stderr.trim() || "no message"}`);
}

function stdioWithIpc(stdio: StdioOptions, ipc: boolean): StdioOptions {
  if (!ipc) return stdio;
  const list = typeof stdio === "string" ? [stdio, stdio, stdio] : [...stdio];
  return list.includes("ipc") ? list : [...list, "ipc"];
}
