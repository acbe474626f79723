import { createHash } from "node:crypto";
import { rmSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { basename, dirname } from "node:path";
import { type Database, inUseError, isBusy } from "./database.ts";

/**
 * Reserves a path until the returned function is called or the process ends. Rejects with HostError if it is reserved already.
 *
 * The lock is SQLite's, on the empty file `PATH.lock`, and reaches all that share the folder. But a process loses a POSIX lock when it
 * closes any descriptor of the file, as a copy of the folder does (fcntl(2)). So on Linux the process also binds an abstract socket
 * (unix(7)), which no file operation releases.
 */
export async function lockFile(path: string, open: (path: string) => Database): Promise<() => Promise<void>> {
  const unbind = await bindName(path);
  try {
    const lock = takeLock(path, open);
    return async () => {
      try {
        rmSync(`${path}.lock`, { force: true });
      } catch {
        // Windows keeps open files. The next start uses this one again.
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
  // Writing closes a descriptor, so a file that may be locked is left alone.
  if (statSync(name, { throwIfNoEntry: false })?.size !== 0) writeFileSync(name, "", { mode: 0o600 });
  const lock = open(name);
  try {
    // The transaction never ends and writes nothing, so it also begins on a full disk.
    lock.exec("PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE");
    return lock;
  } catch (error) {
    lock.close();
    throw isBusy(error) ? inUseError(path) : error;
  }
}

async function bindName(path: string): Promise<() => Promise<void>> {
  if (process.platform !== "linux") return () => Promise.resolve();
  // Containers may have one path for different folders.
  const { dev, ino } = statSync(dirname(path), { bigint: true });
  const name = createHash("sha256").update(`${dev} ${ino} ${basename(path)}`);
  const server = createServer((socket) => socket.destroy()).unref();
  const failure = await new Promise<NodeJS.ErrnoException | undefined>((resolve) => {
    server.on("error", resolve);
    server.listen({ path: `\0arctic-team-${name.digest("hex")}`, exclusive: true }, () => resolve(undefined));
  }).catch((error: NodeJS.ErrnoException) => error);
  if (failure?.code === "EADDRINUSE") throw inUseError(path);
  // In a sandbox without sockets the lock on the file has to do.
  if (failure !== undefined) return () => Promise.resolve();
  return () => new Promise((resolve) => server.close(() => resolve()));
}
