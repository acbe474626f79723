import { spawn } from "node:child_process";

export interface Ended {
  readonly code: number;
  readonly output: string;
}

export interface RunOptions {
  /** Standard input of the command. */
  readonly input?: NodeJS.ReadableStream;
  readonly timeoutMs?: number;
}

/** Runs a command until it ends. `output` is its stdout and stderr together. */
export function run(
  command: string,
  args: readonly string[],
  { input, timeoutMs = 600_000 }: RunOptions = {},
): Promise<Ended> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, {
      stdio: [input === undefined ? "ignore" : "pipe", "pipe", "pipe"],
      timeout: timeoutMs,
      killSignal: "SIGKILL",
    });
    const parts: Buffer[] = [];
    child.stdout?.on("data", (part: Buffer) => parts.push(part));
    child.stderr?.on("data", (part: Buffer) => parts.push(part));
    if (child.stdin !== null) input?.pipe(child.stdin);
    // Ignore the write error if the command exits before reading its input. The exit code decides the result.
    child.stdin?.on("error", () => {});
    child.on("error", reject);
    child.on("close", (code, signal) => {
      const output = Buffer.concat(parts).toString().trimEnd();
      resolve({ code: code ?? 128, output: signal === null ? output : `${output}\nended by ${signal}` });
    });
  });
}

/** Runs a command and returns its output. Throws if it fails. */
export async function must(command: string, args: readonly string[], options?: RunOptions): Promise<string> {
  const { code, output } = await run(command, args, options);
  if (code !== 0) throw new Error(`${[command, ...args].join(" ")} failed (exit ${code}):\n${output}`);
  return output;
}

/** Calls `look` until it returns a value. Throws after `seconds`, with `what` in the message. */
export async function until<T>(what: string, seconds: number, look: () => Promise<T | undefined>): Promise<T> {
  const end = performance.now() + seconds * 1_000;
  for (;;) {
    const found = await look();
    if (found !== undefined) return found;
    if (performance.now() > end) throw new Error(`${what}: not within ${seconds} s`);
    await new Promise((resolve) => setTimeout(resolve, 250));
  }
}
