import * as LIMITS from "../base/limits.ts";
import type { Crypto } from "../crypto/crypto.ts";
import { NOISE_MESSAGE_BYTES, NoiseError, NoiseHandshake, type NoiseSession, TAG_BYTES } from "../crypto/noise.ts";
import { concatBytes } from "../encoding/framing.ts";
import { textFromUtf8, utf8FromText } from "../encoding/utf8.ts";

/** The result of a message from the other side. */
export interface Received {
  /** A message to send back. */
  readonly answer?: Uint8Array;
  /** Present when the channel has just opened: the 32 bytes of channel binding that core's handshake signs. */
  readonly binding?: Uint8Array;
  /** A complete text. */
  readonly text?: string;
}

const PROLOGUE = utf8FromText("arctic/channel/v1");
/** The first byte of a message says whether the text continues in the next message. */
const LAST = 0;
const MORE = 1;
const CHUNK_BYTES = NOISE_MESSAGE_BYTES - TAG_BYTES - 1;

/**
 * One end of an encrypted channel, for transports without TLS or without its exporter: WebSockets of browsers,
 * MessagePorts, WebRTC data channels, brokers. The transport must deliver messages whole and in order. The channel
 * provides confidentiality and integrity. Core's handshake authenticates the other end by signing `binding`.
 * @example
 * ```ts
 * const near = new Channel(crypto, "initiator");
 * const { answer } = new Channel(crypto, "responder").receive(near.greeting!);
 * const { binding } = near.receive(answer!);
 * ```
 */
export class Channel {
  /** The first message, which the initiator sends. */
  readonly greeting: Uint8Array | undefined;
  readonly #handshake: NoiseHandshake;
  #session: NoiseSession | undefined;
  #parts: Uint8Array[] = [];
  #bytes = 0;

  constructor(crypto: Pick<Crypto, "randomBytes" | "x25519" | "aead">, side: "initiator" | "responder") {
    this.#handshake = new NoiseHandshake(crypto.randomBytes(32), PROLOGUE, crypto);
    this.greeting = side === "initiator" ? this.#handshake.write() : undefined;
  }

  /** Encrypts a text as one message or several. Throws an Error before the channel is open. */
  seal(text: string): Uint8Array[] {
    const { sending } = this.#session ?? {};
    if (sending === undefined) throw new Error("the channel is not open yet");
    const bytes = utf8FromText(text);
    const messages: Uint8Array[] = [];
    for (let at = 0; at === 0 || at < bytes.length; at += CHUNK_BYTES) {
      const mark = at + CHUNK_BYTES < bytes.length ? MORE : LAST;
      messages.push(sending.encrypt(concatBytes(Uint8Array.of(mark), bytes.subarray(at, at + CHUNK_BYTES))));
    }
    return messages;
  }

  /**
   * Processes a message from the other side. Throws NoiseError if the message was modified in transit. The caller must
   * then close the channel.
   */
  receive(message: Uint8Array): Received {
    if (this.#session !== undefined) return this.#open(this.#session, message);
    this.#handshake.read(message);
    const isInitiator = this.greeting !== undefined;
    const answer = isInitiator ? undefined : this.#handshake.write();
    this.#session = this.#handshake.split(isInitiator);
    return { binding: this.#session.handshakeHash, ...(answer === undefined ? {} : { answer }) };
  }

  #open({ receiving }: NoiseSession, message: Uint8Array): Received {
    const part = receiving.decrypt(message);
    this.#bytes += part.length;
    if (this.#bytes > LIMITS.frameBytes + CHUNK_BYTES) throw new NoiseError("a text is too long");
    this.#parts.push(part.subarray(1));
    if (part[0] === MORE) return {};
    const text = textFromUtf8(concatBytes(...this.#parts));
    this.#parts = [];
    this.#bytes = 0;
    if (text === undefined) throw new NoiseError("a text is not UTF-8");
    return { text };
  }
}
