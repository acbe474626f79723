/** Wraps a reader of a small JSON value, so that it returns the same object as long as the contents are the same. */
export function stable<T>(read: () => T): () => T {
  let last: T | undefined;
  return () => {
    const present = read();
    if (last === undefined || JSON.stringify(last) !== JSON.stringify(present)) last = present;
    return last;
  };
}
