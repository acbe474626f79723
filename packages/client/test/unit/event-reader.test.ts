import { createEventReader } from "@arctic/client/portable";
import { expect, test } from "vitest";

test.each(["\n", "\r\n", "\r"])("events with the line ending %j arrive whole, wherever the chunks end", (ending) => {
  const bytes = Buffer.from(
    "\uFEFFdata: ä\ndata:b\n\n: comment\n\nevent: x\ndata: c\n\ndata: cut".replaceAll("\n", ending),
  );
  for (let at = 0; at <= bytes.length; at += 1)
    expect([bytes.subarray(0, at), bytes.subarray(at)].flatMap(createEventReader())).toEqual(["ä\nb", "c"]);
});
