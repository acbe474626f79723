import type { SignedRecord } from "@arctic/core";
import type { DialRequest, SignatureChecks, Transport, TransportEvent } from "@arctic/core/host";

/** Delivers messages once the signatures in them are checked. All events keep their order. */
export class CheckedTransport implements Transport {
  readonly #inner: Transport;
  readonly #checks: SignatureChecks;
  readonly #isStored: (record: SignedRecord) => boolean;
  readonly #waiting: TransportEvent[] = [];
  #isDelivering = false;
  #listener: ((event: TransportEvent) => void) | undefined;

  /** @param isStored whether the node has this very record, so that it need not be checked */
  constructor(inner: Transport, checks: SignatureChecks, isStored: (record: SignedRecord) => boolean) {
    this.#inner = inner;
    this.#checks = checks;
    this.#isStored = isStored;
  }

  start(listener: (event: TransportEvent) => void): void {
    this.#listener = listener;
    this.#inner.start((event) => {
      this.#waiting.push(event);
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

  async #deliver(): Promise<void> {
    this.#isDelivering = true;
    for (let event = this.#waiting.shift(); event !== undefined; event = this.#waiting.shift()) {
      if (event.type === "received") await this.#checks.prepareMessage(event.text, this.#isStored);
      this.#listener?.(event);
    }
    this.#isDelivering = false;
  }
}
