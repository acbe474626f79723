import { readFileSync } from "node:fs";
import { join } from "node:path";
import { startProcess } from "../host/processes.ts";
import type { World } from "../host/world.ts";
import { seededHash } from "../programs/stream.ts";
import { checkout, logPath, type Run } from "../run.ts";

/** A download by the client that runs in the background. */
export type Copy = {
  /**
   * Returns how much has arrived. Throws if the copy has failed, or has finished with bytes that differ from the file.
   */
  progress(): Progress;
  /** Suspends the client's program until `resume` is called. */
  pause(): void;
  resume(): void;
  stop(): Promise<void>;
};

export type Progress = { bytes: number; elapsedMs: number; isComplete: boolean };

/** A report of `programs/copy.ts`. */
type Copied = { bytes: number; elapsed_ms: number; sha256?: string; error?: string };

export function startCopy(run: Run, world: World, name: string, host: string, fileBytes: number): Copy {
  const seed = `${run.id}-${name}`;
  const program = join(checkout, "examples/quickstart/programs/copy.ts");
  const running = startProcess(run.inventory, {
    name,
    namespace: world.namespaceByPlace.client,
    argv: [process.execPath, program, host, "9000", seed, String(fileBytes)],
    logPath: logPath(run, name),
  });
  return {
    progress: () => {
      const { bytes, elapsed_ms, sha256, error } = lastOf(running.logPath);
      if (error !== undefined) throw new Error(`${name} failed after ${bytes} of ${fileBytes} bytes: ${error}`);
      if (sha256 !== undefined && sha256 !== seededHash(seed, fileBytes))
        throw new Error(`${name} has ended with ${bytes} of ${fileBytes} bytes, and differs from the file`);
      return { bytes, elapsedMs: elapsed_ms, isComplete: sha256 !== undefined };
    },
    pause: () => running.signal("SIGSTOP"),
    resume: () => running.signal("SIGCONT"),
    stop: () => running.stop(1_000),
  };
}

function lastOf(path: string): Copied {
  const lines = readFileSync(path, "utf8").split("\n");
  const last = lines.findLast((line) => line.startsWith("{") && line.endsWith("}"));
  return last === undefined ? { bytes: 0, elapsed_ms: 0 } : (JSON.parse(last) as Copied);
}
