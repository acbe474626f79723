import { MAX_CHANNELS } from "../flows/lane.ts";
import { ProtocolError } from "../frames/frame.ts";

/**
 * The first bytes on a link, like the connection preface of HTTP/2. They attach the link to a channel of a session.
 * Each side reports how many bytes of that channel it has received.
 */

/** Sent by the side that dials. */
export interface Preface {
  /** Random. The side that dials chooses it once for each session. */
  readonly sessionId: string;
  /**
   * The number of the worker that dials, or {@link RELAY_WORKER}. The other host serves the session with the worker of
   * that number modulo its worker count.
   */
  readonly worker: number;
  readonly channel: number;
  /**
   * Whether the session exists already. If the other side no longer knows the session, its flows are lost, and it must
   * answer `lost`.
   */
  readonly isResumed: boolean;
  readonly received: number;
}

/** Sent by the side that was dialled. */
export type PrefaceReply =
  | { readonly type: "joined"; readonly received: number }
  /** Another worker serves this session. Dial again to reach that worker. */
  | { readonly type: "elsewhere" }
  /** The worker does not know the session. It was probably restarted. */
  | { readonly type: "lost" };

/** The worker number for sessions with a relay. All workers of all hosts use it, so they meet in one worker of the relay. */
export const RELAY_WORKER = 64;

export const SESSION_ID_BYTES = 16;
export const PREFACE_BYTES = SESSION_ID_BYTES + 9;
export const REPLY_BYTES = 7;

const REPLY_TYPES = ["joined", "elsewhere", "lost"] as const;

export function encodePreface({ sessionId, worker, channel, isResumed, received }: Preface): Buffer {
  const bytes = Buffer.alloc(PREFACE_BYTES);
  bytes.write(sessionId, "hex");
  bytes.set([worker, channel, isResumed ? 1 : 0], SESSION_ID_BYTES);
  bytes.writeUIntBE(received, SESSION_ID_BYTES + 3, 6);
  return bytes;
}

/** @throws ProtocolError */
export function decodePreface(bytes: Buffer): Preface {
  const [worker = 0, channel = 0, resumed = 0] = bytes.subarray(SESSION_ID_BYTES);
  if (channel >= MAX_CHANNELS || resumed > 1) throw new ProtocolError("a preface is malformed");
  return {
    sessionId: bytes.toString("hex", 0, SESSION_ID_BYTES),
    worker,
    channel,
    isResumed: resumed === 1,
    received: bytes.readUIntBE(SESSION_ID_BYTES + 3, 6),
  };
}

export function encodeReply(reply: PrefaceReply): Buffer {
  const bytes = Buffer.alloc(REPLY_BYTES);
  bytes.writeUInt8(REPLY_TYPES.indexOf(reply.type), 0);
  if (reply.type === "joined") bytes.writeUIntBE(reply.received, 1, 6);
  return bytes;
}

/** @throws ProtocolError */
export function decodeReply(bytes: Buffer): PrefaceReply {
  const type = REPLY_TYPES[bytes.readUInt8(0)];
  if (type === undefined) throw new ProtocolError("the reply to a preface is malformed");
  return type === "joined" ? { type, received: bytes.readUIntBE(1, 6) } : { type };
}
