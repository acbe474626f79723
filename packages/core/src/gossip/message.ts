import * as LIMITS from "../base/limits.ts";
import { err, ok, type Result } from "../base/result.ts";
import type { JsonValue } from "../encoding/json.ts";
import { parseJson } from "../encoding/parse-json.ts";
import {
  anything,
  boolean,
  document,
  integer,
  listOf,
  matching,
  object,
  oneOf,
  optional,
  type Shape,
  type Shaped,
  text,
  tuple,
  union,
} from "../encoding/shape.ts";
import { utf8Length } from "../encoding/utf8.ts";
import { idOf, instant } from "../identity/fields.ts";
import { isId, isOperatorKeyId, type OwnerId } from "../identity/id.ts";
import { DIGEST_GROUPS } from "../registry/kind.ts";
import { bytes32, GREETING_FIELDS } from "../trust/handshake.ts";
import { rangeShape } from "./ranges.ts";

const signature = matching((value) => /^[A-Za-z0-9_-]{86}$/.test(value), "not 64 bytes in base64url");
export const hashesShape = object({ peers: bytes32, services: bytes32, others: bytes32 });
const records: Shape<readonly unknown[]> = listOf(anything, 8192);
const short = text(0, 128);
const anyText = matching(() => true, "not a string");
const version = integer(1);
const owner = matching<OwnerId>((value) => isId("peer", value) || isOperatorKeyId(value), "not an owner's id");

/** Each text has hashes of 8 bytes in base64url, without a separator. */
const hashesByRange = listOf(tuple(rangeShape, text(0, 11 * 1024)), LIMITS.rangesPerMessage);

/** All messages of a link. A receiver ignores unknown fields. */
const messageShape = union("type", {
  hello: object(GREETING_FIELDS),
  welcome: object({ ...GREETING_FIELDS, signature }),
  /**
   * Carries the initiator's license. `invitation` has the decisions by which the initiator's cluster admits the
   * responder. `voucher` is for transports that cannot carry the voucher themselves.
   */
  proof: object({
    signature,
    license: document,
    invitation: optional(object({ cluster_id: idOf("clu"), records: listOf(anything, 1024) })),
    voucher: optional(document),
    boot: optional(short),
  }),
  /** Ends the handshake. Before the welcome the code is always the same, so that strangers learn nothing. */
  refusal: object({ code: short }),
  /** Tells a peer that it is not a member, and why. That peer answers with any decisions that prove its membership. */
  guest: object({ standing: oneOf("unknown", "left", "revoked") }),
  heartbeat: object({
    boot: short,
    seq: integer(1),
    time: instant,
    cluster_id: optional(idOf("clu")),
    /**
     * Identifies the license, in the first heartbeat of a link and after a change. Either all three fields are present,
     * or none.
     */
    license_id: optional(idOf("lic")),
    license_hash: optional(bytes32),
    license_issued_at: optional(instant),
    /** The address from which the receiver's connection arrived. The receiver may be behind NAT. */
    observed_host: optional(short),
    hashes: hashesShape,
    records,
  }),
  push: object({ records }),
  /** Keys and versions of records that are new to the sender. The receiver asks for the records that it lacks. */
  offer: object({ entries: listOf(tuple(short, owner, short, version), 8192) }),
  want: object({ keys: listOf(tuple(short, owner, short), 8192) }),
  /**
   * The first 8 bytes of each of the 256 bucket hashes. `is_answer` is true in a reply to the receiver's own `buckets`
   * message.
   */
  buckets: object({
    group: oneOf(...DIGEST_GROUPS),
    hashes: listOf(
      matching((value) => /^[A-Za-z0-9_-]{11}$/.test(value), "not 8 bytes in base64url"),
      256,
      256,
    ),
    is_answer: boolean,
    /** True if the sender understands `ranges`. */
    has_ranges: optional(boolean),
  }),
  /**
   * Continues a comparison. For each range, `split` has the hashes of its 16 parts, and `listed` the content hashes of its
   * records. `is_answer` is true if the receiver has listed those ranges first.
   */
  ranges: object({ group: oneOf(...DIGEST_GROUPS), split: hashesByRange, listed: hashesByRange, is_answer: boolean }),
  ping: object({ nonce: short }),
  /** Carries the sender's hashes, so that a neighbour's status does not lag by a whole heartbeat. */
  pong: object({ nonce: short, hashes: optional(hashesShape) }),
  voucher: object({ voucher: document }),
  /** Asks a member for a new voucher before the current voucher expires. */
  voucher_wanted: object({}),
  /** Tells two hosts that they have connected with the same peer id. Carries the boot ids of both hosts. */
  duplicate: object({ boots: tuple(short, short) }),
  license_wanted: object({ hash: bytes32 }),
  /** `boot` is present only during a handshake. */
  license: object({ document, boot: optional(short) }),
  call: object({ call: short, body: anyText }),
  answer: object({ call: short, body: anyText }),
});

/** A message between two peers. */
export type Message = Shaped<typeof messageShape>;
export type MessageOf<T extends Message["type"]> = Extract<Message, { type: T }>;

export function encodeMessage(message: Message): string {
  return JSON.stringify(message);
}

/** The fields of a message that carries records, except for the records. */
export type RecordsHead = Omit<MessageOf<"push">, "records"> | Omit<MessageOf<"heartbeat">, "records">;

/** Encodes a message with records that are available as text. */
export function encodeWithRecords(head: RecordsHead, texts: readonly string[]): string {
  return `${JSON.stringify(head).slice(0, -1)},"records":[${texts.join(",")}]}`;
}

/** Decodes a frame (JSON text, at most 1 MiB in UTF-8) and checks the message's shape. Records are checked one by one later. */
export function decodeMessage(frame: string): Result<Message> {
  // A code unit takes at most three bytes, so a short frame need not be measured.
  if (frame.length > LIMITS.frameBytes / 3 && utf8Length(frame) > LIMITS.frameBytes)
    return err("frame_too_large", `over ${LIMITS.frameBytes} bytes`);
  let value: JsonValue;
  try {
    value = parseJson(frame);
  } catch (error) {
    return err("frame_malformed", error instanceof SyntaxError ? error.message.slice(0, 120) : "unreadable");
  }
  const complaint = messageShape(value);
  if (complaint === undefined) return ok(value as Message);
  return err("frame_malformed", `${complaint.path || "type"} is invalid`);
}
