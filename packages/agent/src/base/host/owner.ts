/** Lets root work in the agent's directory with no more rights than the agent has. */

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

export function isRoot(): boolean {
  return process.geteuid?.() === 0;
}

/**
 * Runs synchronous work as the owner, if this process is root. New files then belong to the owner, and a symlink that
 * the owner has planted leads to none of root's files.
 */
export function asOwner<T>({ uid, gid }: Owner, work: () => T): T {
  if (!isRoot() || uid === 0) return work();
  const ownGid = process.getegid?.() ?? 0;
  process.setegid?.(gid);
  process.seteuid?.(uid);
  try {
    return work();
  } finally {
    process.seteuid?.(0);
    process.setegid?.(ownGid);
  }
}
