import { HostError, unsavedError } from "../base/host-error.ts";
import type { Backend } from "./backend.ts";

/**
 * Replaces a backend's contents with these entries in one write, and closes the backend. Rejects with HostError, and
 * changes nothing, if the backend holds another device's store.
 */
export async function writeBackup(target: Backend, name: string, entries: ReadonlyMap<string, string>): Promise<void> {
  try {
    const before = await target.read();
    if (before.size > 0 && before.get("profile") !== entries.get("profile"))
      throw new HostError("store_in_use", `${name} is a store with other keys: use another name for the backup`);
    const changes = new Map<string, string | undefined>();
    for (const key of before.keys()) if (!entries.has(key)) changes.set(key, undefined);
    for (const [key, text] of entries) if (before.get(key) !== text) changes.set(key, text);
    await target.write(changes);
  } catch (error) {
    throw error instanceof HostError ? error : unsavedError(name, error);
  } finally {
    await target.close();
  }
}
