import { createHash } from "node:crypto";
import { rmSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { basename, dirname } from "node:path";
import { type Database, inUseError, isBusy } from "./database.ts";

/**
 * Locks a path until the returned function is called or the process ends. Rejects with HostError if the path is already
 * locked.
 *
 * The lock is a SQLite lock on the empty file `PATH.lock`, which all processes that share the folder can see. However,
 * a process loses a POSIX lock when it closes any descriptor of the file (fcntl(2)), for example by copying the folder.
 * On Linux the process therefore also binds an abstract socket (unix(7)), which no file operation releases.
 */
export async function lockFile(path: string, open: (path: string) => Database): Promise<() => Promise<void>> {
  const unbind = await bindName(path);
  try {
    const lock = takeLock(path, open);
    return async () => {
      try {
        rmSync(`${path}.lock`, { force: true });
      } catch {
        // Windows cannot delete an open file. The next start reuses it.
      }
      lock.close();
      await unbind();
    };
  } catch (error) {
    await unbind();
    throw error;
  }
}

function takeLock(path: string, open: (path: string) => Database): Database {
  const name = `${path}.lock`;
  // Do not rewrite an existing empty file: that would close a descriptor, and release any lock of this process on it.
  if (statSync(name, { throwIfNoEntry: false })?.size !== 0) writeFileSync(name, "", { mode: 0o600 });
  const lock = open(name);
  try {
    // The transaction stays open and writes nothing, so it works even on a full disk.
    lock.exec("PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE");
    return lock;
  } catch (error) {
    lock.close();
    throw isBusy(error) ? inUseError(path) : error;
  }
}

async function bindName(path: string): Promise<() => Promise<void>> {
  if (process.platform !== "linux") return () => Promise.resolve();
  // Identify the folder by device and inode, because the same path may mean different folders in different containers.
  const { dev, ino } = statSync(dirname(path), { bigint: true });
  const name = createHash("sha256").update(`${dev} ${ino} ${basename(path)}`);
  const server = createServer((socket) => socket.destroy()).unref();
  const failure = await new Promise<NodeJS.ErrnoException | undefined>((resolve) => {
    server.on("error", resolve);
    server.listen({ path: `\0arctic-team-${name.digest("hex")}`, exclusive: true }, () => resolve(undefined));
  }).catch((error: NodeJS.ErrnoException) => error);
  if (failure?.code === "EADDRINUSE") throw inUseError(path);
  // In a sandbox without sockets, rely on the file lock alone.
  if (failure !== undefined) return () => Promise.resolve();
  return () => new Promise((resolve) => server.close(() => resolve()));
}
