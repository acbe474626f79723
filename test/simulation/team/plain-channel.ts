/**
 * A substitute for core's channel, whose key exchange would take most of a history's time. The real channel has its
 * own tests.
 */
export class Channel {
  readonly greeting: Uint8Array | undefined;
  #isOpen = false;

  constructor(crypto: { randomBytes(length: number): Uint8Array }, side: "initiator" | "responder") {
    this.greeting = side === "initiator" ? crypto.randomBytes(32) : undefined;
  }

  seal(text: string): Uint8Array[] {
    return [Buffer.from(text)];
  }

  receive(message: Uint8Array): { answer?: Uint8Array; binding?: Uint8Array; text?: string } {
    if (this.#isOpen) return { text: (message as Buffer).toString() };
    this.#isOpen = true;
    return this.greeting === undefined ? { binding: message, answer: message } : { binding: message };
  }
}
