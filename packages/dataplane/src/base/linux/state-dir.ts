import { chmod, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type * as z from "zod";
import { writeAtomically } from "./atomic-file.ts";

/** The data plane's folder (0700): keys, the last plan, allocated numbers, and the original values of sysctls. */
export interface StateDir {
  readonly path: string;
  /** Returns undefined if there is no such file. Throws if it does not match the schema. */
  read<T extends z.ZodType>(name: string, schema: T): Promise<z.infer<T> | undefined>;
  /** Replaces the file atomically: after a crash it holds the old or the new text. */
  write(name: string, value: unknown): Promise<void>;
  /** Reads a file that the data plane can rebuild. Returns undefined if it is missing or damaged. */
  recall<T extends z.ZodType>(name: string, schema: T): Promise<z.infer<T> | undefined>;
  /**
   * Replaces a file that the data plane can rebuild, unless it has this text already. `undefined` removes it. If the disk is
   * full, the old text stays, and the next call tries again.
   */
  save(name: string, text: string | undefined): Promise<void>;
  /** Truncates the file, which works even on a full disk. */
  empty(name: string): Promise<void>;
  remove(name: string): Promise<void>;
}

export async function openStateDir(path: string): Promise<StateDir> {
  await mkdir(path, { recursive: true, mode: 0o700 });
  await chmod(path, 0o700);
  const writeText = (name: string, text: string) => writeAtomically(join(path, name), text, 0o600);
  const savedByName = new Map<string, string | undefined>();
  const state: StateDir = {
    path,
    read: async (name, schema) => {
      const text = await readFile(join(path, name), "utf8").catch((error: NodeJS.ErrnoException) => {
        if (error.code === "ENOENT") return undefined;
        throw error;
      });
      return text === undefined ? undefined : parse(join(path, name), text, schema);
    },
    write: (name, value) => writeText(name, `${JSON.stringify(value)}\n`),
    recall: (name, schema) => state.read(name, schema).catch(() => undefined),
    save: async (name, text) => {
      if (savedByName.has(name) && savedByName.get(name) === text) return;
      await (text === undefined ? state.remove(name) : writeText(name, `${text}\n`)).then(
        () => savedByName.set(name, text),
        () => savedByName.delete(name),
      );
    },
    empty: (name) => writeFile(join(path, name), "", { mode: 0o600 }),
    remove: (name) => rm(join(path, name), { force: true }),
  };
  return state;
}

function parse<T extends z.ZodType>(path: string, text: string, schema: T): z.infer<T> {
  const fail = (why: string) =>
    new Error(`${path} cannot be read (${why}): arctic-agent writes it again when it connects`);
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    throw fail("it is not JSON");
  }
  const result = schema.safeParse(value);
  if (!result.success) throw fail(result.error.issues[0]?.message ?? "it has an unexpected format");
  return result.data;
}
