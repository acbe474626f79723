/** Reads the application protocols (ALPN, RFC 7301) that the first record of a TLS connection offers (RFC 8446 section 4.1.2). */

const RECORD_HEAD_BYTES = 5;
const MAX_RECORD_BYTES = 2 ** 14;
const CLIENT_HELLO = 1;
/** The handshake's type and length, the version, and the random bytes. */
const FIXED_BYTES = 4 + 2 + 32;
const ALPN = 16;

/** Returns how many bytes {@link offeredProtocols} needs, judging by the bytes received so far. */
export function firstRecordBytes(bytes: Buffer): number {
  const length = bytes.length < RECORD_HEAD_BYTES ? 0 : bytes.readUInt16BE(3);
  return RECORD_HEAD_BYTES + (length > MAX_RECORD_BYTES ? 0 : length);
}

/** Returns the offered protocols. The list is empty if there are none, or if the ClientHello is incomplete. */
export function offeredProtocols(bytes: Buffer): string[] {
  const record = bytes.subarray(RECORD_HEAD_BYTES, firstRecordBytes(bytes));
  if (record[0] !== CLIENT_HELLO) return [];
  // The session id, the cipher suites and the compression methods come before the extensions.
  const tail = [1, 2, 1].reduce((rest, width) => splitVector(rest, width)[1], record.subarray(FIXED_BYTES));
  let [extensions] = splitVector(tail, 2);
  while (extensions.length >= 2 && extensions.readUInt16BE() !== ALPN)
    extensions = splitVector(extensions.subarray(2), 2)[1];
  let [list] = splitVector(splitVector(extensions.subarray(2), 2)[0], 2);
  const names: string[] = [];
  while (list.length > 0) {
    const [name, rest] = splitVector(list, 1);
    names.push(name.toString("latin1"));
    list = rest;
  }
  return names;
}

/** Splits off a length-prefixed vector. Both parts are empty if the vector is truncated. */
function splitVector(bytes: Buffer, width: number): [content: Buffer, rest: Buffer] {
  const end = bytes.length < width ? Number.POSITIVE_INFINITY : width + bytes.readUIntBE(0, width);
  return end > bytes.length ? [Buffer.alloc(0), Buffer.alloc(0)] : [bytes.subarray(width, end), bytes.subarray(end)];
}
