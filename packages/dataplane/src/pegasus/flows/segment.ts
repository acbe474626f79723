import { ProtocolError } from "./protocol-error.ts";

/**
 * In version 3, a link carries segments: a header (channel u8, offset u48, length u24, big-endian) and that many bytes of the
 * channel. So any link can carry any channel.
 */

export const SEGMENT_HEADER_BYTES = 10;

export function encodeSegmentHeader(channel: number, offset: number, length: number): Buffer {
  const header = Buffer.allocUnsafe(SEGMENT_HEADER_BYTES);
  header[0] = channel;
  header.writeUIntBE(offset, 1, 6);
  header.writeUIntBE(length, 7, 3);
  return header;
}

/** Returns a function that takes a link's bytes in chunks of any size, and passes on the parts of segments as they arrive. */
export function segmentReader(
  receive: (channel: number, offset: number, bytes: Buffer) => void,
): (chunk: Buffer) => void {
  const header = Buffer.alloc(SEGMENT_HEADER_BYTES);
  let [filled, channel, offset, missing] = [0, 0, 0, 0];
  return (chunk) => {
    for (let at = 0; at < chunk.length; ) {
      if (missing > 0) {
        const bytes = at === 0 && missing >= chunk.length ? chunk : chunk.subarray(at, at + missing);
        at += bytes.length;
        missing -= bytes.length;
        offset += bytes.length;
        receive(channel, offset - bytes.length, bytes);
        continue;
      }
      header[filled++] = chunk[at++] ?? 0;
      if (filled < SEGMENT_HEADER_BYTES) continue;
      [filled, channel, offset, missing] = [0, header[0] ?? 0, header.readUIntBE(1, 6), header.readUIntBE(7, 3)];
      if (missing === 0) throw new ProtocolError("a segment is empty");
    }
  };
}
