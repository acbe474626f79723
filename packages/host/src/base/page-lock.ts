import { HostError } from "./host-error.ts";

/**
 * Holds a Web Lock for this origin until the returned function is called or the page ends. Resolves to `undefined` if
 * another page holds the lock in a conflicting mode. Rejects with HostError if the browser does not support Web Locks.
 */
export async function lockPage(name: string, mode: LockMode = "exclusive"): Promise<(() => void) | undefined> {
  // Browsers provide Web Locks only in secure contexts.
  if (navigator.locks === undefined)
    throw new HostError(
      "option_invalid",
      "this page cannot keep a store, or listen: open it over HTTPS, or from localhost",
    );
  return new Promise((resolve, reject) => {
    const held = navigator.locks.request(name, { ifAvailable: true, mode }, (lock) => {
      if (lock === null) return resolve(undefined);
      return new Promise<void>((release) => resolve(release));
    });
    held.catch(reject);
  });
}
