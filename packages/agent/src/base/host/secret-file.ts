import {
  closeSync,
  constants,
  fstatSync,
  fsyncSync,
  lstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  statSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";

/** Files with secrets belong to one owner, have the mode 0600, and are never opened through a symlink. */
const CREATE_EXCLUSIVE = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | constants.O_NOFOLLOW;

/** Gives a new file another owner or mode. */
type Adjust = (descriptor: number) => void;

/** Creates the directory (0700) if it is missing. Throws if other users can write to it. */
export function prepareStateDir(path: string): void {
  mkdirSync(path, { recursive: true, mode: 0o700 });
  const { mode, uid } = statSync(path);
  if ((mode & 0o022) !== 0) throw new Error(`other users can write to ${path}: run chmod 700 ${path}`);
  if (uid !== ownUid() && uid !== 0) throw new Error(`${path} belongs to another user: run chown for the agent's user`);
}

/** Throws if the directory belongs to another user, because that user could not read the files that this process creates. */
export function checkOwnDirectory(path: string): void {
  if (statSync(path).uid !== ownUid()) throw new Error(`${path} belongs to another user: run this as root`);
}

/**
 * Returns the file's text without the final newline, or `undefined` if it does not exist. Throws if it is not safe to
 * use.
 */
export function readSecretFile(path: string): string | undefined {
  return withSecretFile(path, (descriptor) => readFileSync(descriptor, "utf8").replace(/\n$/, ""));
}

function withSecretFile<T>(path: string, use: (descriptor: number) => T): T | undefined {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return undefined;
  if (found.isSymbolicLink()) throw new Error(`${path} is a symlink: replace it with the file itself`);
  if (!found.isFile()) throw new Error(`${path} is not a regular file`);
  const descriptor = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW);
  try {
    const { mode, uid } = fstatSync(descriptor);
    if ((mode & 0o077) !== 0) throw new Error(`other users can read ${path}: run chmod 600 ${path}`);
    if (uid !== ownUid() && uid !== 0) throw new Error(`${path} belongs to another user`);
    return use(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

/** Creates a new file. A text gets a final newline. Throws if the file exists. */
export function createSecretFile(path: string, content: string | Uint8Array, adjust?: Adjust): void {
  const descriptor = openSync(path, CREATE_EXCLUSIVE, 0o600);
  try {
    // Unlike `writeSync`, this throws if a full disk causes a partial write.
    writeFileSync(descriptor, typeof content === "string" ? `${content}\n` : content);
    adjust?.(descriptor);
    fsyncSync(descriptor);
  } catch (error) {
    unlinkSync(path);
    throw error;
  } finally {
    closeSync(descriptor);
  }
  syncDirectory(dirname(path));
}

/** Writes a new file and renames it over the old file. */
export function replaceSecretFile(path: string, content: string | Uint8Array, adjust?: Adjust): void {
  removeFile(`${path}.new`);
  createSecretFile(`${path}.new`, content, adjust);
  renameFile(`${path}.new`, path);
}

export function renameFile(from: string, to: string): void {
  renameSync(from, to);
  syncDirectory(dirname(to));
}

export function removeFile(path: string): void {
  if (lstatSync(path, { throwIfNoEntry: false }) === undefined) return;
  unlinkSync(path);
  syncDirectory(dirname(path));
}

export function syncDirectory(path: string): void {
  const descriptor = openSync(path, constants.O_RDONLY | constants.O_DIRECTORY);
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

function ownUid(): number {
  return process.geteuid?.() ?? 0;
}
