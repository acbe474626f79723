import { frame } from "./raw-socket.ts";

/** Sequences of WebSocket frames that make an agent close the link, each with a description. */
export const BAD_FRAMES: readonly (readonly [description: string, frames: () => Buffer[]])[] = [
  ["a frame over 1 MiB", () => [frame(1, Buffer.alloc(1024 * 1024 + 1, 0x20))]],
  ["a frame that says it is 2^62 bytes long", () => [hugeFrame()]],
  ["a text in a thousand fragments", () => fragments(1_000, 10)],
  ["fragments that never end", () => fragments(60, 40_000)],
  ["a flood of pings", () => Array.from({ length: 5_000 }, () => frame(9, Buffer.alloc(100)))],
  ["a flood of tiny texts", () => Array.from({ length: 5_000 }, () => frame(1, Buffer.from("{}")))],
  ["bytes that are no text", () => [frame(2, Buffer.from("{}"))]],
  ["a text that is not UTF-8", () => [frame(1, Buffer.from([0xff, 0xfe, 0x80]))]],
  ["a frame without a mask", () => [frame(1, Buffer.from("{}"), { isMasked: false })]],
  ["an opcode that does not exist", () => [frame(7, Buffer.from("{}"))]],
  ["a continuation of nothing", () => [frame(0, Buffer.from("{}"))]],
  ["JSON that is nested a hundred thousand times", () => [frame(1, Buffer.from("[".repeat(100_000)))]],
  ["a message before the handshake", () => [frame(1, Buffer.from('{"type":"push","records":[]}'))]],
];

function fragments(count: number, bytes: number): Buffer[] {
  const payload = Buffer.alloc(bytes, 0x20);
  return [
    frame(1, payload, { isLast: false }),
    ...Array.from({ length: count }, () => frame(0, payload, { isLast: false })),
  ];
}

function hugeFrame(): Buffer {
  const head = Buffer.alloc(14);
  head[0] = 0x81;
  head[1] = 0x80 | 127;
  head.writeBigUInt64BE(2n ** 62n, 2);
  return head;
}
