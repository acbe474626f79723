/** The file that marks a restored state, until its peer has learnt what was closed since the backup. */
import { peerId } from "@arctic/client/schema";
import * as z from "zod";
import { readSecretFile, removeFile, replaceSecretFile } from "../../base/host/secret-file.ts";
import { restoreMarkPath } from "./agent-files.ts";

const restoreMarkSchema = z.object({
  /** The date of the backup. */
  made_at: z.string().optional(),
  /** The other peers in the backup. A peer that joins later cannot know more than the restored peer. */
  peers: z.array(peerId),
});
export type RestoreMark = z.infer<typeof restoreMarkSchema>;

/** Returns `undefined` if there is no mark. A damaged mark is still a mark. */
export function readRestoreMark(stateDir: string): RestoreMark | undefined {
  const text = readSecretFile(restoreMarkPath(stateDir));
  try {
    return text === undefined ? undefined : restoreMarkSchema.parse(JSON.parse(text));
  } catch {
    return { peers: [] };
  }
}

export function writeRestoreMark(stateDir: string, mark: RestoreMark): void {
  replaceSecretFile(restoreMarkPath(stateDir), JSON.stringify(mark));
}

export function removeRestoreMark(stateDir: string): void {
  removeFile(restoreMarkPath(stateDir));
}
