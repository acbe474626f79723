import type { Runner, RunResult } from "../../src/base/linux/runner.ts";

export interface Recorded {
  readonly argv: readonly string[];
  readonly stdin: string;
}

export interface MemoryRunner extends Runner {
  /** Every command that was run, in order. */
  readonly recorded: readonly Recorded[];
}

/**
 * Creates a runner that calls `program` instead of starting a process, and records each command. `program` returns
 * undefined to simulate a program that is not installed.
 */
export function createMemoryRunner(
  program: (argv: readonly string[], stdin: string) => Partial<RunResult> | undefined,
): MemoryRunner {
  const recorded: Recorded[] = [];
  return {
    recorded,
    run: async (argv, stdin = "") => {
      recorded.push({ argv: [...argv], stdin });
      const missing = { code: 127, stdout: "", stderr: `${argv[0]}: no such program` };
      const result = argv.length === 0 ? undefined : program(argv, stdin);
      return result === undefined ? missing : { code: 0, stdout: "", stderr: "", ...result };
    },
  };
}
