import type { Flow, FlowHandler } from "../../../packages/dataplane/src/pegasus/flows/flow.ts";
import type { EndpointReport, OpenRequest, ResetCode } from "../../../packages/dataplane/src/pegasus/flows/frame.ts";

/** Joins two flows without a link, to measure the relay engine alone on one unencrypted hop. */
export function crossedFlows(request: OpenRequest): readonly [Flow, Flow] {
  const one = new CrossedFlow(request);
  const other = new CrossedFlow(request);
  one.other = other;
  other.other = one;
  return [one, other];
}

const MAX_BYTES = 1024 * 1024;

class CrossedFlow implements Flow {
  readonly request: OpenRequest;
  other: CrossedFlow | undefined;
  handler: FlowHandler | undefined;
  /** Data that has been written but not yet forwarded, in order. */
  readonly #pooled: { left: number; readonly giveBack: () => void }[] = [];
  #onTheWay = 0;
  #isWaiting = false;

  constructor(request: OpenRequest) {
    this.request = request;
  }

  attach(handler: FlowHandler): void {
    this.handler = handler;
  }

  farEndpoint(): EndpointReport {
    return { presence: "present", sendsKeepalives: false };
  }

  reportEndpoint(): void {}

  isPathResting(): boolean {
    return false;
  }

  checkPath(): boolean {
    return true;
  }

  accept(): void {
    this.other?.handler?.accepted();
  }

  write(bytes: Buffer, giveBack: () => void = () => {}): boolean {
    this.#onTheWay += bytes.length;
    this.#pooled.push({ left: bytes.length, giveBack });
    this.other?.handler?.data(bytes);
    this.#isWaiting = this.#onTheWay >= MAX_BYTES;
    return !this.#isWaiting;
  }

  end(): void {
    this.other?.handler?.ended(false);
  }

  reset(code: ResetCode): void {
    this.other?.handler?.reset(code);
  }

  consume(bytes: number): void {
    this.other?.passed(bytes);
  }

  passed(bytes: number): void {
    this.#onTheWay -= bytes;
    let passed = bytes;
    for (let first = this.#pooled[0]; first !== undefined && passed > 0; first = this.#pooled[0]) {
      const part = Math.min(first.left, passed);
      first.left -= part;
      passed -= part;
      if (first.left > 0) break;
      first.giveBack();
      this.#pooled.shift();
    }
    if (!this.#isWaiting || this.#onTheWay >= MAX_BYTES / 2) return;
    this.#isWaiting = false;
    this.handler?.writable();
  }
}
