/** Runs the CLI in processes that keep it loaded. A command then takes a tenth of the CPU time of a new process. */
import { type ChildProcess, spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import type { Line } from "./warm-process.ts";

const LIMIT_MS = 100_000;

export interface Ran {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface WarmRan extends Ran {
  /** Standard output and standard error, in the order in which they were written. */
  readonly output: string;
}

/** Starts processes as it needs them: one for each command that runs at the same time. They end with this process. */
export class WarmCli {
  readonly #wrapper: readonly string[];
  readonly #idle = new Set<ChildProcess>();

  /** @param wrapper a command that enters a host, and then executes its remaining arguments */
  constructor(wrapper: readonly string[] = []) {
    this.#wrapper = wrapper;
  }

  /** Rejects if the command ends its process, or does not end in time. */
  async run(args: readonly string[], environment: NodeJS.ProcessEnv): Promise<WarmRan> {
    const [idle] = this.#idle;
    const child = idle ?? this.#start();
    this.#idle.delete(child);
    const ran = await answerOf(child, { args, environment });
    this.#idle.add(child);
    return ran;
  }

  #start(): ChildProcess {
    const isBuilt = process.env.ARCTIC_TEST_BUILT === "1";
    const [command = "", ...args] = [
      ...this.#wrapper,
      process.execPath,
      ...(isBuilt ? [] : ["--conditions=arctic-source"]),
      pathOf("./warm-process.ts"),
      pathOf(`../../../packages/cli/${isBuilt ? "dist/arctic.js" : "src/arctic.ts"}`),
    ];
    const child = spawn(command, args, { stdio: ["ignore", "inherit", "inherit", "ipc"] });
    // A test may kill all processes of a host.
    child.once("disconnect", () => this.#idle.delete(child));
    child.unref();
    child.channel?.unref();
    return child;
  }
}

function answerOf(child: ChildProcess, line: Line): Promise<WarmRan> {
  return new Promise((resolve, reject) => {
    const stopWaiting = (): void => {
      clearTimeout(timer);
      child.off("message", onAnswer).off("exit", onExit);
    };
    const fail = (reason: string): void => {
      stopWaiting();
      child.kill("SIGKILL");
      reject(new Error(`arctic ${line.args.join(" ")} ${reason}`));
    };
    const onAnswer = (ran: WarmRan): void => {
      stopWaiting();
      resolve(ran);
    };
    const onExit = (code: number | null, signal: string | null): void =>
      fail(`ended its process with ${signal ?? code}`);
    const timer = setTimeout(() => fail(`did not end within ${LIMIT_MS} ms`), LIMIT_MS);
    child.on("message", onAnswer).on("exit", onExit);
    child.send(line, (error) => error && fail(`did not reach its process: ${error.message}`));
  });
}

function pathOf(relative: string): string {
  return fileURLToPath(new URL(relative, import.meta.url));
}
