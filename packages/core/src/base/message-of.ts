/** Returns the text of something that was thrown. An error without a message, such as some of IndexedDB's, gives its name. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message || error.name : String(error);
}
