/** Finds the clients that have given a key to a device, under any name. Each of them may hold the private key. */
import { type ClientId, isId } from "../../identity/id.ts";
import { deviceKeyOf, type Edit, versionIdOf } from "./basis.ts";

/** Returns the clients that have set each key, starting with the first. `edits` must be in ascending order. */
export function settersByKey(edits: readonly Edit[]): Map<string, Set<ClientId>> {
  const setters = new Map<string, Set<ClientId>>();
  const keyByVersion = new Map<string, string>();
  const latestKeyBySubject = new Map<string, string | undefined>();
  for (const edit of edits) {
    const { subject, record, author, basis } = edit;
    const key = deviceKeyOf(edit);
    const formerKey = latestKeyBySubject.get(subject);
    latestKeyBySubject.set(subject, key);
    if (key === undefined) continue;
    keyByVersion.set(versionIdOf(record) + subject, key);
    const replacedKeys = basis?.replaces.flatMap((id) => keyByVersion.get(id + subject) ?? []) ?? [formerKey];
    const changesKey = replacedKeys.length > 0 && !replacedKeys.includes(key);
    const named = basis?.key_set_by;
    const clients = setters.get(key) ?? new Set();
    if (isId("cli", named)) clients.add(named);
    if (changesKey || (basis !== undefined && named === undefined)) clients.add(author);
    setters.set(key, clients);
  }
  return setters;
}
