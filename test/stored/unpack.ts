import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** A private copy of an archive in `samples`. */
export interface Sample {
  at(name: string): string;
  // biome-ignore lint/suspicious/noExplicitAny: the type depends on the file.
  json(name: string): any;
  remove(): void;
}

export function unpack(name: string): Sample {
  const folder = mkdtempSync(join(tmpdir(), "arctic-sample-"));
  const archive = join(import.meta.dirname, "samples", `${name}.tar.gz`);
  execFileSync("tar", ["-xzf", archive, "--no-same-owner", "--no-overwrite-dir", "-C", folder]);
  return {
    at: (file) => join(folder, file),
    json: (file) => JSON.parse(readFileSync(join(folder, file), "utf8")),
    remove: () => rmSync(folder, { recursive: true, force: true }),
  };
}
