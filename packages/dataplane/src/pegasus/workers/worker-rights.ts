import { release } from "node:os";
import { lastError, libc } from "../../base/linux/libc.ts";
import { isKernelAtLeast } from "../../base/linux/prerequisites.ts";
import { WORKER_UID } from "../../plan/desired/names.ts";

const CAP_NET_ADMIN = 12;
const CAP_NET_RAW = 13;
const LAST_CAPABILITY = 63;
const PR_SET_KEEPCAPS = 8;
const PR_CAPBSET_DROP = 24;
const CAPABILITY_VERSION = 0x20080522;

/**
 * Drops root before the worker reads anything from the network. All threads get a user id without a name. The main
 * thread keeps the capability for transparent and marked sockets, and the other threads keep none.
 * @returns why the worker keeps its parent's rights, if it does.
 */
export function dropRights(): string | undefined {
  // Before Linux 5.17, SO_MARK needs CAP_NET_ADMIN.
  const kept = isKernelAtLeast(release(), [5, 17]) ? [CAP_NET_RAW] : [CAP_NET_RAW, CAP_NET_ADMIN];
  for (let bit = 0; bit <= LAST_CAPABILITY; bit += 1)
    if (!kept.includes(bit)) libc().prctl(PR_CAPBSET_DROP, bit, 0, 0, 0);
  try {
    // PR_SET_KEEPCAPS applies only to the calling thread, whereas the C library changes the ids of all threads.
    libc().prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0);
    process.setgroups?.([]);
    process.setgid?.(WORKER_UID);
    process.setuid?.(WORKER_UID);
  } catch (error) {
    return `it cannot become user ${WORKER_UID}: ${(error as Error).message}`;
  }
  const mask = kept.reduce((sum, bit) => sum | (1 << bit), 0);
  if (libc().capset(Uint32Array.of(CAPABILITY_VERSION, 0), Uint32Array.of(mask, mask, 0, 0, 0, 0)) !== 0)
    throw lastError("capset", "CAP_NET_RAW");
  return undefined;
}
