/** Reads server-sent events (WHATWG HTML, section 9.2.6). The returned function takes each chunk, and returns the data of the events that it completes. */
export function createEventReader(): (chunk: Uint8Array) => string[] {
  const decoder = new TextDecoder();
  let rest = "";
  let endsWithReturn = false;
  return (chunk) => {
    const text = decoder.decode(chunk, { stream: true });
    // A CRLF may be split between two chunks.
    const fresh = endsWithReturn && text.startsWith("\n") ? text.slice(1) : text;
    if (text !== "") endsWithReturn = text.endsWith("\r");
    const blocks = (rest + fresh.replace(/\r\n?/g, "\n")).split("\n\n");
    rest = blocks.pop() ?? "";
    return blocks.flatMap((block) => {
      const lines = block.split("\n").filter((line) => line.startsWith("data:"));
      return lines.length === 0 ? [] : lines.map((line) => line.replace(/^data: ?/, "")).join("\n");
    });
  };
}
