/** Returns a new batch for a command such as `compose apply`. The history shows the records of one batch as one entry. */
export function createBatch(command: string): string {
  const id = crypto.getRandomValues(new Uint32Array(1))[0]?.toString(16).padStart(8, "0");
  return `${id} ${command}`;
}
