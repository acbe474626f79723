import type { Flow, FlowHandler } from "../flows/flow.ts";
import type { OpenRequest, ResetCode } from "../flows/frame.ts";

/**
 * A flow whose client does not have a connection yet. It keeps what the server says first, until a splice takes over.
 */
export class PendingFlow implements FlowHandler {
  readonly flow: Flow<OpenRequest>;
  readonly #onAccepted: () => void;
  readonly #onReset: (code: ResetCode) => void;
  readonly #pieces: Buffer[] = [];
  #end: { readonly isBroken: boolean } | undefined;

  /** Call it in the turn of the event loop that created the flow. */
  constructor(flow: Flow<OpenRequest>, onAccepted: () => void, onReset: (code: ResetCode) => void) {
    this.flow = flow;
    this.#onAccepted = onAccepted;
    this.#onReset = onReset;
    flow.attach(this);
  }

  accepted(): void {
    this.#onAccepted();
  }

  data(bytes: Buffer): void {
    this.#pieces.push(bytes);
  }

  ended(isBroken: boolean): void {
    this.#end = { isBroken };
  }

  reset(code: ResetCode): void {
    this.#onReset(code);
  }

  writable(): void {}

  /** Repeats the events for the handler of the splice, which the flow has already got. */
  giveTo(handler: FlowHandler): void {
    handler.accepted();
    for (const piece of this.#pieces) handler.data(piece);
    if (this.#end !== undefined) handler.ended(this.#end.isBroken);
  }
}
