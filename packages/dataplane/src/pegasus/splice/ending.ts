import type { Clock } from "../flows/clock.ts";
import * as TIMERS from "../flows/timers.ts";
import type { End } from "../frames/frame.ts";

/**
 * The state machine that ends a proxied connection, at one gateway. Pure.
 *
 * The two directions end separately (RFC 9293, section 3.6). A reset differs from TCP's in one respect: the gateways
 * have acknowledged bytes that the receiver does not have yet, so the reset waits behind these bytes.
 *
 *     inbound, from the endpoint:  open → ending → ended
 *     outbound, to the endpoint:   open → ending → fin_sent, or open → cut
 *
 *     phase           bytes from the endpoint   bytes for the endpoint   ends when
 *     connected       are passed on             are delivered            both directions have ended and are delivered
 *     endpoint_reset  are passed on             are dropped              the other gateway has delivered them
 *     far_reset       are dropped               are delivered            they are delivered; then the endpoint is reset
 */

/** The kernel's view of the bytes for the endpoint. A FIN counts as a byte. */
export interface Delivery {
  readonly hasUnsent: boolean;
  readonly hasUnacknowledged: boolean;
  /** The total since the handshake. */
  readonly acknowledgedBytes: number;
  /** The time since data was last sent. Infinite if none was ever sent. */
  readonly sentAgoMs: number;
}

/**
 * `closed`: close the socket. `reset`: reset the socket and the flow. `released`: the socket was reset, but the flow
 * must still send its last bytes.
 */
export type Outcome = "closed" | "reset" | "released";

/** The socket and the flow that the machine controls. */
export interface EndingConnection {
  /** Whether the socket is connected, and the kernel has accepted all bytes that have arrived for it. */
  isWritten(): boolean;
  /** Undefined until the socket is connected. */
  delivery(): Delivery | undefined;
  /** Tells the other gateway of the endpoint's end, ahead of the data. */
  announce(end: End): void;
  /** Ends the flow's direction behind the data. */
  passEnd(end: End): void;
  sendFin(): void;
  /** The endpoint is gone: drops the bytes that wait for it, and reads what the kernel still has from it. */
  stopWriting(): void;
  /** Called once. No other call follows. */
  finish(outcome: Outcome): void;
}

type Phase =
  | { readonly type: "connected" | "finished" }
  /** `end` is how the endpoint's own stream ends. It is complete if its FIN preceded the reset. */
  | { readonly type: "endpoint_reset"; end: End }
  /** Counts the dropped bytes since the endpoint was last checked for progress. */
  | { readonly type: "far_reset"; droppedBytes: number; acknowledgedBytes: number | undefined };

/**
 * An endpoint that writes this much to a reset connection, and meanwhile reads nothing, gets its reset at once. It might
 * never read the bytes that the reset waits for.
 */
export const UNHEEDED_BYTES = 64 * 1024;

const CONNECTED: Phase = { type: "connected" };
const FINISHED: Phase = { type: "finished" };

export class Ending {
  readonly #connection: EndingConnection;
  readonly #after: Clock["after"];
  readonly #readMs: number;
  #phase = CONNECTED;
  #inbound: "open" | "ending" | "ended" = "open";
  #outbound: "open" | "ending" | "fin_sent" | "cut" = "open";
  #onEndDelivered: (() => void) | undefined;
  /** The kernel reports no event for an acknowledgement, so the machine polls. */
  #poll: { readonly delayMs: number; cancel: (() => void) | undefined } | undefined;

  /** @param readMs the time that a sending endpoint gets to read the last bytes, before a reset fails its next write. */
  constructor(connection: EndingConnection, after: Clock["after"], readMs = 0) {
    this.#connection = connection;
    this.#after = after;
    this.#readMs = readMs;
  }

  get phase(): Phase["type"] {
    return this.#phase.type;
  }

  /** Whether the socket may still have bytes to read. */
  get isReading(): boolean {
    return this.#inbound !== "ended" && this.#phase !== FINISHED;
  }

  get isWriting(): boolean {
    return this.#phase === CONNECTED || this.#phase.type === "far_reset";
  }

  /** Whether the endpoint has taken all bytes so far, and the flow's end has yet to arrive. */
  get isWaitingForPath(): boolean {
    return this.#outbound === "open" && this.#connection.isWritten() && !this.#connection.delivery()?.hasUnsent;
  }

