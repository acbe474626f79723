import { randomBytes } from "node:crypto";
import {
  closeSync,
  fstatSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { messageOf } from "@arctic/core/internal/base";
import { textFromFile } from "@arctic/core/readers";
import { configFailure, EXIT, Failure, usageFailure } from "./failure.ts";

const TEXT_LIMIT_BYTES = 4 * 1024 * 1024;

/**
 * Reads a text file, or stdin for `-`. Throws a Failure that names the file and the cause.
 * @param wrongFile creates the Failure for a file that is too large or is not text
 */
export function readText(path: string, what: string, wrongFile = usageFailure): string {
  let file: number | undefined;
  try {
    if (path !== "-") file = openSync(path, "r");
    return textOf(file ?? 0, `${what} ${path}`, wrongFile);
  } catch (error) {
    if (error instanceof Failure) throw error;
    throw usageFailure(`cannot read ${what} ${path}: ${reasonOf(error)}.`);
  } finally {
    if (file !== undefined) closeSync(file);
  }
}

/** Reads a file with secrets; `undefined` if it does not exist. Throws a Failure if other users can open it. */
export function readPrivate(path: string, what: string): string | undefined {
  let file: number;
  try {
    file = openSync(path, "r");
  } catch (error) {
    if (codeOf(error) === "ENOENT") return undefined;
    throw configFailure(`cannot read ${what} ${path}: ${reasonOf(error)}.`);
  }
  try {
    const { mode } = fstatSync(file);
    if ((mode & 0o077) !== 0) {
      throw configFailure(
        `${what} ${path} has secrets, but other users can open it (mode ${(mode & 0o777).toString(8)}).`,
        `Run: chmod 600 ${path}`,
      );
    }
    return textOf(file, `${what} ${path}`, configFailure);
  } catch (error) {
    if (error instanceof Failure) throw error;
    throw configFailure(`cannot read ${what} ${path}: ${reasonOf(error)}.`);
  } finally {
    closeSync(file);
  }
}

/** Creates a file. Throws a Failure if it exists, so that a repeated command never destroys a key or a license. */
export function writeNew(path: string, text: string, mode: number, what: string): void {
  try {
    writeFileSync(path, text, { flag: "wx", mode, flush: true });
    syncDirectory(dirname(resolve(path)));
  } catch (error) {
    if (codeOf(error) === "EEXIST") {
      throw usageFailure(
        `${what} ${path} exists already and was not replaced.`,
        "Choose another name, or move the file.",
      );
    }
    // Remove the partial file, which would make the next attempt fail.
    if (codeOf(error) === "ENOSPC" || codeOf(error) === "EDQUOT") rmSync(path, { force: true });
    throw new Failure(EXIT.general, "IO", `cannot write ${what} ${path}: ${reasonOf(error)}.`);
  }
}

/** Writes a file in place, so that it keeps its owner and mode. Throws a Failure that names the file and the cause. */
export function overwrite(path: string, text: string, what: string): void {
  try {
    writeFileSync(path, text);
  } catch (error) {
    throw new Failure(EXIT.general, "IO", `cannot write ${what} ${path}: ${reasonOf(error)}.`);
  }
}

/** Replaces a file atomically, with mode 0600. After a power failure it has the old text or the new one. */
export function replacePrivate(path: string, text: string, what: string): void {
  const target = linkTarget(resolve(path));
  const directory = dirname(target);
  const temporary = join(directory, `.${basename(target)}.${randomBytes(6).toString("hex")}`);
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    writeFileSync(temporary, text, { flag: "wx", mode: 0o600, flush: true });
    renameSync(temporary, target);
    syncDirectory(directory);
  } catch (error) {
    rmSync(temporary, { force: true });
    throw configFailure(`cannot write ${what} ${path}: ${reasonOf(error)}.`);
  }
}

/**
 * Reads an open file as text. Enforces the size limit while reading, because a pipe or a device has no size to check
 * first.
 */
function textOf(file: number, name: string, wrongFile: typeof usageFailure): string {
  const bytes = Buffer.allocUnsafe(TEXT_LIMIT_BYTES + 1);
  let length = 0;
  for (let count = -1; count !== 0; length += count) {
    if (length === bytes.length) throw wrongFile(`${name} is over 4 MiB.`);
    count = readSync(file, bytes, length, bytes.length - length, null);
  }
  const text = textFromFile(bytes.subarray(0, length));
  if (text.ok) return text.value;
  throw wrongFile(`${name} ${text.problem}.`);
}

function syncDirectory(path: string): void {
  const directory = openSync(path, "r");
  try {
    fsyncSync(directory);
  } finally {
    closeSync(directory);
  }
}

function codeOf(error: unknown): string | undefined {
  return error instanceof Error && "code" in error && typeof error.code === "string" ? error.code : undefined;
}

/** Follows a symbolic link, so that the link itself is not replaced. */
function linkTarget(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return path;
  }
}

function reasonOf(error: unknown): string {
  switch (codeOf(error)) {
    case "ENOENT":
      return "no such file or directory";
    case "EACCES":
    case "EPERM":
      return "permission denied";
    case "EISDIR":
      return "it is a directory";
    case "ENOSPC":
      return "no space left on the device";
    default:
      return messageOf(error);
  }
}
