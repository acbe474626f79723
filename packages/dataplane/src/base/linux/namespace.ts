import { closeSync, openSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { endKeeper, findKeepers, isKeeping, type Keeper, startKeeper } from "./keeper.ts";
import { CLONE_NEWNET, lastError, libc } from "./libc.ts";

/**
 * The inner namespace: the network namespace (network_namespaces(7)) that holds the data plane's own rules and
 * interfaces. A keeper holds it while the data plane restarts, so that open connections continue.
 */
export interface InnerNamespace {
  /** A file that refers to the namespace, for child processes. */
  readonly path: string;
  readonly within: Within;
  /** Starts a new keeper if the previous keeper has exited. */
  keep(): void;
}

/** Runs synchronous work with this thread in a namespace. The sockets and the files of /proc/sys that it opens belong there. */
export type Within = <T>(work: () => T) => T;

/** Stays in the host's namespace. */
export const HERE: Within = (work) => work();

const LABEL = "namespace";
const KEPT_FD = 3;
/** A symbolic link in the state folder, for `nsenter --net=`. */
const LINK_NAME = "namespace";

/**
 * Opens the namespace that a former data plane of this host has left, or creates one.
 * @returns undefined if this process may not enter namespaces (CAP_SYS_ADMIN).
 */
export function openInnerNamespace(stateDir: string): InnerNamespace | undefined {
  const hostFd = openOwnNamespace();
  if (libc().setns(hostFd, CLONE_NEWNET) !== 0) {
    closeSync(hostFd);
    return undefined;
  }
  let keeper: Keeper | undefined = findKeepers(LABEL)[0];
  const fd = keeper === undefined ? createNamespace(hostFd) : openSync(keptPath(keeper), "r");
  return {
    path: `/proc/${process.pid}/fd/${fd}`,
    within: (work) => {
      enterNamespace(fd);
      try {
        return work();
      } finally {
        enterNamespace(hostFd);
      }
    },
    keep: () => {
      if (keeper !== undefined && isKeeping(keeper)) return;
      keeper = startKeeper(LABEL, ["sleep", "infinity"], ["ignore", "ignore", "ignore", fd]);
      if (keeper !== undefined) linkTo(keeper, stateDir);
    },
  };
}

/** Ends the keeper. The kernel removes the namespace when its last socket and descriptor are closed. */
export async function releaseInnerNamespace(stateDir: string): Promise<void> {
  await Promise.all(findKeepers(LABEL).map(endKeeper));
  rmSync(join(stateDir, LINK_NAME), { force: true });
}

/** A descriptor of this thread's network namespace. */
export const openOwnNamespace = (): number => openSync("/proc/thread-self/ns/net", "r");

/**
 * Moves only the calling thread into a namespace.
 * @throws SocketError
 */
export function enterNamespace(fd: number): void {
  if (libc().setns(fd, CLONE_NEWNET) !== 0) throw lastError("setns", "a network namespace");
}

function createNamespace(hostFd: number): number {
  if (libc().unshare(CLONE_NEWNET) !== 0) throw lastError("unshare", "the data plane's network namespace");
  try {
    return openOwnNamespace();
  } finally {
    enterNamespace(hostFd);
  }
}

const keptPath = ({ pid }: Keeper): string => `/proc/${pid}/fd/${KEPT_FD}`;

function linkTo(keeper: Keeper, stateDir: string): void {
  try {
    rmSync(join(stateDir, LINK_NAME), { force: true });
    symlinkSync(keptPath(keeper), join(stateDir, LINK_NAME));
  } catch {
    // The symbolic link is only a convenience for people, and a full disk must not stop the data plane.
  }
}
