import type { SignedRecord } from "@arctic/core";
import type { DialRequest, SignatureChecks, Transport, TransportEvent } from "@arctic/core/host";

/**
 * The largest backlog that is delivered without checking it first. The node checks this much text itself within a few
 * frames of the page. A removal takes a quarter of it.
 */
const MAX_UNCHECKED_CHARS = 16_384;

/**
 * Delivers messages once the signatures in them are checked. All events keep their order. When a link closes, a short backlog is
 * delivered at once, because the other side takes the close as proof that its messages were handled.
 */
export class CheckedTransport implements Transport {
  readonly #inner: Transport;
  readonly #checks: SignatureChecks;
  readonly #isStored: (record: SignedRecord) => boolean;
  readonly #waiting: TransportEvent[] = [];
  #isDelivering = false;
  #listener: ((event: TransportEvent) => void) | undefined;

  /** @param isStored whether the node has exactly this record, so that it need not be checked */
  constructor(inner: Transport, checks: SignatureChecks, isStored: (record: SignedRecord) => boolean) {
    this.#inner = inner;
    this.#checks = checks;
    this.#isStored = isStored;
  }

  start(listener: (event: TransportEvent) => void): void {
    this.#listener = listener;
    this.#inner.start((event) => {
      this.#waiting.push(event);
      if (event.type === "closed" && this.#waitingChars() <= MAX_UNCHECKED_CHARS)
        for (const waiting of this.#waiting.splice(0)) this.#listener?.(waiting);
      if (!this.#isDelivering) void this.#deliver();
    });
  }

  dial(request: DialRequest): void {
    this.#inner.dial(request);
  }

  send(link: string, text: string): void {
    this.#inner.send(link, text);
  }

  close(link: string): void {
    this.#inner.close(link);
  }

  stop(): void {
    this.#listener = undefined;
    this.#inner.stop();
  }

  #waitingChars(): number {
    return this.#waiting.reduce((sum, event) => sum + (event.type === "received" ? event.text.length : 0), 0);
  }

  async #deliver(): Promise<void> {
    this.#isDelivering = true;
    for (let event = this.#waiting[0]; event !== undefined; event = this.#waiting[0]) {
      if (event.type === "received") await this.#checks.prepareMessage(event.text, this.#isStored);
      if (this.#waiting[0] !== event) continue;
      this.#waiting.shift();
      this.#listener?.(event);
    }
    this.#isDelivering = false;
  }
}
