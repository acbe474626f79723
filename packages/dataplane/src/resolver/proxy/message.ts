/** Reads and writes DNS messages (RFC 1035 section 4). Pure. */

export const TYPE = { A: 1, CNAME: 5, SOA: 6, AAAA: 28, OPT: 41, SVCB: 64, HTTPS: 65, ANY: 255 } as const;
export const RCODE = { NOERROR: 0, SERVFAIL: 2, NXDOMAIN: 3, REFUSED: 5 } as const;
export const FLAG = {
  QR: 0x8000,
  OPCODE: 0x7800,
  AA: 0x400,
  TC: 0x200,
  RD: 0x100,
  RA: 0x80,
  AD: 0x20,
  CD: 0x10,
} as const;
export const CLASS_IN = 1;

export interface Name {
  /** In lower case, without the last dot. A dot inside a label reads as a slash. */
  readonly text: string;
  /** Without compression. */
  readonly wire: Buffer;
}

export interface Question {
  readonly name: Name;
  readonly type: number;
  readonly class: number;
}

export interface ResourceRecord extends Question {
  readonly ttl: number;
  /** Without compression. */
  readonly data: Buffer;
}

export interface Message {
  readonly id: number;
  /** Includes the response code. */
  readonly flags: number;
  readonly question: Question;
  readonly answers: readonly ResourceRecord[];
  readonly authorities: readonly ResourceRecord[];
  readonly additionals: readonly ResourceRecord[];
}

const HEADER_BYTES = 12;
const MAX_LABEL_BYTES = 63;
const MAX_NAME_BYTES = 255;
const POINTER = 0xc000;

/** The types whose data may have compressed names: the bytes before those names, and their number (RFC 3597 section 4). */
const NAMES_BY_TYPE: Readonly<Record<number, readonly [offset: number, count: number]>> = {
  2: [0, 1], // NS
  5: [0, 1], // CNAME
  6: [0, 2], // SOA
  12: [0, 1], // PTR
  15: [2, 1], // MX
  17: [0, 2], // RP
  18: [2, 1], // AFSDB
  33: [6, 1], // SRV
};

export const rcodeOf = ({ flags }: Message): number => flags & 0xf;

export const recordsOf = ({ answers, authorities, additionals }: Message): ResourceRecord[] => [
  ...answers,
  ...authorities,
  ...additionals,
];

/** Returns undefined unless the packet is a well-formed message with one question. A truncated message has no records. */
export function decode(packet: Buffer): Message | undefined {
  try {
    if (packet.readUInt16BE(4) !== 1) return undefined;
    const flags = packet.readUInt16BE(2);
    let at = HEADER_BYTES;
    const readQuestion = (): Question => {
      const { name, end } = readName(packet, at);
      at = end + 4;
      return { name, type: packet.readUInt16BE(end), class: packet.readUInt16BE(end + 2) };
    };
    const readRecord = (): ResourceRecord => {
      const head = readQuestion();
      const start = at + 6;
      at = start + packet.readUInt16BE(start - 2);
      return { ...head, ttl: packet.readUInt32BE(start - 6), data: readData(packet, head.type, start, at) };
    };
    const readSection = (countAt: number): ResourceRecord[] =>
      Array.from({ length: flags & FLAG.TC ? 0 : packet.readUInt16BE(countAt) }, readRecord);
    const question = readQuestion();
    const answers = readSection(6);
    const authorities = readSection(8);
    return { id: packet.readUInt16BE(0), flags, question, answers, authorities, additionals: readSection(10) };
  } catch {
    return undefined;
  }
}

/** Compresses a record's name if the question or an earlier record has the same name. */
export function encode(message: Message): Buffer {
  const { id, flags, question, answers, authorities, additionals } = message;
  const header = words(id, flags, 1, answers.length, authorities.length, additionals.length);
  const parts = [header, question.name.wire, words(question.type, question.class)];
  const offsetByName = new Map([[question.name.text, HEADER_BYTES]]);
  let length = HEADER_BYTES + question.name.wire.length + 4;
  for (const { name, type, class: recordClass, ttl, data } of recordsOf(message)) {
    const earlier = name.text === "" ? undefined : offsetByName.get(name.text);
    if (earlier === undefined && (length & POINTER) === 0) offsetByName.set(name.text, length);
    const owner = earlier === undefined ? name.wire : words(POINTER | earlier);
    parts.push(owner, words(type, recordClass, ttl >>> 16, ttl & 0xffff, data.length), data);
    length += owner.length + 10 + data.length;
  }
  return Buffer.concat(parts);
}

/** @param text labels of ASCII characters, with or without the last dot. */
export function nameOf(text: string): Name {
  const labels = text.split(".").filter((label) => label !== "");
  return nameOfLabels(labels);
}

/**
 * Returns the name that starts at this offset, and the offset after it.
 * @throws RangeError if the name is malformed.
 */
export function readName(packet: Buffer, start: number): { name: Name; end: number } {
  const labels: string[] = [];
  let end: number | undefined;
  let at = start;
  // Counting the pointers as well ends a loop of them.
  for (let bytes = 0; bytes < 2 * MAX_NAME_BYTES; bytes += 1) {
    const length = packet.readUInt8(at);
    if (length === 0) return { name: nameOfLabels(labels), end: end ?? at + 1 };
    if (length >= POINTER >> 8) {
      end ??= at + 2;
      at = packet.readUInt16BE(at) - POINTER;
      continue;
    }
    if (length > MAX_LABEL_BYTES) break;
    labels.push(packet.toString("latin1", at + 1, at + 1 + length));
    at += 1 + length;
    bytes += length;
  }
  throw new RangeError("malformed name");
}

function nameOfLabels(labels: readonly string[]): Name {
  return {
    text: labels.map((label) => label.replaceAll(".", "/").toLowerCase()).join("."),
    wire: Buffer.from([...labels, ""].map((label) => String.fromCharCode(label.length) + label).join(""), "latin1"),
  };
}

function readData(packet: Buffer, type: number, start: number, end: number): Buffer {
  if (end > packet.length) throw new RangeError("short record");
  const layout = NAMES_BY_TYPE[type];
  // A dynamic update deletes records with empty data.
  if (layout === undefined || start === end) return packet.subarray(start, end);
  const [offset, count] = layout;
  const parts = [packet.subarray(start, start + offset)];
  let at = start + offset;
  for (let index = 0; index < count; index += 1) {
    const found = readName(packet, at);
    parts.push(found.name.wire);
    at = found.end;
  }
  return Buffer.concat([...parts, packet.subarray(at, end)]);
}

/** Writes 16-bit numbers. */
export function words(...values: number[]): Buffer {
  return Buffer.from(values.flatMap((value) => [value >> 8, value & 0xff]));
}
