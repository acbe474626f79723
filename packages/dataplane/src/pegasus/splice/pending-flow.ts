import { keep } from "../buffers/buffer-pool.ts";
import { ByteQueue } from "../buffers/byte-queue.ts";
import type { Flow, FlowHandler } from "../flows/flow.ts";
import type { End, OpenRequest, ResetCode } from "../frames/frame.ts";

/**
 * A flow whose client does not have a connection yet. It buffers the server's first bytes until a splice takes over.
 */
export class PendingFlow implements FlowHandler {
  readonly flow: Flow<OpenRequest>;
  readonly #onAccepted: () => void;
  readonly #onReset: (code: ResetCode) => void;
  readonly #received = new ByteQueue();
  #isAccepted = false;
  #announced: End | undefined;
  #end: { readonly isBroken: boolean } | undefined;

  /** Call it in the turn of the event loop that created the flow. */
  constructor(flow: Flow<OpenRequest>, onAccepted: () => void, onReset: (code: ResetCode) => void) {
    this.flow = flow;
    this.#onAccepted = onAccepted;
    this.#onReset = onReset;
    flow.attach(this);
  }

  accepted(): void {
    this.#isAccepted = true;
    this.#onAccepted();
  }

  data(bytes: Buffer, giveBack = keep): void {
    this.#received.push({ bytes, giveBack });
  }

  ending(end: End): void {
    this.#announced = end;
  }

  ended(isBroken: boolean): void {
    this.#end = { isBroken };
  }

  reset(code: ResetCode): void {
    this.#onReset(code);
  }

  writable(): void {}

  /** Replays the buffered events to the splice's handler, which must already be attached to the flow. */
  replayTo(handler: FlowHandler): void {
    if (this.#isAccepted) handler.accepted();
    this.#received.shift(this.#received.length, ({ bytes, giveBack }) => handler.data(bytes, giveBack));
    if (this.#announced !== undefined) handler.ending?.(this.#announced);
    if (this.#end !== undefined) handler.ended(this.#end.isBroken);
  }
}
