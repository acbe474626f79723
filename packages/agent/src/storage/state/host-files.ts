/** Reads and restores the files of a backup that lie outside the state directory: settings, keys and root's credential. */
import { chmodSync, existsSync, fchmodSync, fchownSync, mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import * as z from "zod";
import type { Owner } from "../../base/host/owner.ts";
import { replaceSecretFile } from "../../base/host/secret-file.ts";

export const hostFileSchema = z.object({
  path: z.string().startsWith("/"),
  mode: z.int(),
  /** User ids differ between hosts. Whatever did not belong to the agent's user or group returns as root's. */
  has_agent_user: z.boolean(),
  has_agent_group: z.boolean(),
  /** In base64. */
  content: z.string(),
});
export type HostFile = z.infer<typeof hostFileSchema>;

export interface RestoredHostFiles {
  readonly written: readonly string[];
  /** The files that the host has with another content. The backup's version is beside each, with {@link BESIDE}. */
  readonly kept: readonly string[];
}

export const BESIDE = ".from-backup";

/** Reads the files at these absolute paths, and below them. Skips the paths that do not exist. */
export function readHostFiles(paths: readonly string[], agent: Owner): HostFile[] {
  return [...new Set(paths.flatMap(filesAt))].map((path) => {
    const { mode, uid, gid } = statSync(path);
    return {
      path,
      mode: mode & 0o777,
      has_agent_user: uid !== 0 && uid === agent.uid,
      has_agent_group: gid !== 0 && gid === agent.gid,
      content: readFileSync(path, "base64"),
    };
  });
}

function filesAt(path: string): string[] {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found?.isDirectory()) return readdirSync(path).flatMap((name) => filesAt(join(path, name)));
  return found?.isFile() && !path.endsWith(BESIDE) ? [path] : [];
}

/**
 * Writes the files that the host lacks. A file that the host has stays, because it may be newer and stricter, or hold a
 * newer secret. A file with nothing but comments, such as the package's `agent.yaml`, counts as missing.
 */
export function restoreHostFiles(files: readonly HostFile[], agent: Owner): RestoredHostFiles {
  const written: string[] = [];
  const kept: string[] = [];
  for (const file of files) {
    const content = Buffer.from(file.content, "base64");
    const present = existsSync(file.path) ? readFileSync(file.path) : undefined;
    if (present?.equals(content)) continue;
    const isKept = present !== undefined && /^\s*[^#\s]/m.test(present.toString());
    const path = isKept ? `${file.path}${BESIDE}` : file.path;
    (isKept ? kept : written).push(file.path);
    makeFolder(dirname(path));
    replaceSecretFile(path, content, (descriptor) => {
      fchownSync(descriptor, file.has_agent_user ? agent.uid : 0, file.has_agent_group ? agent.gid : 0);
      fchmodSync(descriptor, file.mode & 0o777);
    });
  }
  return { written, kept };
}

function makeFolder(path: string): void {
  if (existsSync(path)) return;
  makeFolder(dirname(path));
  mkdirSync(path);
  // The agent must reach its settings. Each file has its own mode.
  chmodSync(path, 0o755);
}
