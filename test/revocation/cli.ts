/** Runs the CLI's commands in this process, one at a time. */
import { Failure } from "../../packages/cli/src/host/failure.ts";
import { loadConfig } from "../../packages/cli/src/run.ts";

export interface Result {
  /** The command's error code. Absent if the command ran to completion. */
  readonly error?: string;
  readonly stdout: string;
  readonly stderr: string;
}

const config = await loadConfig();

/** Runs the CLI with the arguments that follow `arctic`. Throws if the command has an internal error. */
export async function runCli(words: readonly string[]): Promise<Result> {
  const idLength = config.findCommand(words.slice(0, 2).join(":")) === undefined ? 1 : 2;
  const stdout = capture(process.stdout);
  const stderr = capture(process.stderr);
  try {
    await config.runCommand(words.slice(0, idLength).join(":"), words.slice(idLength));
    return { stdout: stdout.text(), stderr: stderr.text() };
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return { error: error.code, stdout: stdout.text(), stderr: stderr.text() + error.message };
  } finally {
    stdout.release();
    stderr.release();
    process.exitCode = 0;
  }
}

function capture(stream: NodeJS.WriteStream): { text(): string; release(): void } {
  const { write } = stream;
  let text = "";
  stream.write = (chunk: string | Uint8Array, ...rest: unknown[]): boolean => {
    text += Buffer.from(chunk).toString();
    const onWritten = rest.at(-1);
    if (typeof onWritten === "function") queueMicrotask(() => onWritten());
    return true;
  };
  return {
    text: () => text,
    release() {
      stream.write = write;
    },
  };
}
