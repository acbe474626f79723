import type { Flow, FlowHandler } from "../../../packages/dataplane/src/pegasus/flows/flow.ts";
import type {
  End,
  EndpointReport,
  OpenRequest,
  ResetCode,
} from "../../../packages/dataplane/src/pegasus/frames/frame.ts";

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

  reportOverhead(): void {}

  isPathResting(): boolean {
    return false;
  }

  checkPath(): boolean {
    return true;
  }

  accept(): void {
    this.other?.handler?.accepted();
  }

  write(bytes: Buffer, giveBack?: () => void): boolean {
    this.#onTheWay += bytes.length;
    this.other?.handler?.data(bytes, giveBack);
    this.#isWaiting = this.#onTheWay >= MAX_BYTES;
    return !this.#isWaiting;
  }

  announce(end: End): void {
    this.other?.handler?.ending?.(end);
  }

  end(isBroken = false): void {
    this.other?.handler?.ended(isBroken);
  }

  reset(code: ResetCode): void {
    this.other?.handler?.reset(code);
  }

  consume(bytes: number): void {
    this.other?.passed(bytes);
  }

  passed(bytes: number): void {
    this.#onTheWay -= bytes;
    if (!this.#isWaiting || this.#onTheWay >= MAX_BYTES / 2) return;
    this.#isWaiting = false;
    this.handler?.writable();
  }
}