  /** The endpoint's FIN or reset has reached the kernel. Unread bytes may precede it. */
  endArrived(): void {
    if (this.#inbound !== "open" || this.#phase !== CONNECTED) return;
    this.#inbound = "ending";
    this.#connection.announce("fin");
  }

  /**
   * The endpoint has reset the connection, or the kernel has given up on it.
   * @param end `reset` if the socket's error shows that no FIN came first. The socket reports its error only once.
   */
  failed(end: End): void {
    const phase = this.#phase;
    if (phase.type === "far_reset") this.#finish("reset");
    else if (phase.type === "endpoint_reset" && end === "reset") phase.end = end;
    else if (phase === CONNECTED) {
      this.#phase = { type: "endpoint_reset", end };
      this.#connection.announce("reset");
      this.#connection.stopWriting();
      this.advance();
    }
  }

  /** All of the endpoint's bytes have been read and passed on. `end` is what the last read returned. */
  readToEnd(end: End): void {
    if (end === "reset") this.failed(end);
    else this.endArrived();
    if (!this.isReading) return;
    this.#inbound = "ended";
    this.#connection.passEnd(this.#phase.type === "endpoint_reset" ? this.#phase.end : end);
    this.advance();
  }

  /** The far endpoint has been reset. Its last bytes, and the end of the flow, may still be on their way. */
  farReset(): void {
    if (this.#phase.type === "endpoint_reset") this.#finish("reset");
    else if (this.#phase === CONNECTED) {
      this.#phase = { type: "far_reset", droppedBytes: 0, acknowledgedBytes: undefined };
      this.advance();
    }
  }

  /** All of the flow's bytes have arrived. {@link farReset} precedes the end `reset`. */
  flowEnded(end: End): void {
    this.#outbound = end === "fin" ? "ending" : "cut";
    this.advance();
  }

  /** Bytes from the endpoint were dropped, because the far endpoint is gone. */
  dropped(bytes: number): void {
    const phase = this.#phase;
    if (phase.type !== "far_reset") return;
    phase.droppedBytes += bytes;
    const delivery = phase.droppedBytes < UNHEEDED_BYTES ? undefined : this.#connection.delivery();
    if (delivery === undefined) return;
    const isStalled = delivery.hasUnsent && !delivery.hasUnacknowledged;
    if (isStalled && delivery.acknowledgedBytes === phase.acknowledgedBytes) this.#finish("reset");
    phase.droppedBytes = 0;
    phase.acknowledgedBytes = delivery.acknowledgedBytes;
  }

  /** The flow was reset, or the gateway ends the connection. The machine makes no further call. */
  abort(): void {
    this.#phase = FINISHED;
    this.#poll?.cancel?.();
  }

  /** Whether the far endpoint's FIN or reset has left for this endpoint. If not, calls `then` once it has. */
  isEndDelivered(then: () => void): boolean {
    if (this.#hasDeliveredEnd()) return true;
    this.#onEndDelivered = then;
    if (this.#outbound === "fin_sent") this.#pollLater();
    return false;
  }

  /** Takes the steps that are due. Call it whenever the kernel has accepted bytes, or has reported an event. */
  advance(): void {
    if (this.#outbound !== "open") {
      if (this.#phase.type === "endpoint_reset" && this.#inbound === "ended") this.#finish("released");
      else if (this.isWriting && this.#connection.isWritten()) this.#deliverEnd();
    }
    const then = this.#onEndDelivered;
    if (then === undefined) return;
    this.#onEndDelivered = undefined;
    if (this.isEndDelivered(then)) then();
  }

  /** Runs when the flow has ended, and the kernel has all of its bytes. */
  #deliverEnd(): void {
    const isReset = this.#phase.type === "far_reset";
    const isLast = isReset || this.#inbound === "ended";
    // Closing a socket sends a FIN, too.
    if (this.#outbound === "ending" && isLast && !isReset && this.#isDelivered()) {
      this.#finish("closed");
      return;
    }
    if (this.#outbound === "ending") {
      this.#outbound = "fin_sent";
      this.#connection.sendFin();
    }
    if (!isLast || !this.isWriting) return;
    // Keep the socket until then. A reset discards the kernel's bytes, and a closed socket gives up on a paused reader.
    if (this.#isDelivered()) this.#finish(isReset ? "reset" : "closed");
    else this.#pollLater();
  }

  #isDelivered(): boolean {
    const delivery = this.#connection.delivery();
    if (delivery === undefined || delivery.hasUnsent || delivery.hasUnacknowledged) return false;
    return this.#phase.type !== "far_reset" || this.#inbound !== "open" || delivery.sentAgoMs >= this.#readMs;
  }

  #hasDeliveredEnd(): boolean {
    if (!this.isWriting) return true;
    return this.#phase === CONNECTED && this.#outbound === "fin_sent" && !this.#connection.delivery()?.hasUnsent;
  }

  #pollLater(): void {
    if (this.#poll?.cancel !== undefined) return;
    const delayMs = Math.min(TIMERS.deliveryPollLongestMs, Math.ceil(1.5 * (this.#poll?.delayMs ?? 0)) || 1);
    const cancel = this.#after(delayMs, () => {
      this.#poll = { delayMs, cancel: undefined };
      this.advance();
    });
    this.#poll = { delayMs, cancel };
  }

  #finish(outcome: Outcome): void {
    this.abort();
    this.#connection.finish(outcome);
  }
}
