import { fileURLToPath } from "node:url";

/** The command that starts a worker. The worker drops its own privileges after it has loaded its code. */

export interface WorkerCommand {
  readonly command: string;
  readonly args: readonly string[];
  /** Whether the worker starts in the inner namespace. */
  readonly hasInnerNamespace: boolean;
}

/**
 * @param execPath the Node binary.
 * @param workerPath the worker's source or its bundle.
 * @param namespacePath a file that names the inner namespace, if there is one.
 */
export function workerCommand(execPath: string, workerPath: string, namespacePath: string | undefined): WorkerCommand {
  const isSource = workerPath.endsWith(".ts");
  const node = [execPath, ...(isSource ? ["--conditions=arctic-source", "--no-warnings"] : []), workerPath];
  const inside = namespacePath === undefined ? [] : ["nsenter", `--net=${namespacePath}`];
  return { command: "setpriv", args: ["--no-new-privs", ...inside, ...node], hasInnerNamespace: inside.length > 0 };
}

/**
 * The path of the worker, which is next to this file: `worker.ts` in the source tree, `pegasus-worker.js` in the
 * bundle.
 */
export function workerPathFrom(moduleUrl: string): string {
  return fileURLToPath(new URL(moduleUrl.endsWith(".ts") ? "./worker.ts" : "./pegasus-worker.js", moduleUrl));
}

/** The descriptor of the socket for the next data plane. */
export const SUCCESSOR_FD = 4;

/** The descriptor of the packet log that delivers SYNs. The first worker inherits it. */
export const PACKET_LOG_FD = 5;

/** The descriptor of the host's network namespace. */
export const HOST_NAMESPACE_FD = 6;
