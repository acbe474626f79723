/** Writes a file so that it holds the old or the new text after a crash. */
import { randomBytes } from "node:crypto";
import { chmod, link, open, rename, rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";

/** @param how `create` fails if the file exists */
export async function writeAtomically(
  path: string,
  text: string,
  mode: number,
  how: "create" | "replace" = "replace",
): Promise<void> {
  // Two processes may create the same file at once. Otherwise a fixed name lets the next write replace what a crash has left.
  const draft = how === "create" ? `${path}.${randomBytes(6).toString("hex")}.new` : `${path}.new`;
  try {
    await writeFile(draft, text, { mode, flush: true });
    // The umask may have narrowed the mode.
    await chmod(draft, mode);
    await (how === "create" ? link : rename)(draft, path);
  } finally {
    await rm(draft, { force: true });
  }
  const folder = await open(dirname(path), "r");
  await folder.sync().finally(() => folder.close());
}
