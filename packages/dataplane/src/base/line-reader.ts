/** Holds the largest plan that the agent's limits admit. */
export const MAX_LINE_BYTES = 128 * 1024 * 1024;

/** Splits a stream into lines. Throws if a line exceeds the limit. The caller then closes the connection. */
export function createLineReader(onLine: (line: string) => void): (chunk: Buffer) => void {
  let parts: Buffer[] = [];
  let size = 0;
  return (chunk) => {
    let rest = chunk;
    for (let at = rest.indexOf(10); at >= 0; at = rest.indexOf(10)) {
      const line = Buffer.concat([...parts, rest.subarray(0, at)]);
      rest = rest.subarray(at + 1);
      parts = [];
      size = 0;
      if (line.length > MAX_LINE_BYTES) throw new Error(`a line is longer than ${MAX_LINE_BYTES} bytes`);
      onLine(line.toString("utf8"));
    }
    size += rest.length;
    if (size > MAX_LINE_BYTES) throw new Error(`a line is longer than ${MAX_LINE_BYTES} bytes`);
    if (rest.length > 0) parts.push(rest);
  };
}
