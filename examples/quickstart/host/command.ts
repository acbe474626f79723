import { execFile } from "node:child_process";

export type CommandOptions = {
  stdin?: string;
  env?: Record<string, string>;
  timeoutMs?: number;
  signal?: AbortSignal;
};

export type Finished = { code: number; stdout: string; stderr: string };

/**
 * Runs a command until it ends, for at most `timeoutMs` (default 30 s). If it fails, `code` is not 0 and `stderr` says
 * why.
 */
export function finish(argv: readonly string[], options: CommandOptions = {}): Promise<Finished> {
  const [command = "", ...args] = argv;
  const { stdin, env, timeoutMs = 30_000, signal } = options;
  return new Promise((resolve) => {
    const limits = { timeout: timeoutMs, killSignal: "SIGKILL" as const, maxBuffer: 16 * 1024 * 1024 };
    const settings = { ...limits, env: { ...process.env, ...env }, ...(signal === undefined ? {} : { signal }) };
    const child = execFile(command, args, settings, (error, stdout, stderr) => {
      if (error === null) return resolve({ code: 0, stdout, stderr });
      const ended = error.killed === true ? `did not end within ${timeoutMs / 1000} s` : error.message;
      resolve({
        code: typeof error.code === "number" ? error.code : 1,
        stdout,
        stderr: stderr === "" ? ended : stderr,
      });
    });
    // Ignore the write error if the command exits before reading its input. The exit code decides the result.
    child.stdin?.on("error", () => {});
    child.stdin?.end(stdin ?? "");
  });
}

/** Runs a command and returns its standard output. Throws if it fails. */
export async function run(argv: readonly string[], options: CommandOptions = {}): Promise<string> {
  const { code, stdout, stderr } = await finish(argv, options);
  if (code === 0) return stdout;
  throw new Error(
    `${argv.join(" ")}: exit ${code}\n${[stderr.trim(), stdout.trim()].filter((text) => text !== "").join("\n")}`,
  );
}
