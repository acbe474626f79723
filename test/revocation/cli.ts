/** Runs the CLI's commands in this process, one at a time. */
import { Failure } from "../../packages/cli/src/host/failure.ts";
import { loadConfig } from "../../packages/cli/src/run.ts";

export interface Result {
  /** The command's error code. Absent if the command ran to completion. */
  readonly error?: string;
  readonly stdout: string;
  readonly stderr: string;
}

/** The error code of a command that was cut off. */
export const INTERRUPTED = "INTERRUPTED";

const config = await loadConfig();

/**
 * Runs the CLI with the arguments that follow `arctic`. Throws if the command has an internal error.
 * @param cutAt the number of the message on stderr that ends the command, as Ctrl-C would.
 */
export async function runCli(words: readonly string[], cutAt = Number.POSITIVE_INFINITY): Promise<Result> {
  const idLength = config.findCommand(words.slice(0, 2).join(":")) === undefined ? 1 : 2;
  let messages = 0;
  const stdout = capture(process.stdout);
  const stderr = capture(process.stderr, () => {
    messages += 1;
    if (messages === cutAt) throw new Error("interrupted");
  });
  try {
    await config.runCommand(words.slice(0, idLength).join(":"), words.slice(idLength));
    return { stdout: stdout.text(), stderr: stderr.text() };
  } catch (error) {
    if (messages >= cutAt) return { error: INTERRUPTED, stdout: stdout.text(), stderr: stderr.text() };
    if (!(error instanceof Failure)) throw error;
    return { error: error.code, stdout: stdout.text(), stderr: stderr.text() + error.message };
  } finally {
    stdout.release();
    stderr.release();
    process.exitCode = 0;
  }
}

function capture(stream: NodeJS.WriteStream, beforeWrite = (): void => {}): { text(): string; release(): void } {
  const { write } = stream;
  let text = "";
  stream.write = (chunk: string | Uint8Array, ...rest: unknown[]): boolean => {
    beforeWrite();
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
